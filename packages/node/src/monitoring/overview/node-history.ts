import { membersOf } from '@kimberlite/vsr';
import { NodeLogger } from '../../logging/logger.ts';
import { version } from '../../platform/version.ts';
import type { NodeParts } from '../node-parts.ts';
import { describeChanges, type Observation } from './describe-changes.ts';
import { EventRing } from './event-ring.ts';
import { LoadRing, readBucketCounts } from './load-ring.ts';

const observeEveryMs = 1000;
/** The least time between two observations that log lines cause, so that a flood of lines costs little. */
const promptDelayMs = 5;

/**
 * Records a node's recent past until its ports close. It observes each second, and just after each log line, which
 * dates a change precisely and catches one that lasts less than a second.
 */
export class NodeHistory {
  readonly events = new EventRing();
  readonly load = new LoadRing();
  private readonly parts: NodeParts;
  private latest: Observation | null = null;
  private prompted: NodeJS.Timeout | undefined;

  constructor(parts: NodeParts) {
    this.parts = parts;
    const { closed, config, logger } = parts;
    const message = `Replica ${config.replica} started, version ${version}`;
    this.events.add({ kind: 'process', level: 'info', message }, Date.now());
    const interval = setInterval(() => void this.sample(), observeEveryMs).unref();
    if (logger instanceof NodeLogger) logger.onLine = () => this.prompt();
    closed.addEventListener('abort', () => {
      clearInterval(interval);
      clearTimeout(this.prompted);
    });
  }

  /** Adds the changes since the last observation to `events`. */
  observe(): Observation {
    const { host, peers } = this.parts;
    const now = { row: host.statusRow(), connections: peers.connections(membersOf(host.group())) };
    for (const change of describeChanges(this.latest ?? beforeBoot(now), now)) this.events.add(change, Date.now());
    this.latest = now;
    return now;
  }

  private async sample(): Promise<void> {
    const counts = await readBucketCounts(this.parts.metrics.registry);
    this.load.add({ row: this.observe().row, counts, monotonicMs: performance.now() }, Date.now());
  }

  private prompt(): void {
    if (this.parts.closed.aborted) return;
    this.prompted ??= setTimeout(() => {
      this.prompted = undefined;
      this.observe();
    }, promptDelayMs).unref();
  }
}

/** What the first observation is compared with. */
const beforeBoot = ({ row: { health: _, ...row } }: Observation): Observation => ({
  row: { ...row, status: 'recovering', diskRoom: 'enough', damageFound: 0, damageRepaired: 0, warnings: [] },
  connections: new Map(),
});
