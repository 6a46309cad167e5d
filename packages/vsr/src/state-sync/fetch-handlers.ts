import { backoffMs, checkpointParts, type CheckpointRef, type Checksum } from '@kimberlite/base';
import type { CheckpointContent } from '../checkpoint/content.ts';
import { giveUpWritten, trimTo } from '../checkpoint/retention.ts';
import { afterCheckpointDurable } from '../checkpoint/stability.ts';
import { ownMark } from '../checkpoint/state.ts';
import { isVoter, primaryOf } from '../core/role.ts';
import { broadcast } from '../core/send.ts';
import { armTimer, disarm, jittered } from '../core/timers.ts';
import type { CheckpointOfferMessage, CheckpointPartMessage } from '../protocol/message.ts';
import {
  onCheckpointRepairPart,
  onCheckpointRepairReceiving,
  onCheckpointRepairStored,
  onCheckpointRepairTimer,
} from '../repair/scrub-handlers.ts';
import type { Replica } from '../replica.ts';
import {
  askForCheckpoints,
  beginSync,
  checkpointHolders,
  partTimeouts,
  requestManifest,
  requestPart,
} from './fetch.ts';
import { endSync, installReady } from './install.ts';
import { beginLoading } from './load.ts';
import { considerOwnLog, considerOwnParts, loadOwn } from './local-fallback.ts';
import type { Syncing } from './state.ts';

// State sync. A replica fetches a checkpoint if it has lost its state or cannot catch up from its peers' logs. It
// chooses one that a replication quorum confirms, then fetches and verifies each part from any peer that has it.

/** The most parts in flight across all peers. This bounds the data that can delay a client's request. */
const partsInFlightMax = 4;

/** After this many repair timeouts without progress, ask for offers again. */
const stallTimeouts = 32;

export function onSyncTimer<S>(r: Replica<S>): void {
  disarm(r, 'sync');
  const s = r.stateSync.syncing;
  if (s === null) return onCheckpointRepairTimer(r);
  // The replica caught up from the log, for example because a new primary's log reached further back.
  if (r.execution.stateLoaded && s.phase !== 'installing' && r.applied === r.commit) return endSync(r);
  // No newer checkpoint was found and the log may suffice now, so return to log repair.
  const isLogEnough = r.applied >= r.checkpointing.primaryTrimmed && (!s.isLogDamaged || s.rounds > roundsMax);
  if (r.execution.stateLoaded && s.phase === 'asking' && isLogEnough) return endSync(r);
  const silentMs = (r.now - s.heardUs) / 1000;
  const waitsForPeers = s.phase === 'manifest' || s.phase === 'fetching';
  if (
    waitsForPeers &&
    silentMs > backoffMs(stallTimeouts * r.timing.repairTimeoutMs, s.silences, { doublingsMax: 5 })
  ) {
    r.stateSync.syncing = { ...s, silences: s.silences + 1 };
    return beginSync(r);
  }
  if (s.phase === 'asking') {
    r.stateSync.syncing = { ...s, rounds: s.rounds + 1 };
    askForCheckpoints(r);
    considerOwnLog(r);
    return considerOwnParts(r);
  }
  if (s.phase === 'manifest') requestManifest(r, s);
  if (s.phase === 'fetching') requestAgain(r, s);
  // Any phase can take long, so keep reminding the peers to hold the checkpoint and the log after it.
  broadcast(r, { type: 'request-checkpoint', from: r.self });
  if (s.phase === 'ready') installReady(r);
  armTimer(r, 'sync', jittered(r, r.timing.repairTimeoutMs));
}

export function onCheckpointOffer<S>(r: Replica<S>, m: CheckpointOfferMessage): void {
  const s = r.stateSync.syncing;
  if (s === null) return;
  // Ignore a new offer from a peer that has already offered the checkpoint being fetched. The peer keeps serving that
  // checkpoint even after it has newer ones, and reports when it no longer can.
  if (s.phase !== 'asking' && checkpointHolders(s).includes(m.from)) return;
  const offers = new Map(s.offers).set(m.from, m.offers);
  r.stateSync.syncing = { ...s, offers };
  if (s.phase !== 'asking') return;
  const vouched = chooseTarget(r, offers);
  const target = vouched ?? primarysCheckpoint(r, r.stateSync.syncing);
  if (target === null) return;
  r.stateSync.syncing = {
    ...r.stateSync.syncing,
    target,
    vouched: vouched !== null,
    phase: 'manifest',
    heardUs: r.now,
  };
  requestManifest(r, r.stateSync.syncing);
}

