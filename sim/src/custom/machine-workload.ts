import { randomInt, type RandomState } from '@kimberlite/base';
import type { CommandInput } from '@kimberlite/kernel';
import type { NamedCommand } from '@kimberlite/machine';
import { SdkClient } from '../clients/sdk-client.ts';
import type { Cluster } from '../environment/cluster.ts';

const clientCount = 4;
/** The longest pause between a client's calls. */
const thinkUsMax = 80_000;
const giveUpUs = 3_000_000;

/** Clients that send generated commands through the SDK's session. Each sends one at a time, so a request holds one command. */
export class MachineWorkload {
  readonly history = { acknowledged: 0, lastPosition: 0 };
  isRunning = true;
  /** Explains a run in which no command reached `apply`. */
  lastRejection: string | null = null;
  private readonly cluster: Cluster;
  private readonly nextCommand: () => NamedCommand;
  private readonly random: RandomState;
  private readonly clients: readonly SdkClient[];
  private readonly down = new Set<number>();

  constructor(cluster: Cluster, nextCommand: () => NamedCommand) {
    const { scheduler, links, codec, hasher, nodes } = cluster;
    this.cluster = cluster;
    this.nextCommand = nextCommand;
    this.random = scheduler.random('machine workload');
    const shared = { scheduler, links, codec, hasher, nodes, giveUpUs };
    this.clients = Array.from({ length: clientCount }, (_, index) => new SdkClient({ index, ...shared }));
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
    return index < clientCount;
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
      if (this.down.has(index)) this.think(client, index);
      else this.call(client, index);
    });
  }

  private call(client: SdkClient, index: number): void {
    const { type: name, ...fields } = this.nextCommand();
    const call = { type: 'Call', name, input: JSON.stringify(fields), caller: `client-${index}` };
    // The session encodes a command without inspecting it.
    client.submit(call as unknown as CommandInput, (end) => {
      if (end.type === 'outcome' && end.outcome.ok) {
        this.history.acknowledged += 1;
        this.history.lastPosition = Math.max(this.history.lastPosition, end.outcome.position);
      }
      if (end.type === 'outcome' && !end.outcome.ok) this.lastRejection = end.outcome.error.message;
      this.think(client, index);
    });
  }
}
