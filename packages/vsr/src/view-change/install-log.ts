import { assert, formatView, type PrepareHeader } from '@kimberlite/base';
import { cancelTimer } from '../core/timers.ts';
import { heartbeatTimeoutMs, setHeartbeatTimeout } from '../failure-detection/heartbeat-timeout.ts';
import { dropEntry, extendLinks, idAt, setEntry } from '../log/entries.ts';
import type { DurableSuffixEntry } from '../protocol/durable-state.ts';
import { firstViewOf } from '../protocol/group.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { takeStashed } from '../replication/backup.ts';
import { acknowledge, advanceApply } from '../replication/commit.ts';
import { finishStop } from '../shutdown/state.ts';
import { installReady } from '../state-sync/install.ts';
import { flush } from '../superblock/flush.ts';
import { armViewChangeTimer, leaveView } from './enter-view.ts';
import { stopAsking } from './request-start-view.ts';

// Replaces the local log with that of a new view. Only this module changes the log view.

/**
 * Persists the view, log view and suffix in one write, so that a crash cannot mix two logs. No slot changes until it
 * completes. The in-memory log changes at once, and is frozen as it is if the replica leaves the view meanwhile.
 */
export function installLog<S>(
  r: Replica<S>,
  suffix: readonly DurableSuffixEntry[],
  head: number,
  commit: number,
): void {
  assert(head === (suffix.at(-1)?.op ?? 0), 'an installed suffix ends at the head');
  replaceLog(r, suffix, head, commit);
  r.logView = r.view;
  r.status = 'view-change';
  r.viewChange.phase = 'installing';
  r.viewChange.progressed = true;
  stopAsking(r);
  cancelTimer(r, 'do-view-change');
  armViewChangeTimer(r);
  flush(r);
}

/**
 * Ends the log at the previous epoch's last op and enters the new epoch's first view. One superblock write persists
 * both, with the group.
 */
export function beginEpoch<S>(r: Replica<S>, boundary: PrepareHeader): void {
  leaveView(r);
  replaceLog(r, [{ op: boundary.op, id: boundary.id, header: boundary }], boundary.op, boundary.op);
  r.logView = firstViewOf(r.group.epoch);
  r.view = r.logView + 1;
  r.status = 'view-change';
  r.viewChange.phase = 'collecting';
  r.viewChange.attempts = 0;
  flush(r);
  armViewChangeTimer(r);
}

/** Replaces the in-memory log, keeping the entries that both logs share. */
function replaceLog<S>(r: Replica<S>, suffix: readonly DurableSuffixEntry[], head: number, commit: number): void {
  assert(head >= r.commit && head >= commit, () => `the log of ${formatView(r.view)} ends below what is committed`);
  const low = suffix[0]?.op ?? head;
  const oldHead = r.head;
  const continues =
    low >= r.wal.linkedLow && low <= oldHead && suffix[0]?.id !== null && idAt(r, low) === suffix[0]?.id;
  for (let op = head + 1; op <= oldHead; op++) dropEntry(r, op);
  // Uncommitted local entries are trusted only if the new log links to them.
  if (!continues) for (let op = r.commit + 1; op < low && op <= oldHead; op++) dropEntry(r, op);
  for (const { op, id, header } of suffix) {
    if (op <= r.commit)
      assert(idAt(r, op) === null || id === null || idAt(r, op) === id, () => `committed op ${op} changes`);
    if (id === null) {
      // No replica reported this op's id, so drop the local entry. Keep it if the op was applied here, because it is
      // then certainly correct.
      if (op > r.applied) dropEntry(r, op);
    } else setEntry(r, op, id, header ?? (idAt(r, op) === id ? (r.wal.entries.get(op)?.header ?? null) : null));
  }
  r.head = head;
  r.viewChange.suffix = suffix;
  r.commit = Math.max(r.commit, commit);
  if (!continues) r.wal.linkedLow = lowestLinked(r, low);
  extendLinks(r);
}

/** Lowest op of the suffix down to which every id is known. */
function lowestLinked<S>(r: Replica<S>, low: number): number {
  let op = r.head;
  while (op > low && r.wal.entries.has(op - 1)) op--;
  return op;
}

export function finishInstall<S>(r: Replica<S>): void {
  assert(r.viewChange.phase === 'installing', 'a backup starts a view by installing its log');
  becomeNormal(r);
  r.detector.primaryHeardUs = r.now;
  setHeartbeatTimeout(r, heartbeatTimeoutMs(r));
  for (let op = r.commit + 1; op <= r.head; op++) acknowledge(r, op);
  takeStashed(r);
  advanceApply(r);
  startRepair(r);
}

export function becomeNormal<S>(r: Replica<S>): void {
  assert(r.status === 'view-change', 'a view starts once');
  assert(r.logView === r.view && r.durable.logView === r.view, 'a view starts only once its log view is durable');
  r.status = 'normal';
  r.viewChange.phase = 'collecting';
  r.viewChange.attempts = 0;
  r.viewChange.dvcs.clear();
  r.viewChange.votes.clear();
  r.viewChange.voted = false;
  cancelTimer(r, 'view-change');
  cancelTimer(r, 'do-view-change');
  installReady(r);
  finishStop(r);
}
