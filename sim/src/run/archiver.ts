import { type PrepareHeader, type RandomState, randomChance, randomInt } from '@kimberlite/base';
import type { LogHold } from '@kimberlite/log';
import type { Checker } from '../checkers/checker.ts';
import { HeldLog } from '../checkers/held-log.ts';
import type { Cluster } from '../environment/cluster.ts';
import { type FaultKind, faultKinds } from '../nemesis/kinds.ts';
import type { RunOptions } from '../options.ts';
import type { RunPlan } from '../plan.ts';

/** The share of runs that have an archiver, among those whose options leave the plan to the seed. */
const runsRate = 0.2;
const pollUs = 20_000;
/**
 * The chance that the archiver stops after a poll, and for how long at most. Replicas trim several times in that span.
 */
const outage = { rate: 0.15, usMax: 3_000_000 } as const;
const batch = { opsMax: 32, bytesMax: 1_048_576 } as const;
/** The archiver accepts a gap in the log after this many refusals in a row. */
const refusalsMax = 10;

/**
 * The faults under which a replica may lose log files that it retains for the archiver. They damage those files, or
 * make a checkpoint fail, after which a replica frees all the space that it can.
 */
const excusingFaults: readonly FaultKind[] = [
  ...faultKinds.slice(faultKinds.indexOf('rot'), faultKinds.indexOf('lose-machine')),
  'full-disk',
  'flip-state',
  'rot-segment',
  'lose-pack',
];

/**
 * Adds an archiver to some plans. `random` must be a separate stream, so that this draw does not shift the plan's other
 * draws.
 */
export function withArchiver(random: RandomState, plan: RunPlan, options: RunOptions): RunPlan {
  const isFree =
    (options.plan ?? options.faults ?? options.seconds ?? options.ploy ?? options.startVersion) === undefined;
  return isFree && randomChance(random, runsRate) ? { ...plan, hasArchiver: true } : plan;
}

/**
 * Fetches the log from one replica after another, and is stopped now and then. It stands in for `backup --follow` and
 * the admin port, so it calls the hosts directly.
 */
export class Archiver {
  readonly checker: Checker;
  private readonly judge: HeldLog;
  private readonly cluster: () => Cluster;
  private readonly mayLoseFiles: boolean;
  /**
   * By replica: the record of which ops it must retain for the archiver. A real node saves this in its data directory.
   */
  private readonly holds = new Map<number, LogHold & { afterOp: number }>();
  private last: PrepareHeader | undefined;
  private refusals = 0;

  constructor({ faults, diskBytes, broken }: RunPlan, cluster: () => Cluster) {
    this.cluster = cluster;
    this.judge = new HeldLog((kind, message) => cluster().fail(kind, message));
    this.checker = { wiped: (replica) => void this.holds.delete(replica), ...this.judge.checker };
    this.mayLoseFiles =
      diskBytes !== undefined ||
      broken.some(({ how }) => how !== 'down') ||
      faults.some((kind) => excusingFaults.includes(kind));
  }

  holdOf(replica: number): LogHold & { afterOp: number } {
    const { judge, holds } = this;
    let erasedOp = 0;
    const hold = holds.get(replica) ?? {
      afterOp: 0,
      bytesMax: Number.MAX_SAFE_INTEGER,
      get erasedOp() {
        return erasedOp;
      },
      set erasedOp(op) {
        if (op !== erasedOp) judge.excuse(replica);
        erasedOp = op;
      },
    };
    holds.set(replica, hold);
    return hold;
  }

  start(): void {
    const cluster = this.cluster();
    const random = cluster.scheduler.random('archiver');
    const poll = (): void => {
      const replica = randomInt(random, 0, cluster.nodes - 1);
      cluster.machines[replica]?.input(() => this.fetch(replica));
      const isStopped = randomChance(random, outage.rate);
      if (isStopped) cluster.note('phase', `the archiver stops after op ${this.last?.op ?? 0}`);
      cluster.scheduler.after(isStopped ? randomInt(random, pollUs, outage.usMax) : pollUs, poll);
    };
    poll();
  }

  private fetch(replica: number): void {
    const host = this.cluster().machines[replica]?.host;
    const state = host?.inspect();
    if (host?.phase !== 'running' || state === undefined || host.health()?.isCaughtUp !== true) return;
    const last = (this.last ??= state.root);
    const hold = this.holdOf(replica);
    hold.afterOp = last.op;
    if (last.op >= state.checkpointing.trimmed) {
      for (let op = last.op + 1; op <= state.applied; op++) {
        const header = state.wal.entries.get(op)?.header ?? null;
        if (header === null) return;
        this.append(replica, header);
      }
      return;
    }
    host.archiveHold.read({ first: last.op + 1, ...batch }, (prepares) => {
      if (this.last !== last || host.phase !== 'running') return;
      for (const { header } of prepares) this.append(replica, header);
      if (prepares.length > 0) return;
      const isErasing = state.checkpointing.erasure.requested.op > hold.erasedOp;
      if (!this.mayLoseFiles && !isErasing) this.judge.refused(replica, last.op + 1);
      if (++this.refusals >= refusalsMax) this.last = state.durable.checkpoints[0]?.header ?? last;
    });
  }

  private append(replica: number, header: PrepareHeader): void {
    if (this.last !== undefined) this.judge.received(replica, this.last, header);
    this.last = header;
    this.refusals = 0;
  }
}
