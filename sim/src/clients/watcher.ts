import { type ClientId, type Hasher, randomU32 } from '@kimberlite/base';
import { type WatchInput, WatchSession } from '@kimberlite/client';
import { type Codec, encodeChangeFilter, type WatchedChange } from '@kimberlite/wire';
import type { ClientLinks } from './client-links.ts';
import { shuffled } from '../random.ts';
import type { Scheduled, Scheduler } from '../environment/scheduler.ts';
import { endpointOf, SessionLinks } from './session-links.ts';

/** One batch that a watcher received: every new change up to position `through`. */
export interface ReceivedBatch {
  readonly watcher: number;
  readonly topic?: string | undefined;
  readonly through: number;
  readonly changes: readonly WatchedChange[];
}

export interface WatcherOptions {
  readonly scheduler: Scheduler;
  readonly links: ClientLinks;
  readonly codec: Codec;
  readonly hasher: Hasher;
  readonly nodes: number;
  /** The client number. Watchers are numbered after the workload's clients. */
  readonly index: number;
  /** Subscribes to this topic instead of watching rows. */
  readonly topic?: string | undefined;
  readonly onBatch: (batch: ReceivedBatch) => void;
  /** Called if the watch ends, which must not happen in a run. */
  readonly failed: (message: string) => void;
}

/** How long a slow watcher takes to consume a batch. */
const slowUs = 400_000;

/** Watches every change of the workload's tenant from the beginning, using the SDK's watch session. */
export class Watcher {
  private readonly options: WatcherOptions;
  private readonly session: WatchSession;
  private readonly connections: SessionLinks;
  private ticking: Scheduled | null = null;
  /** The position up to which every change has been received. */
  through = 0;
  /** Endpoints tried since the last batch. */
  readonly tried = new Set<string>();

  constructor(options: WatcherOptions) {
    this.options = options;
    const { scheduler, links, codec, nodes, index } = options;
    const random = scheduler.random(`watcher ${index}`);
    const everyone = Array.from({ length: nodes }, (_, node) => endpointOf(node));
    const client = Array.from({ length: 4 }, () => randomU32(random).toString(16).padStart(8, '0')).join(
      '',
    ) as ClientId;
    const endpoints = shuffled(random, everyone);
    this.session = new WatchSession({ endpoints, client, codec, random, cluster: null, nearest: true });
    this.connections = new SessionLinks(links, index, (input) => this.input(input), true);
  }

  start(tenantId: number): void {
    const { topic } = this.options;
    const body = encodeChangeFilter({ tenantId, table: null, ...(topic !== undefined && { topic }) });
    this.input({ type: 'watch', watch: 1, after: 0, body });
  }

  stop(): void {
    this.input({ type: 'close' });
    if (this.ticking !== null) this.options.scheduler.cancel(this.ticking);
  }

  private input(input: WatchInput): void {
    const { scheduler, index, topic, onBatch, failed } = this.options;
    for (const output of this.session.step(input, scheduler.nowUs / 1000)) {
      if (output.type === 'connect') this.tried.add(output.endpoint);
      if (output.type === 'watch-failed') failed(output.failure.message);
      else if ('connection' in output) this.connections.execute(output);
      else if (output.type === 'changes') {
        this.through = output.through;
        this.tried.clear();
        onBatch({ watcher: index, topic, through: output.through, changes: output.changes });
        // Every other watcher is slow.
        scheduler.after(index % 2 === 0 ? 0 : slowUs, () => this.input({ type: 'taken', watch: 1 }));
      }
    }
    const delayMs = this.session.tickInMs();
    if (delayMs === null || this.ticking !== null) return;
    this.ticking = scheduler.after(delayMs * 1000, () => {
      this.ticking = null;
      this.input({ type: 'tick' });
    });
  }
}
