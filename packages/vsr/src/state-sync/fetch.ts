import { assert, checkpointParts } from '@kimberlite/base';
import { broadcast, send } from '../core/send.ts';
import { armTimer, disarm, jittered } from '../core/timers.ts';
import { isDurableAt } from '../log/entries.ts';
import { isNextOpUnobtainable, readsOwnHeaders, stopRepair } from '../repair/fetch.ts';
import { abandonCheckpointRepair } from '../repair/state.ts';
import type { Replica } from '../replica.ts';
import { nextToAsk, withTime } from '../retransmission/policy.ts';
import type { Syncing } from './state.ts';

/** Repair timeouts before a part is requested from another peer. A part is as large as many prepares. */
export const partTimeouts = 4;

/**
 * Starts state sync if the next op is missing and the primary has trimmed it. Also starts it if no peer supplies the op
 * and one has a later checkpoint: otherwise, with a third replica down, one damaged prepare would block this replica
 * forever.
 */
export function watchForTrimmedLog<S>(r: Replica<S>): void {
  if (r.stateSync.syncing !== null || r.stateSync.loading !== null) return;
  const next = r.applied + 1;
  const isTrimmed = r.applied < r.checkpointing.primaryTrimmed;
  const isLogDamaged = !isTrimmed && isNextOpUnobtainable(r) && isPassedBy(r, next);
  if ((!isTrimmed && !isLogDamaged) || r.applied >= r.commit) return;
  if (r.wal.linkedLow <= next && (isDurableAt(r, next) || r.wal.bodies.has(next))) return;
  if (readsOwnHeaders(r)) return;
  // Reset the count of failed repair attempts. If the peer's checkpoint turns out to be gone, log repair then gets all
  // its attempts again before the next state sync, and the replica sends acks meanwhile.
  if (isLogDamaged) stopRepair(r);
  beginSync(r, isLogDamaged);
}

/** Whether a peer reports a checkpoint at or after `op`. */
export const isPassedBy = <S>(r: Replica<S>, op: number): boolean =>
  r.divergence.testimonies.some(({ marks }, replica) => replica !== r.self && marks.some((mark) => mark.op >= op));

export function beginSync<S>(r: Replica<S>, isLogDamaged = r.stateSync.syncing?.isLogDamaged ?? false): void {
  r.mark('state-sync');
  abandonCheckpointRepair(r);
  r.stateSync.syncing = {
    phase: 'asking',
    rounds: r.stateSync.syncing?.isOwn === true ? r.stateSync.syncing.rounds : 0,
    isOwn: false,
    isLogDamaged,
    offers: new Map(),
    target: null,
    vouched: false,
    missing: [],
    flights: new Map(),
    storing: 0,
    content: null,
    turn: r.stateSync.syncing?.turn ?? 0,
    silences: r.stateSync.syncing?.silences ?? 0,
    heardUs: r.now,
  };
  askForCheckpoints(r);
}

export function askForCheckpoints<S>(r: Replica<S>): void {
  broadcast(r, { type: 'request-checkpoint', from: r.self });
  disarm(r, 'sync');
  armTimer(r, 'sync', jittered(r, r.timing.repairTimeoutMs));
}

export const checkpointHolders = <S>(s: Syncing<S>): readonly number[] =>
  [...s.offers].filter(([, list]) => list.some((o) => o.ref.checksum === s.target?.checksum)).map(([peer]) => peer);

/** Requests the manifest, whose index follows that of the last part. */
export function requestManifest<S>(r: Replica<S>, s: Syncing<S>): void {
  assert(s.target !== null, 'a target is chosen');
  requestPart(r, { ...s, turn: s.turn + 1 }, checkpointParts(s.target.contentBytes));
}

export function requestPart<S>(r: Replica<S>, s: Syncing<S>, part: number): void {
  const peers = checkpointHolders(s);
  if (peers.length === 0 || s.target === null) return beginSync(r);
  const asked = s.flights.get(part)?.asked ?? [];
  // Prefer peers that answer pings, because a request to a dead peer occupies a slot until it times out.
  const answering = peers.filter(
    (holder) =>
      r.now - (r.retransmission.answered.sentUs[holder] ?? 0) < partTimeouts * r.timing.repairTimeoutMs * 1000,
  );
  const peer = nextToAsk(r, answering, s.turn + part, asked) ?? nextToAsk(r, peers, s.turn + part, asked);
  r.stateSync.syncing = s;
  if (peer === null) return;
  const flights = new Map(s.flights).set(part, { sentUs: r.now, asked: withTime(asked, peer, r.now) });
  r.stateSync.syncing = { ...s, flights };
  send(r, peer, { type: 'request-checkpoint-part', from: r.self, checksum: s.target.checksum, part });
}