export function onCheckpointPart<S>(r: Replica<S>, m: CheckpointPartMessage): void {
  const s = r.stateSync.syncing;
  if (s === null) return onCheckpointRepairPart(r, m);
  if (s.target === null || s.target.checksum !== m.checksum || !s.flights.has(m.part)) return;
  if (s.phase !== 'manifest' && s.phase !== 'fetching') return;
  if (m.bytes === null) return withoutHolder(r, s, m);
  const flights = new Map(s.flights);
  flights.delete(m.part);
  const isManifest = m.part === checkpointParts(s.target.contentBytes);
  if (isManifest !== (s.phase === 'manifest')) return;
  if (isManifest) {
    r.stateSync.syncing = { ...s, flights, phase: 'opening', heardUs: r.now };
    r.out.push({ type: 'receive-checkpoint', ref: s.target, manifest: m.bytes });
    return;
  }
  // Count progress only once the part is stored, so that the sync restarts if the disk rejects every part.
  r.stateSync.syncing = { ...s, flights, storing: s.storing + 1 };
  r.out.push({ type: 'store-checkpoint-part', ref: s.target, part: m.part, bytes: m.bytes });
  requestMore(r);
}

/** Asks another peer, because the sender has deleted the checkpoint or cannot read it. */
function withoutHolder<S>(r: Replica<S>, s: Syncing<S>, m: CheckpointPartMessage): void {
  const offers = new Map(s.offers);
  offers.delete(m.from);
  r.mark('checkpoint-gone-at-peer');
  requestPart(r, { ...s, offers, turn: s.turn + 1 }, m.part);
}

/** Starts fetching the missing parts. `missing` is null if the manifest was wrong or the disk is full. */
export function onCheckpointReceiving<S>(r: Replica<S>, checksum: Checksum, missing: readonly number[] | null): void {
  const s = r.stateSync.syncing;
  if (s === null) return onCheckpointRepairReceiving(r, checksum, missing);
  if (s.phase !== 'opening' || s.target?.checksum !== checksum) return;
  if (missing === null) {
    r.stateSync.syncing = { ...s, phase: 'manifest', turn: s.turn + 1, flights: new Map() };
    return giveUpWritten(r);
  }
  if (missing.length < checkpointParts(s.target.contentBytes)) r.mark('state-sync-resumed');
  r.stateSync.syncing = { ...s, phase: 'fetching', missing, flights: new Map(), heardUs: r.now };
  requestMore(r);
}

function requestMore<S>(r: Replica<S>): void {
  for (let s = r.stateSync.syncing; s !== null && s.phase === 'fetching'; s = r.stateSync.syncing) {
    const [part] = s.missing;
    if (part === undefined) return loadWhenStored(r, s);
    if (s.flights.size + s.storing >= partsInFlightMax) return;
    requestPart(r, { ...s, missing: s.missing.slice(1) }, part);
  }
}

/** Requests overdue parts from the next peer. */
function requestAgain<S>(r: Replica<S>, s: Syncing<S>): void {
  for (const [part, { sentUs }] of s.flights) {
    const now = r.stateSync.syncing;
    if (now === null || now.phase !== 'fetching') return;
    if (r.now - sentUs >= partTimeouts * r.timing.repairTimeoutMs * 1000)
      requestPart(r, { ...now, turn: now.turn + 1 }, part);
  }
}

/** Continues the fetch. A part that failed verification or did not fit on disk is requested again. */
export function onCheckpointPartStored<S>(r: Replica<S>, checksum: Checksum, part: number, stored: boolean): void {
  const s = r.stateSync.syncing;
  if (s === null) return onCheckpointRepairStored(r, checksum, part, stored);
  if (s.phase !== 'fetching' || s.target?.checksum !== checksum) return;
  const storing = s.storing - 1;
  if (stored) r.stateSync.syncing = { ...s, storing, heardUs: r.now };
  else r.stateSync.syncing = { ...s, storing, turn: s.turn + 1, missing: [...s.missing, part] };
  requestMore(r);
}

