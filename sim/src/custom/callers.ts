import { randomInt, type RandomState } from '@kimberlite/base';
import { SdkClient } from '../clients/sdk-client.ts';
import type { Cluster } from '../environment/cluster.ts';

/** The longest pause between a client's calls. */
const thinkUsMax = 80_000;
const giveUpUs = 3_000_000;

/** Makes one call. `done` takes its position if the application's code ran for it, and null otherwise. */
export type MakeCall = (client: SdkClient, index: number, done: (position: number | null) => void) => void;

/**
 * Clients that make an application's calls through the SDK's session. Each makes one at a time, so a request holds one
 * command.
 */
export class Callers {
  readonly history = { acknowledged: 0, lastPosition: 0 };
  isRunning = true;
  private readonly cluster: Cluster;
  private readonly makeCall: MakeCall;
  private readonly random: RandomState;
  private readonly clients: readonly SdkClient[];
  private readonly down = new Set<number>();

  constructor(cluster: Cluster, count: number, makeCall: MakeCall) {
    const { scheduler, links, codec, hasher, nodes } = cluster;
    this.cluster = cluster;
    this.makeCall = makeCall;
    this.random = scheduler.random('machine workload');
    const shared = { scheduler, links, codec, hasher, nodes, giveUpUs };
    this.clients = Array.from({ length: count }, (_, index) => new SdkClient({ index, ...shared }));
  }

  start(): void {
    for (const [index, client] of this.clients.entries()) {
      client.start();
      this.think(client, index);
    }
  }

  get isIdle(): boolean {
    return this.clients.every((client) => client.inFlight === 0);
  }

  hasClient(index: number): boolean {
    return index < this.clients.length;
  }

  crashClient(index: number, forUs: number): void {
    const client = this.clients[index];
    if (client === undefined || this.down.has(index)) return;
    this.down.add(index);
    client.crash();
    this.cluster.scheduler.after(forUs, () => {
      this.down.delete(index);
      client.restart();
    });
  }

  private think(client: SdkClient, index: number): void {
    this.cluster.scheduler.after(randomInt(this.random, 1, thinkUsMax), () => {
      if (!this.isRunning) return;
      if (this.down.has(index)) return this.think(client, index);
      this.makeCall(client, index, (position) => {
        if (position !== null) {
          this.history.acknowledged += 1;
          this.history.lastPosition = Math.max(this.history.lastPosition, position);
        }
        this.think(client, index);
      });
    });
  }
}
