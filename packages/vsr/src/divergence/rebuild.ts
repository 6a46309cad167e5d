import { assert } from '@kimberlite/base';
import { discardWriting } from '../checkpoint/capture.ts';
import { setRefs } from '../checkpoint/retention.ts';
import { isVouchedFor } from '../checkpoint/stability.ts';
import { isSoleVoter } from '../core/role.ts';
import { disarm } from '../core/timers.ts';
import { replaceState, stepBackTo } from '../execution/replace-state.ts';
import { setIncarnations } from '../membership/state.ts';
import { traceToFirstOp } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { beginSync } from '../state-sync/fetch.ts';
import { beginLoading } from '../state-sync/load.ts';
import { forgetReports } from './reports.ts';

// A diverged replica makes its state anew: from a checkpoint that a quorum vouches for and its own log, as after a boot.
// The log was never in doubt. Its own checkpoints are: what was wrong in memory is wrong in them, whatever the hashes
// said of the ops around. One is good when another replica wrote the very same bytes.

export function rebuildState<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  const trusted = c.refs.find((ref) => !c.damaged.has(ref.checksum) && isVouchedFor(r, ref));
  const inDoubt = c.refs.filter((ref) => ref !== trusted).map(({ checksum }) => checksum);
  discardWriting(r);
  r.execution.replayUntil = Math.max(r.execution.replayUntil, r.applied);
  r.execution.stateLoaded = false;
  r.stateSync.loading = null;
  r.stateSync.syncing = null;
  r.audit.report = null;
  disarm(r, 'sync');
  forgetReports(r, r.self);
  // Not served, not reported, and written again when the log has been applied so far once more.
  c.damaged = new Set([...c.damaged, ...inDoubt]);
  if (trusted !== undefined) {
    stepBackTo(r, trusted.header);
    return beginLoading(r, trusted, 'boot');
  }
  if (c.refs.length > 0 || r.durable.replaced) return beginSync(r);
  replayFromFirstOp(r);
}

/** It had diverged before the boot: what is committed now is what it has to come to. */
export function rebuildAfterBoot<S>(r: Replica<S>): void {
  const { quarantine } = r.divergence;
  assert(quarantine !== null, 'the superblock says that it had diverged');
  r.divergence = { ...r.divergence, quarantine: { ...quarantine, until: r.commit } };
  rebuildState(r);
}

/**
 * Where nothing of the log was let go of, the state before its first op is as good as a checkpoint. True: it can start over.
 * In a view change too: should nobody have a state, there will be no primary before somebody has made one.
 */
export function goBackToFirstOp<S>(r: Replica<S>): boolean {
  if (r.execution.stateLoaded || r.checkpointing.trimmed > 0 || r.durable.replaced) return false;
  if (r.applied > 0) stepBackTo(r, r.root);
  return traceToFirstOp(r);
}

/** From the first op of the log. A replica alone finds out in reading whether it goes back so far. */
export function replayFromFirstOp<S>(r: Replica<S>): void {
  assert(r.checkpointing.trimmed === 0 || isSoleVoter(r), 'nothing of the log was let go of');
  r.checkpointing.trimmed = 0;
  r.mark('state-made-from-the-first-op');
  stepBackTo(r, r.root);
  replaceState(r, r.machine.initial());
  r.clientTable.sessions = new Map();
  r.clientTable.outcomeBytes = 0;
  r.checkpointing.schedule = { op: 0, bytes: 0 };
  r.members.applied = null;
  setIncarnations(r);
  r.versions.inForce = r.durable.foundedIn;
  r.execution.stateLoaded = true;
  advanceApply(r);
}

/** All that was applied before is applied again. */
export const isRebuilt = <S>(r: Replica<S>): boolean => {
  const { quarantine } = r.divergence;
  const isWhole = r.execution.stateLoaded && r.stateSync.loading === null && r.stateSync.syncing === null;
  return isWhole && quarantine !== null && !quarantine.isLasting && r.applied >= quarantine.until;
};

/** Of the checkpoints in doubt only the newest stays, until it is written again: the superblock never names an older one. */
export function dropUntrustedCheckpoints<S>(r: Replica<S>): void {
  const { refs, damaged } = r.checkpointing;
  const [newest, ...older] = refs;
  if (newest === undefined) return;
  setRefs(r, [newest, ...older.filter(({ checksum }) => !damaged.has(checksum))]);
}
