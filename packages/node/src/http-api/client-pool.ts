import { type Caller, crc32, encodeUtf8, err, isInForce, ok, type Result } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { type CommandSender, commandSender, embeddedClient } from '@kimberlite/client/embedded';
import type { Fleet } from '../fleet/fleet.ts';
import type { OpenLocal } from '../network/client/local-socket.ts';
import { stoppingMessage } from '../callers/answers.ts';
import { CommandQueue } from './command-queue.ts';
import { clientIdleMs, clientsMax, largeBatchesMax, ownClientsMax, relaysMax } from '../callers/http-limits.ts';
import { Slots } from '../platform/slots.ts';

/** Requests share a client only if all of this is equal. */
export interface ClientKey {
  /** The client logs in with it on every connection, so the replica that serves a call checks the caller's own rights. */
  readonly token: string | undefined;
  /** Whether the request came over TLS. It is then never forwarded without. */
  readonly isEncrypted: boolean;
  /** A client keeps its calls in order, so a slow query would delay other callers' writes. */
  readonly purpose: 'exec' | 'query' | 'call';
  /** Names a relay, which has no token. Each of its calls names its caller. */
  readonly relay?: string;
  /** Keeps the commands of moving and moved tenants apart (see `runInLanes`). */
  readonly lane?: string;
}

const nameOf = ({ token, isEncrypted, purpose, relay, lane }: ClientKey): string =>
  JSON.stringify([token, isEncrypted, purpose, relay, lane]);

export interface ClientPoolOptions {
  readonly openStream: OpenLocal;
  readonly fleet: Fleet;
  /** Why the node cannot take another connection, or null. */
  readonly capacityProblem: () => string | null;
  /** As far as this replica knows. */
  readonly versionInForce: () => number;
}

interface Shared {
  readonly client: Database;
  readonly sender: CommandSender;
  readonly queue: CommandQueue;
}

export interface Lease extends Shared {
  readonly release: () => void;
}

interface Pooled extends Shared {
  users: number;
  idleTimer: NodeJS.Timeout | undefined;
}

/** The SDK clients that run HTTP requests. They find the primary, retry and deduplicate as for any application. */
export class ClientPool {
  private readonly options: ClientPoolOptions;
  private readonly sizeMax: number;
  /** The least recently used comes first. */
  private readonly pooled = new Map<string, Pooled>();
  private readonly slots = new Slots(largeBatchesMax);
  private readonly laneSlots = new Slots(largeBatchesMax);
  private isClosed = false;

  constructor(options: ClientPoolOptions, sizeMax = clientsMax) {
    this.options = options;
    this.sizeMax = sizeMax;
  }

  /**
   * The relay for a verified caller's call, or null if it gets a client of its own. A slow call delays the others of its client, so
   * users share only when there are many, and never with visitors.
   */
  relayFor(key: ClientKey, { isVisitor, subject }: Caller, tenantId: number): ClientKey | null {
    if (!isVisitor) {
      const hasOwn = this.pooled.size < ownClientsMax || this.pooled.has(nameOf(key));
      if (hasOwn || !isInForce('callers', this.options.versionInForce())) return null;
    }
    const place = [tenantId % relaysMax.tenants, crc32(encodeUtf8(subject ?? '')) % relaysMax.callers];
    return { ...key, token: undefined, relay: [isVisitor, ...place].join() };
  }

  /** The error says why there is no capacity. */
  async lease(key: ClientKey): Promise<Result<Lease, string>> {
    const name = nameOf(key);
    if (!this.pooled.has(name) && this.problem() !== null) await this.closeOneIdle();
    const problem = this.pooled.has(name) ? null : this.problem();
    if (problem !== null) return err(problem);
    const entry = this.pooled.get(name) ?? this.open(key);
    this.pooled.delete(name);
    this.pooled.set(name, entry);
    entry.users += 1;
    clearTimeout(entry.idleTimer);
    const release = (): void => {
      entry.users -= 1;
      if (entry.users > 0 || this.pooled.get(name) !== entry) return;
      entry.idleTimer = setTimeout(() => void this.remove(name, entry), clientIdleMs).unref();
    };
    return ok({ client: entry.client, sender: entry.sender, queue: entry.queue, release });
  }

  /** Pending calls fail with `Closed`. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.pooled].map(([name, entry]) => this.remove(name, entry)));
  }

  private open({ token, isEncrypted, purpose, relay, lane }: ClientKey): Pooled {
    // A call is forwarded as a whole, because only the other cluster can vouch for its caller.
    const moved = purpose === 'call' ? undefined : this.options.fleet.access(isEncrypted);
    const client = embeddedClient(token, () => this.options.openStream(isEncrypted, relay !== undefined), moved);
    const sender = commandSender(client);
    const canChain = (): boolean => isInForce('chained-commands', this.options.versionInForce());
    const queue = new CommandQueue({ sender, canChain, slots: lane === undefined ? this.slots : this.laneSlots });
    return { client, sender, queue, users: 0, idleTimer: undefined };
  }

  private problem(): string | null {
    if (this.isClosed) return stoppingMessage;
    if (this.pooled.size < this.sizeMax) return this.options.capacityProblem();
    return `this node is running requests for ${this.sizeMax} different tokens; try again shortly`;
  }

  private async closeOneIdle(): Promise<void> {
    for (const [name, entry] of this.pooled) if (entry.users === 0) return this.remove(name, entry);
  }

  private remove(name: string, entry: Pooled): Promise<void> {
    this.pooled.delete(name);
    clearTimeout(entry.idleTimer);
    return entry.client.close();
  }
}
