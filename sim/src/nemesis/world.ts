import type { Cluster } from '../environment/cluster.ts';
import type { Workload } from '../workloads/workload.ts';
import type { DamageBudget } from './damage-budget.ts';
import type { DiskTraps } from './disk-traps.ts';
import type { FaultKind } from './kinds.ts';

/** Whether an injected fault explains the error with which a process exited. */
export type Excuse = (error: Error) => boolean;

/** The part of the workload that faults use. */
export type FaultWorkload = Pick<Workload, 'hasClient' | 'crashClient'> & {
  readonly history: { readonly acknowledged: number };
};

/** What applying a fault needs. */
export interface FaultWorld {
  readonly cluster: Cluster;
  readonly workload: FaultWorkload;
  readonly budget: DamageBudget;
  /** The faults that wait for a call to this replica's disk, or null if there is no such replica. */
  readonly traps: (replica: number) => DiskTraps | null;
  /** Runs `then` after a delay, unless the faults have stopped by then, which restores everything anyway. */
  readonly later: (us: number, then: () => void) => void;
  /**
   * The callbacks that decide whether an injected fault explains this replica's exit. All are called when its process
   * fails, and each may schedule a restart.
   */
  readonly excuses: (replica: number) => Set<Excuse>;
  /** Whether the replica stays broken after the faults stop. */
  readonly isLeftBroken: (replica: number) => boolean;
  /** Reports that a waiting fault has taken effect. */
  readonly struck: (kind: FaultKind) => void;
}

/**
 * `struck`: the action took effect. `waiting`: it takes effect later, when its trigger occurs. `nothing`: it changed
 * nothing, for example because the replica or file does not exist.
 */
export type ActionEffect = 'struck' | 'waiting' | 'nothing';

/** Crashes a machine and restarts it after `forUs`. Returns false if it was already off. */
export function takeDown(
  { cluster, later }: FaultWorld,
  replica: number,
  forUs: number,
  keeps: 'some' | 'nothing' | 'everything' = 'some',
): boolean {
  const machine = cluster.machines[replica];
  if (machine === undefined || machine.power === 'off') return false;
  machine.storage.nextCrashKeeps = keeps;
  cluster.crash(replica);
  if (keeps === 'everything') cluster.downReports.exited(replica);
  later(forUs, () => cluster.boot(replica));
  return true;
}
