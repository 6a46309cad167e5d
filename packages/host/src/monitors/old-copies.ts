import { type LogHistory, membersOf, type Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import type { LogHistoryStore } from '../context/host-options.ts';

/** The shortest time between two saves of the log history. Each save costs a disk sync, although no op waits for it. */
const saveIntervalUs = 1_000_000;

/** Saves the replica's log history when it has changed. */
export class LogHistorySaver {
  private readonly store: LogHistoryStore | undefined;
  private saved: LogHistory | undefined;
  private dueUs = 0;

  constructor(store: LogHistoryStore | undefined) {
    this.store = store;
  }

  /** Call it after the replica has handled events. */
  check<State>({ recovery: { history }, now, shutdown, durable, logView }: Replica<State>): void {
    this.saved ??= history;
    // Save only while the log view is durable, because the saved history must describe the log that a restart would
    // find.
    if (history === this.saved || durable.logView !== logView) return;
    if (now < this.dueUs && !shutdown.stopped && history.isOldCopy === this.saved.isOldCopy) return;
    this.dueUs = now + saveIntervalUs;
    this.saved = history;
    this.store?.save(history);
  }
}

function describeConflict<State>({ recovery, group }: Replica<State>): string | null {
  const conflicts = [...recovery.conflicts].filter(([peer]) => membersOf(group).includes(peer));
  if (conflicts.length === 0) return null;
  const peers = conflicts.map(([peer]) => peer).sort((a, b) => a - b);
  const op = Math.min(...conflicts.map(([, at]) => at));
  return `its committed log conflicts with that of replica ${peers.join(' and ')} at op ${op}, because a node started from an old copy; each side keeps its data and may have writes that the other lacks; see "Conflicting logs" in the runbook`;
}

/** Describes a conflict that leaves this replica without a quorum, or returns null. */
export function conflictProblem<State>(replica: Replica<State>): string | null {
  const { recovery, group, quorums } = replica;
  if (recovery.conflicts.size === 0) return null;
  const agreeing = group.voters.filter((voter) => !recovery.conflicts.has(voter));
  return agreeing.length < quorums.viewChange ? describeConflict(replica) : null;
}

const oldCopyWarning: StatusWarning = {
  code: 'old-copy',
  message:
    'the data directory is an old copy that lacks acknowledged ops, so this node does not count in the choice of a primary until it has caught up; start all other nodes',
};

export function oldCopyWarnings<State>(replica: Replica<State>): readonly StatusWarning[] {
  const isOldCopy = replica.recovery.history.isOldCopy && membersOf(replica.group).length > 1;
  const message = describeConflict(replica);
  return [...(isOldCopy ? [oldCopyWarning] : []), ...(message === null ? [] : [{ code: 'log-conflict', message }])];
}
