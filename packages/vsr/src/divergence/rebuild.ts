import { assert } from '@kimberlite/base';
import { discardWriting } from '../checkpoint/capture.ts';
import { noErasure } from '../protocol/erasure-marks.ts';
import { setRefs } from '../checkpoint/retention.ts';
import { isVouchedFor } from '../checkpoint/stability.ts';
import { isSoleVoter } from '../core/role.ts';
import { disarm } from '../core/timers.ts';
import { replaceState, stepBackTo } from '../execution/replace-state.ts';
import { setIncarnations } from '../membership/state.ts';
import { traceToFirstOp } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { replaceBase } from '../segments/release.ts';
import { beginSync } from '../state-sync/fetch.ts';
import { beginLoading } from '../state-sync/load.ts';
import { forgetReports } from './reports.ts';

// A diverged replica rebuilds its state from a checkpoint and its own log, as after a boot. The log is trusted. Local
// checkpoints are not, because they copy any memory corruption even if nearby state hashes matched. A checkpoint is
// trusted only if a quorum wrote the same bytes.

export function rebuildState<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  const trusted = c.refs.find((ref) => !c.damaged.has(ref.checksum) && isVouchedFor(r, ref));
  const inDoubt = c.refs.filter((ref) => ref !== trusted).map(({ checksum }) => checksum);
  dropState(r);
  // Discard the state hashes that were recorded for checking a replay, because they may describe the diverged state.
  r.audit.marks = [];
  // Treat untrusted checkpoints as damaged: they are not served or reported, and replay rewrites them.
  c.damaged = new Set([...c.damaged, ...inDoubt]);
  if (trusted !== undefined) {
    stepBackTo(r, trusted.header);
    return beginLoading(r, trusted, 'boot');
  }
  if (c.refs.length > 0 || r.durable.replaced) return beginSync(r);
  replayFromFirstOp(r);
}

/** Stops using the current state, so that another can be loaded. Ops that were applied will count as replayed. */
export function dropState<S>(r: Replica<S>): void {
  discardWriting(r);
  r.execution.replayUntil = Math.max(r.execution.replayUntil, r.applied);
  r.execution.stateLoaded = false;
  r.stateSync.loading = null;
  r.stateSync.syncing = null;
  r.audit.report = null;
  disarm(r, 'sync');
  forgetReports(r, r.self);
}

/** Resumes a quarantine recorded in the superblock. It lasts until the current commit number is applied. */
export function rebuildAfterBoot<S>(r: Replica<S>): void {
  const { quarantine } = r.divergence;
  assert(quarantine !== null, 'the superblock records a quarantine');
  r.divergence = { ...r.divergence, quarantine: { ...quarantine, until: r.commit } };
  rebuildState(r);
}

/**
 * Prepares to replay an untrimmed log from the initial state. Returns true once replay can start. This also runs during
 * a view change, because no replica can become primary until one has a state.
 */
export function goBackToFirstOp<S>(r: Replica<S>): boolean {
  if (r.execution.stateLoaded || r.checkpointing.trimmed > 0 || r.durable.replaced) return false;
  if (r.applied > 0) stepBackTo(r, r.root);
  return traceToFirstOp(r);
}

/** Resets the state and replays the log. A sole voter discovers while reading whether its log reaches back that far. */
export function replayFromFirstOp<S>(r: Replica<S>): void {
  assert(r.checkpointing.trimmed === 0 || isSoleVoter(r), 'replay from the first op needs an untrimmed log');
  r.checkpointing.trimmed = 0;
  r.mark('state-made-from-the-first-op');
  stepBackTo(r, r.root);
  replaceBase(r, null);
  replaceState(r, r.machine.initial());
  r.clientTable.sessions = new Map();
  r.clientTable.outcomeBytes = 0;
  r.checkpointing.schedule = { op: 0, bytes: 0 };
  r.checkpointing.erasure = noErasure;
  r.members.applied = null;
  setIncarnations(r);
  r.versions.inForce = r.durable.foundedIn;
  r.execution.stateLoaded = true;
  advanceApply(r);
}

/** Whether every op applied before the quarantine has been applied again. */
export const isRebuilt = <S>(r: Replica<S>): boolean => {
  const { quarantine } = r.divergence;
  const isWhole = r.execution.stateLoaded && r.stateSync.loading === null && r.stateSync.syncing === null;
  return isWhole && quarantine !== null && !quarantine.isLasting && r.applied >= quarantine.until;
};

/**
 * Drops untrusted checkpoints except the newest. That one stays until it is rewritten, because the superblock's
 * checkpoint op never decreases.
 */
export function dropUntrustedCheckpoints<S>(r: Replica<S>): void {
  const { refs, damaged } = r.checkpointing;
  const [newest, ...older] = refs;
  if (newest === undefined) return;
  setRefs(r, [newest, ...older.filter(({ checksum }) => !damaged.has(checksum))]);
}
