import { isInForce } from '@kimberlite/base';
import type { RunOptions } from '../options.ts';
import type { Scenario, Stage } from './scenario.ts';

// A replica starts from an old copy of its disk. Random faults cannot do this, because only a copy that a reachable
// peer can recognise is tolerated. The seed chooses the replica, a failover after the copy, and whether the cluster
// keeps running.

/**
 * The time within which a replica's peers are guaranteed to have saved how far it had acknowledged. After that they can
 * recognise an older copy of its disk.
 */
const markUs = 2_000_000;
const patienceSeconds = 12;

type Steps = ReturnType<Scenario>;

/** Waits until the replica has applied that many ops beyond the highest head. */
function applies(stage: Stage, replica: number, ops: number): () => boolean {
  const op = Math.max(...stage.cluster.states.map(({ head }) => head)) + ops;
  return () => (stage.state(replica)?.applied ?? 0) >= op;
}

/**
 * A minority misses some writes. It then forms a majority with the old copy, while the replicas that have the writes
 * are down.
 */
function* outage(stage: Stage, copied: number, rollBack: () => void): Steps {
  const intact = [...stage.othersBehind(copied)];
  const lagging = intact.splice(stage.chance(intact.length / 2), intact.length / 2);
  stage.powerCut(...lagging);
  yield applies(stage, copied, 1 + stage.chance(20));
  stage.crash(...intact);
  rollBack();
  stage.boot(copied, ...lagging);
  yield stage.after(stage.chance(1_000_000));
  stage.crash(copied);
  stage.boot(copied);
  yield stage.after(1_500_000);
  stage.boot(...intact);
}

const scenario: Scenario = function* (stage) {
  const { cluster } = stage;
  yield () => cluster.states.every(({ durable }) => isInForce('log-summaries', durable.versionInForce));
  const copied = stage.chance(cluster.nodes - 1);
  yield applies(stage, copied, stage.chance(20));
  yield () => stage.state(copied)?.superblock.flushing === null;
  const rollBack = cluster.copyDisk(copied);
  const primary = stage.primary();
  if (primary !== undefined && stage.chance(2) === 0) {
    stage.crash(primary);
    stage.boot(primary);
  }
  yield applies(stage, copied, 1);
  yield stage.after(markUs);
  if (stage.chance(3) > 0) yield* outage(stage, copied, rollBack);
  else rollBack();
  stage.boot(copied);
  const isOldCopy = (): boolean | undefined => stage.state(copied)?.recovery.history.isOldCopy;
  yield stage.within(patienceSeconds, `replica ${copied} does not learn of its old copy`, () => isOldCopy() === true);
  yield stage.within(patienceSeconds, `replica ${copied} does not recover`, () => isOldCopy() === false);
};

/** The options of a run in which one of three or five replicas starts from an old copy. */
export const oldCopyRun = (
  nodes: 3 | 5,
): Required<Pick<RunOptions, 'nodes' | 'faults' | 'seconds' | 'plan' | 'ploy'>> => ({
  nodes,
  faults: ['duplication', 'reordering'],
  seconds: 2,
  plan: {
    clients: ['sdk', 'plain'],
    broken: [],
    giveUpUs: 8_000_000,
    acknowledgedMin: 40,
    workload: { keys: 4, window: 1, thinkUs: 40_000, plenty: 10_000, readRate: 0.2, sharedRate: 0 },
  },
  ploy: scenario,
});
