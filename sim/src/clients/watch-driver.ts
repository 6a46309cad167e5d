import { type ClientId, type RandomState, randomU32 } from '@kimberlite/base';
import { type WatchInput, type WatchOutput, WatchSession } from '@kimberlite/client';
import type { Codec } from '@kimberlite/wire';
import type { Scheduled, Scheduler } from '../environment/scheduler.ts';
import { shuffled } from '../random.ts';
import type { ClientLinks } from './client-links.ts';
import { endpointOf, SessionLinks } from './session-links.ts';

export interface WatchDriverOptions {
  readonly scheduler: Scheduler;
  readonly links: ClientLinks;
  readonly codec: Codec;
  readonly nodes: number;
  /** The client number, by which faults select its connections. */
  readonly index: number;
}

export type WatchResult = Exclude<WatchOutput, { readonly type: 'connect' | 'disconnect' | 'send' }>;

/** The SDK's watch session over simulated links. The scheduler takes the place of its sockets and timers. */
export class WatchDriver {
  /** Endpoints tried since a replica last sent a result. */
  readonly tried = new Set<string>();
  private readonly scheduler: Scheduler;
  private readonly session: WatchSession;
  private readonly connections: SessionLinks;
  private readonly onResult: (result: WatchResult) => void;
  private ticking: { readonly scheduled: Scheduled; readonly atUs: number } | null = null;

  constructor(options: WatchDriverOptions, random: RandomState, onResult: (result: WatchResult) => void) {
    const { scheduler, links, codec, nodes, index } = options;
    const everyone = Array.from({ length: nodes }, (_, node) => endpointOf(node));
    const client = Array.from({ length: 4 }, () => randomU32(random).toString(16).padStart(8, '0')).join(
      '',
    ) as ClientId;
    const endpoints = shuffled(random, everyone);
    this.scheduler = scheduler;
    this.onResult = onResult;
    this.session = new WatchSession({ endpoints, client, codec, random, cluster: null, nearest: true });
    this.connections = new SessionLinks(links, index, (input) => this.input(input), true);
  }

  stop(): void {
    this.input({ type: 'close' });
    this.cancelTick();
  }

  input(input: WatchInput): void {
    for (const output of this.session.step(input, this.scheduler.nowUs / 1000)) {
      if (output.type === 'connect') this.tried.add(output.endpoint);
      if (output.type === 'changes' || output.type === 'live-round') this.tried.clear();
      if (output.type === 'connect' || output.type === 'disconnect' || output.type === 'send')
        this.connections.execute(output);
      else this.onResult(output);
    }
    this.scheduleTick();
  }

  private scheduleTick(): void {
    const delayMs = this.session.tickInMs();
    if (delayMs === null) return;
    const delayUs = Math.ceil(delayMs * 1000);
    const atUs = this.scheduler.nowUs + delayUs;
    if (this.ticking !== null && this.ticking.atUs <= atUs) return;
    this.cancelTick();
    const scheduled = this.scheduler.after(delayUs, () => {
      this.ticking = null;
      this.input({ type: 'tick' });
    });
    this.ticking = { scheduled, atUs };
  }

  private cancelTick(): void {
    if (this.ticking !== null) this.scheduler.cancel(this.ticking.scheduled);
    this.ticking = null;
  }
}
