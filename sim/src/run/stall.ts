import { isOnSomeDisk } from '../checkers/durable-bytes.ts';
import type { Harness } from './harness.ts';
import { describeState } from './result.ts';

/**
 * Judges a cluster that makes no progress. That fails the run, unless disk damage exceeded what the protocol tolerates:
 * then the cluster may stop, and `harness.stopped` is set.
 */
export function reportStall(harness: Harness, what: string): void {
  const { cluster, nemesis } = harness;
  cluster.note('phase', `stuck: ${what}`);
  if (nemesis.budget.exceeded) {
    harness.stopped = true;
    return;
  }
  const lost = findLostOp(harness);
  if (lost !== null) cluster.fail('nothing-lost', `op ${lost} was acknowledged and is on no disk any more; ${what}`);
  cluster.fail('liveness', `${what}; ${describeReplicas(harness)}`);
}

/** An acknowledged op that no disk holds. It explains a stall, and is the more serious failure. */
function findLostOp({ cluster, workload }: Harness): number | null {
  const disks = cluster.machines.map((machine) => machine.storage);
  const applied = Math.max(0, ...cluster.states.map((state) => state.applied));
  const ops = new Set<number>();
  for (const { end, type } of workload.history.calls) {
    if (type === 'get' || (end?.type !== 'ok' && end?.type !== 'rejected')) continue;
    if (end.op !== null && end.op > applied) ops.add(end.op);
  }
  for (const op of ops) {
    const id = cluster.progress.committedIds.get(op);
    if (id !== undefined && !isOnSomeDisk(disks, id, cluster.hasher)) return op;
  }
  return null;
}

function describeReplicas({ cluster }: Harness): string {
  return cluster.machines
    .map((machine, index) => {
      const state = cluster.state(index);
      if (state === undefined) return `replica ${index} is ${machine.power}`;
      return `replica ${index} ${describeState(state)}`;
    })
    .join('; ');
}