function loadWhenStored<S>(r: Replica<S>, s: Syncing<S>): void {
  if (s.flights.size > 0 || s.storing > 0 || s.target === null) return;
  if (s.isOwn) return loadOwn(r, s.target);
  r.stateSync.syncing = { ...s, phase: 'loading' };
  beginLoading(r, s.target, 'sync');
}

export function onContentDamaged<S>(r: Replica<S>): void {
  beginSync(r);
}

export function onContentLoaded<S>(r: Replica<S>, ref: CheckpointRef, content: CheckpointContent<S>): void {
  const s = r.stateSync.syncing;
  if (s === null || s.target?.checksum !== ref.checksum) return;
  r.stateSync.syncing = { ...s, phase: 'ready', content };
  installReady(r);
}

/** Ends state sync once the superblock names the checkpoint, so that the replica sends acks again. */
export function onSyncDurable<S>(r: Replica<S>): void {
  const s = r.stateSync.syncing;
  // Compare ops rather than checksums, because the superblock write may also name a newer local checkpoint.
  if (s === null || s.target === null || s.phase !== 'installing') return;
  if (r.durable.checkpoint < s.target.header.op) return;
  trimTo(r, Math.max(r.checkpointing.trimmed, s.target.header.op));
  endSync(r);
  afterCheckpointDurable(r);
}

/** A usable checkpoint is above the applied op, and not below the superblock's checkpoint op, which never decreases. */
const isOfUse = <S>(r: Replica<S>, { header }: CheckpointRef): boolean =>
  header.op >= r.checkpoint && !(r.execution.stateLoaded && header.op <= r.applied);

/**
 * Whether to skip this checkpoint for now, because an earlier attempt could not fetch all its segments. It is skipped
 * for `roundsMax` rounds, so that other offers and the local log are tried.
 */
const isPostponed = <S>(r: Replica<S>, { checksum }: CheckpointRef): boolean =>
  r.segments.fetch.incomplete.includes(checksum) && (r.stateSync.syncing?.rounds ?? 0) < roundsMax;

/** The newest usable checkpoint that a replication quorum offers, or that a peer knows to be stable. */
function chooseTarget<S>(r: Replica<S>, offers: Syncing<S>['offers']): CheckpointRef | null {
  let best: CheckpointRef | null = null;
  const own = ownMark(r);
  for (const list of offers.values()) {
    for (const { ref, stable } of list) {
      if (best !== null && ref.header.op <= best.header.op) continue;
      if (!isOfUse(r, ref)) continue;
      if (isPostponed(r, ref)) continue;
      const alike = [...offers].filter(
        ([from, other]) => isVoter(r, from) && other.some((o) => o.ref.checksum === ref.checksum),
      ).length;
      // A local checkpoint with the same checksum counts even if it is now unreadable.
      const vouchers = alike + (isVoter(r) && own?.checksum === ref.checksum ? 1 : 0);
      if (stable || vouchers >= r.quorums.replication) best = ref;
    }
  }
  return best;
}

/** Rounds without a confirmed offer after which the primary's checkpoint is accepted alone. */
const roundsMax = 6;

/**
 * Falls back to the primary's checkpoint if no offer contradicts it. With one machine lost and another far behind, only
 * the primary may have a state. Clients are already served from that state, and the alternative is to wait forever.
 */
function primarysCheckpoint<S>(r: Replica<S>, s: Syncing<S>): CheckpointRef | null {
  if (s.rounds < roundsMax || r.status !== 'normal') return null;
  const [newest] = s.offers.get(primaryOf(r, r.view)) ?? [];
  if (newest === undefined || !isOfUse(r, newest.ref)) return null;
  for (const list of s.offers.values()) {
    const other = list.find(({ ref }) => ref.header.op === newest.ref.header.op);
    if (other !== undefined && other.ref.checksum !== newest.ref.checksum) return null;
  }
  r.mark('checkpoint-of-the-primary-alone');
  return newest.ref;
}
