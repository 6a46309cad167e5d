import type { Message } from '@kimberlite/vsr';
import type { RunOptions } from '../options.ts';
import type { Judge, Scenario, Stage } from './scenario.ts';

// A backup returns after its peers have trimmed their logs, and everything that it fetches is slow while writes
// continue. It must catch up with one state sync, and the primary must then trim the log that it retained for the
// backup. The checks read only messages.

const checkpointInterval = 8;
/** How many ops the backup misses. That is more than a peer keeps in memory, so the backup cannot repair its log. */
const missedOps = 80;
/**
 * Each stage of the transfer lasts for at least this many checkpoints. A peer normally keeps only two, so it must
 * retain the one being fetched on purpose.
 */
const checkpointsPerStage = 4;
/**
 * Each answer to the syncing backup is delayed by `min` plus up to `spread`. That is well below the time after which
 * the backup gives up on a peer.
 */
const delayUs = { min: 100_000, spread: 300_000 } as const;
const patienceSeconds = 8;

const checkpointAnswers: readonly Message['type'][] = ['checkpoint-part', 'segments'];
const logAnswers: readonly Message['type'][] = ['headers', 'repair-prepare'];

/** Follows the messages of a sync, and delays those of the types in `slow`. */
class Transfer {
  slow: readonly Message['type'][] = [];
  /** The checksums of the checkpoints that the backup has requested. */
  readonly targets = new Set<string>();
  /** The commit number and the highest trimmed op in the primary's latest heartbeat. */
  commit = 0;
  trimmed = 0;
  /** The applied op that the backup last reported. It is 0 during the sync. */
  applied = 0;
  private readonly stage: Stage;
  private readonly backup: number;

  constructor(stage: Stage, backup: number) {
    this.stage = stage;
    this.backup = backup;
  }

  readonly judge: Judge = (from, to, message, frame) => {
    const { stage, backup, targets } = this;
    if (message.type === 'heartbeat') [this.commit, this.trimmed] = [message.commit, message.trimmed];
    if (message.type === 'heartbeat-ok' && from === backup) this.applied = message.applied;
    if (message.type === 'request-checkpoint-part' && targets.add(message.checksum).size > 1)
      stage.cluster.fail('liveness', `replica ${backup} syncs again, because its peers did not keep what it needed`);
    if (to !== backup || !this.slow.includes(message.type)) return 'pass';
    stage.cluster.scheduler.after(delayUs.min + stage.chance(delayUs.spread), () => stage.send(from, to, frame));
    return 'lose';
  };

  /** A condition that holds once the peers have had time for that many more checkpoints. */
  checkpoints(count: number): () => boolean {
    const op = this.commit + count * checkpointInterval;
    return () => this.commit >= op;
  }
}

const scenario: Scenario = function* (stage) {
  const { cluster } = stage;
  yield () => cluster.states.length === cluster.nodes && cluster.states.every(({ segments }) => segments.base !== null);
  const backups = stage.othersBehind(stage.primary() ?? 0);
  const backup = backups[stage.chance(backups.length - 1)] ?? 0;
  const transfer = new Transfer(stage, backup);
  const head = stage.state(backup)?.head ?? 0;
  stage.judge(transfer.judge);
  stage.crash(backup);
  yield () => transfer.trimmed > head + missedOps;
  transfer.slow = [...checkpointAnswers, ...logAnswers];
  transfer.applied = 0;
  stage.boot(backup);
  yield stage.within(patienceSeconds, `replica ${backup} starts no state sync`, () => transfer.targets.size > 0);
  yield transfer.checkpoints(checkpointsPerStage);
  transfer.slow = logAnswers;
  yield stage.within(
    patienceSeconds,
    `the state sync of replica ${backup} does not end`,
    () => transfer.applied > head + missedOps,
  );
  yield transfer.checkpoints(checkpointsPerStage);
  transfer.slow = [];
  const { commit } = transfer;
  yield stage.within(patienceSeconds, `replica ${backup} does not catch up`, () => transfer.applied >= commit);
  yield stage.within(
    patienceSeconds,
    'the primary does not trim its log after the sync',
    () => transfer.trimmed > commit,
  );
};

/**
 * The options of a run with a slow state sync under writes. It has no other faults, which could require a second sync.
 */
export const slowSyncRun: Required<Pick<RunOptions, 'nodes' | 'faults' | 'seconds' | 'plan' | 'ploy'>> = {
  nodes: 3,
  faults: [],
  seconds: 2,
  plan: {
    clients: ['sdk', 'plain'],
    broken: [],
    finalBlackout: false,
    giveUpUs: 8_000_000,
    checkpointInterval,
    cachesBytes: [1, 65_536, 67_108_864],
    workload: { keys: 4, window: 1, thinkUs: 25_000, plenty: 10_000, readRate: 0.1, sharedRate: 0, documents: 32 },
  },
  ploy: scenario,
};
