import { crc32, encodeUtf8, isInForce } from '@kimberlite/base';
import type { ClusterStatus } from '@kimberlite/client';
import {
  closedFailure,
  type Driver,
  embeddedDriver,
  failure,
  type Sender,
  statusWith,
} from '@kimberlite/client/embedded';
import type { CallResult } from '@kimberlite/client/internal';
import type { Fleet } from '../fleet/fleet.ts';
import { ownRelayKey, vouchFor } from '../fleet/relay.ts';
import type { OpenLocal } from '../network/client/local-socket.ts';

export interface SdkClientsOptions {
  readonly openStream: OpenLocal;
  readonly fleet: Fleet;
  /** Why the node cannot take another connection, or null. */
  readonly capacityProblem: () => string | null;
  /** The protocol version in force, as far as this replica knows. */
  readonly versionInForce: () => number;
}

/**
 * The most pooled SDK clients, each of which takes a connection, and a session if it writes. Until the pool has `own`
 * clients, each token gets its own. The function calls of further tokens share clients that send a token with each
 * call.
 */
const clientsMax = { all: 1024, own: 256 } as const;
/**
 * How many shared clients (relays) there are. Calls of actions and routes are spread over `runs` relays by tenant.
 * Calls of users, and separately of anonymous callers, are spread over `tenants` times `callers` relays.
 */
const relaysMax = { runs: 256, tenants: 8, callers: 4 } as const;
/** How long an unused client is kept. Registering its session again costs one op. */
const idleMs = 60_000;

/**
 * What a pooled client is used for. Each purpose gets a separate client, because a client keeps its calls in order, so
 * one kind would wait for another.
 */
export type Purpose = 'call' | 'query' | `exec ${string}`;

interface Pooled {
  readonly driver: Driver;
  readonly idleTimer: NodeJS.Timeout;
  users: number;
}

const nameOf = ({ token, isEncrypted }: Sender, purpose: Purpose): string =>
  JSON.stringify([token, isEncrypted, purpose]);

/**
 * A pool of SDK clients for the primaries to which this node cannot pass calls directly: that of another cluster, or
 * that of its own cluster before protocol version 5.
 */
export class SdkClients {
  private readonly options: SdkClientsOptions;
  private readonly sizeMax: number;
  /** The open clients by name, least recently used first. */
  private readonly pooled = new Map<string, Pooled>();
  private isClosed = false;

  constructor(options: SdkClientsOptions, sizeMax: number = clientsMax.all) {
    this.options = options;
    this.sizeMax = sizeMax;
  }

  /**
   * Calls `send` with a pooled client for this sender. If several senders share that client, `send` also gets a token,
   * which it must put into its call.
   */
  async use(
    sender: Sender,
    tenantId: number,
    purpose: Purpose,
    send: (driver: Driver, token?: string) => Promise<CallResult>,
  ): Promise<CallResult> {
    if (this.isClosed) return { type: 'failure', failure: closedFailure() };
    const relay = purpose === 'call' ? this.relayOf(sender, tenantId) : null;
    const name = relay ?? nameOf(sender, purpose);
    const problem = this.pooled.has(name) || sender.isOfRun === true ? null : this.makeSpace();
    if (problem !== null) return { type: 'failure', failure: failure('Overloaded', 'not-applied', problem) };
    const entry = this.pooled.get(name) ?? {
      driver: this.open(sender, purpose, relay !== null),
      idleTimer: setTimeout(() => this.pooled.get(name)?.users === 0 && void this.remove(name), idleMs).unref(),
      users: 0,
    };
    this.pooled.delete(name);
    this.pooled.set(name, entry);
    // If the tenant has moved to this cluster, drop the client's cached route to its previous cluster, which may be
    // retired or may have forgotten the tenant.
    if (this.options.fleet.hasArrived(tenantId)) entry.driver.router.routes.delete(tenantId);
    const token = sender.caller === undefined ? sender.token : vouchFor(sender.caller, tenantId);
    entry.users += 1;
    try {
      return await send(entry.driver, relay === null ? undefined : token);
    } finally {
      if (--entry.users === 0) entry.idleTimer.refresh();
    }
  }

  status(sender: Sender): Promise<ClusterStatus> {
    const driver = this.open(sender, 'call', false);
    return statusWith(driver.access, driver.look().endpoints).finally(() => driver.close());
  }

  /** Pending calls fail with `Closed`. */
  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.pooled.keys()].map((name) => this.remove(name)));
  }

  /** The name of the shared client that relays this sender's calls. Null if the sender logs in with its own token. */
  private relayOf(sender: Sender, tenantId: number): string | null {
    const { token, caller, address, isEncrypted, isOfRun } = sender;
    if (isOfRun === true) return `run ${tenantId % relaysMax.runs}`;
    const hasOwn = token === undefined || this.pooled.size < clientsMax.own || this.pooled.has(nameOf(sender, 'call'));
    if (caller === undefined && (hasOwn || !isInForce('callers', this.options.versionInForce()))) return null;
    const place = crc32(encodeUtf8(token ?? address)) % relaysMax.callers;
    return [caller === undefined, isEncrypted, tenantId % relaysMax.tenants, place].join();
  }

  private open({ token, isEncrypted, isOfRun }: Sender, purpose: Purpose, isRelay: boolean): Driver {
    const { fleet, openStream } = this.options;
    // The client of an HTTP call does not follow a moved tenant. The whole request is forwarded instead, because only
    // the other cluster can vouch for its caller.
    const follows = isOfRun === true || purpose !== 'call';
    const moved = follows ? fleet.access(isEncrypted, isRelay ? ownRelayKey : undefined) : undefined;
    return embeddedDriver(isRelay ? undefined : token, () => openStream(isEncrypted, isRelay), moved);
  }

  /** Makes space for another client, by closing an idle one if necessary. Returns why that is not possible, or null. */
  private makeSpace(): string | null {
    const tooMany = `this node is running requests for ${this.sizeMax} different tokens; try again shortly`;
    const problem = this.pooled.size < this.sizeMax ? this.options.capacityProblem() : tooMany;
    const [idle] = (problem === null ? undefined : [...this.pooled].find(([, { users }]) => users === 0)) ?? [];
    if (idle === undefined) return problem;
    void this.remove(idle);
    return null;
  }

  private async remove(name: string): Promise<void> {
    const entry = this.pooled.get(name);
    this.pooled.delete(name);
    clearTimeout(entry?.idleTimer);
    await entry?.driver.close();
  }
}
