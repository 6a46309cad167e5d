import { assert, checkpointParts } from '@kimberlite/base';
import { broadcast, send } from '../core/send.ts';
import { armTimer, disarm, jittered } from '../core/timers.ts';
import { isDurableAt } from '../log/entries.ts';
import { isNextOpUnobtainable, readsOwnHeaders, stopRepair } from '../repair/fetch.ts';
import { abandonCheckpointRepair } from '../repair/state.ts';
import type { Replica } from '../replica.ts';
import { nextToAsk, withTime } from '../retransmission/policy.ts';
import type { Syncing } from './state.ts';

/** A part is as much as many prepares. After so many request timeouts another peer is asked for it. */
export const partTimeouts = 4;

/**
 * This replica's next op is not here, and gone from the primary's log; or nobody brings it, and somebody has a checkpoint behind it:
 * with the third away, damage to one prepare would keep this one from ever applying anything again.
 */
export function watchForTrimmedLog<S>(r: Replica<S>): void {
  if (r.stateSync.syncing !== null || r.stateSync.loading !== null) return;
  const next = r.applied + 1;
  const isTrimmed = r.applied < r.checkpointing.primaryTrimmed;
  const isLogDamaged = !isTrimmed && isNextOpUnobtainable(r) && isPassedBy(r, next);
  if ((!isTrimmed && !isLogDamaged) || r.applied >= r.commit) return;
  if (r.wal.linkedLow <= next && (isDurableAt(r, next) || r.wal.bodies.has(next))) return;
  if (readsOwnHeaders(r)) return;
  // Should there be no such checkpoint any more, they are asked for the log as often again: meanwhile acks leave.
  if (isLogDamaged) stopRepair(r);
  beginSync(r, isLogDamaged);
}

/** Another replica says that it has a checkpoint there, or further on. */
const isPassedBy = <S>(r: Replica<S>, op: number): boolean =>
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

/** The manifest lies behind the parts, and is asked for by the number behind theirs. */
export function requestManifest<S>(r: Replica<S>, s: Syncing<S>): void {
  assert(s.target !== null, 'a target is chosen');
  requestPart(r, { ...s, turn: s.turn + 1 }, checkpointParts(s.target.contentBytes));
}

export function requestPart<S>(r: Replica<S>, s: Syncing<S>, part: number): void {
  const peers = checkpointHolders(s);
  if (peers.length === 0 || s.target === null) return beginSync(r);
  const asked = s.flights.get(part)?.asked ?? [];
  // Whoever answers no pings may be gone, and each part that it is asked for takes up a place until it is late.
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
