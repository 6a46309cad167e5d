import { backoffMs, assert, epochOf, randomFloat, type RandomState, type ReplicaId, withTls } from '@kimberlite/base';
import { type MemberAddress, replicaUrl, type ServerMessage } from '@kimberlite/wire/client';
import { type ClientTiming, endpointsMax } from './limits.ts';

/** If the same token is refused twice within this time, the client stops trying it at other endpoints. */
const refusalKeptMs = 30_000;

type Welcome = Extract<ServerMessage, { type: 'welcome' }>;

interface Entry {
  readonly endpoint: string;
  /** Whether the caller gave it. Otherwise a member advertised it. */
  readonly isGiven: boolean;
  /** The replica that last answered there, or that advertises it. */
  replica: ReplicaId | null;
  failures: number;
  /** Not to be dialled before this time. */
  nextTryMs: number;
  trouble: string | null;
  /** A node has welcomed this client there. An advertised address may not be reachable from the client's network. */
  wasReached: boolean;
  /** When the current run of failures began. */
  failingSinceMs: number;
  /** For a forwarded route, the entry that is dialled; null for a plain endpoint. */
  readonly via: Entry | null;
  /** The forwarded routes through this endpoint, by their target. */
  readonly routes: Map<ReplicaId, Entry>;
}

const newEntry = (endpoint: string, replica: ReplicaId | null, isGiven: boolean, via: Entry | null): Entry => ({
  endpoint,
  isGiven,
  replica,
  failures: 0,
  nextTryMs: 0,
  trouble: null,
  wasReached: via !== null,
  failingSinceMs: 0,
  via,
  routes: new Map(),
});

/** The first of the entries that failed least. */
const healthiest = (entries: readonly Entry[]): Entry | undefined =>
  entries.toSorted((a, b) => a.failures - b.failures)[0];

/**
 * Where replicas can be reached: the endpoints that the caller gave, and those that members advertise. Redials of a
 * failed endpoint back off with jitter, so that many clients do not dial in step.
 *
 * A replica without a working address gets a forwarded route: a URL that asks a reachable node to pass the connection
 * on. Callers dial it and report on it like any other endpoint.
 */
export class ReconnectPolicy {
  readonly #entries: Entry[] = [];
  readonly #timing: ClientTiming;
  readonly #random: RandomState;
  #members: readonly MemberAddress[] = [];
  #lacksEndpoint = false;
  /** The epoch of the member list. */
  #epoch = 0;
  /** Where `next` continues its round robin: over all routes, and over those that have worked before. */
  readonly #slots = { all: 0, reached: 0 };
  /** What `next` returned last. */
  #previous: Entry | undefined;
  readonly #forwarding: boolean;
  /** A forwarded route has worked. */
  #wasForwarded = false;
  /** All given endpoints use TLS, so advertised ones without it are never dialled. */
  readonly #isSecure: boolean;
  readonly #requiresTls: boolean;
  #refusedLogin: { readonly credential: object; readonly atMs: number } | null = null;

  constructor(
    endpoints: readonly string[],
    timing: ClientTiming,
    random: RandomState,
    forwarding = false,
    requiresTls = false,
  ) {
    assert(endpoints.length > 0, 'a client has endpoints');
    this.#timing = timing;
    this.#random = random;
    this.#forwarding = forwarding;
    this.#requiresTls = requiresTls;
    this.#isSecure = endpoints.every((endpoint) => endpoint.startsWith('wss:'));
    for (const endpoint of endpoints) this.add(endpoint, null, true);
  }

  list(): readonly string[] {
    return this.#entries.map((entry) => entry.endpoint);
  }
  known(): readonly MemberAddress[] {
    return this.#members;
  }
  troubles(): readonly string[] {
    return this.#withRoutes().flatMap(({ endpoint, trouble }) => (trouble === null ? [] : [`${endpoint}: ${trouble}`]));
  }

  /** Records a completed handshake. The replica that answered takes precedence over what members advertise. */
  welcomed(endpoint: string, { replica, view, members }: Welcome, nowMs: number): void {
    const entry = this.#find(endpoint);
    const working = { failures: 0, nextTryMs: 0, trouble: null, wasReached: true };
    if (entry?.via === null) Object.assign(entry, working, { replica });
    else if (entry?.replica === replica) {
      Object.assign(entry, working);
      Object.assign(entry.via, working);
      this.#wasForwarded = true;
    } else this.failed(endpoint, `replica ${replica} did not forward the connection; upgrade it`, nowMs);
    this.learn(epochOf(view), members);
  }

  /** Another connection of this client has been welcomed at the endpoint. */
  reached(endpoint: string): void {
    const entry = this.#find(endpoint);
    if (entry !== undefined) entry.wasReached = true;
  }

  /** The endpoint that a forwarded route goes through, or null if this is not such a route. */
  viaOf(endpoint: string): string | null {
    return this.#find(endpoint)?.via?.endpoint ?? null;
  }

  /**
   * Whether the address is probably in another network: it has never answered, and this client has needed forwarding.
   */
  isUnlikely(endpoint: string): boolean {
    return this.#wasForwarded && this.isUnproven(endpoint);
  }

  /** Whether the address has never answered, while another one that could forward has. */
  isUnproven(endpoint: string): boolean {
    return (
      this.#forwarding && this.#find(endpoint)?.wasReached === false && this.#entries.some((entry) => entry.wasReached)
    );
  }

  /** An address that would replace this forwarded route with a direct connection. */
  shortcut(route: string): string | null {
    const { via, replica } = this.#find(route) ?? {};
    if (via === null) return null;
    return healthiest(this.#entries.filter((entry) => entry.replica === replica && entry !== via))?.endpoint ?? null;
  }

  /** Whether the member list predates this view. A connected client must ask for the new one. */
  isBehind(view: number): boolean {
    return epochOf(view) > this.#epoch;
  }

  /** Whether a member's endpoint is missing. The reporting node may have learned it since. */
  isIncomplete(): boolean {
    return this.#lacksEndpoint;
  }

  learn(epoch: number, advertised: readonly MemberAddress[]): void {
    const members = this.#requiresTls
      ? advertised.map((member) => ({ ...member, endpoint: member.endpoint && withTls(member.endpoint) }))
      : advertised;
    this.#epoch = Math.max(this.#epoch, epoch);
    const before = this.#members;
    if (members.length > 0) this.#members = members;
    this.#lacksEndpoint = this.#members.some(({ endpoint }) => endpoint === null);
    for (const member of members) {
      // Take an advertised address if no known one works, because the host may have been replaced, or if it has
      // changed.
      const isReached = this.#entries.some(({ replica, failures }) => replica === member.replica && failures === 0);
      const hasMoved = before.some(
        ({ replica, endpoint }) => replica === member.replica && endpoint !== member.endpoint,
      );
      if (member.endpoint === null || (isReached && !hasMoved)) continue;
      if (this.#isSecure && !member.endpoint.startsWith('wss:')) continue;
      this.add(member.endpoint, member.replica, false);
    }
  }

  failed(endpoint: string, trouble: string, nowMs: number): void {
    const entry = this.#find(endpoint);
    if (entry === undefined) return;
    entry.trouble = trouble;
    const { redialMs, redialMaxMs } = this.#timing;
    const pauseMs = backoffMs(redialMs, entry.failures, { maxMs: redialMaxMs });
    if (entry.failures === 0) entry.failingSinceMs = nowMs;
    entry.failures++;
    entry.nextTryMs = nowMs + pauseMs * (0.5 + randomFloat(this.#random));
  }

  /**
   * Clears the redial delay of a new primary, which is evidently up. Also makes `next` start with the replica that
   * follows it in order of id. That replica leads after the next failover, so its connection is then ready when the
   * view starts.
   */
  newPrimary(primary: ReplicaId): void {
    for (const entry of this.#withRoutes()) if (entry.replica === primary) entry.nextTryMs = 0;
    const successor = this.#members.find(({ replica }) => replica > primary) ?? this.#members[0];
    const slot = this.#entries.findIndex(({ replica }) => replica === successor?.replica);
    if (slot >= 0) this.#slots.all = slot;
  }

  /**
   * Records a refused login, and returns whether to try the same token at another endpoint. That is allowed once,
   * because a single node may lack a new key or have a wrong clock.
   */
  mayRetryLogin(credential: object, nowMs: number): boolean {
    const before = this.#refusedLogin;
    this.#refusedLogin = { credential, atMs: nowMs };
    return this.#entries.length > 1 && (before?.credential !== credential || nowMs - before.atMs > refusalKeptMs);
  }

  /** Where this replica can be dialled now. */
  of(replica: ReplicaId, nowMs: number): string | null {
    const route = this.#forwardedRoute(replica, nowMs);
    const candidates =
      route?.via?.failures === 0 ? [route] : this.#entries.filter((entry) => entry.replica === replica);
    return healthiest(candidates.filter((entry) => entry.nextTryMs <= nowMs))?.endpoint ?? null;
  }

  /** The next endpoint in the rotation that may be dialled now, other than `except`. */
  next(except: string | null, nowMs: number): string | null {
    const routes = this.#rotation(nowMs);
    const pick = (kind: 'all' | 'reached'): Entry | undefined => {
      for (let i = 0; i < routes.length; i++) {
        const entry = routes[(this.#slots[kind] + i) % routes.length];
        if (entry === undefined || entry.endpoint === except || entry.nextTryMs > nowMs) continue;
        if (kind === 'reached' && !entry.wasReached) continue;
        this.#slots[kind] = (this.#slots[kind] + i + 1) % routes.length;
        return entry;
      }
      return undefined;
    };
    // After an address that has never answered, try one that has. Each unreachable address may cost a full timeout.
    const wasUnproven = this.#forwarding && this.#previous?.wasReached === false;
    this.#previous = (wasUnproven ? pick('reached') : undefined) ?? pick('all');
    return this.#previous?.endpoint ?? null;
  }

  /** How many routes `next` goes through. */
  routeCount(nowMs: number): number {
    return this.#rotation(nowMs).filter((entry) => entry !== undefined).length;
  }

  /**
   * The endpoints and forwarded routes that `next` goes through. Every member has a slot, so that indexes stay the same
   * when routes come and go.
   */
  #rotation(nowMs: number): readonly (Entry | undefined)[] {
    if (!this.#forwarding) return this.#entries;
    return [...this.#entries, ...this.#members.map(({ replica }) => this.#forwardedRoute(replica, nowMs))];
  }

  /**
   * A route to the replica through another node. Undefined while a direct address is still worth trying: it has not
   * failed, or it worked until a moment ago.
   */
  #forwardedRoute(replica: ReplicaId, nowMs: number): Entry | undefined {
    const isPromising = ({ failures, wasReached, failingSinceMs }: Entry): boolean =>
      failures === 0 || (wasReached && nowMs - failingSinceMs < this.#timing.greetingTimeoutMs);
    if (!this.#forwarding || this.#entries.some((entry) => entry.replica === replica && isPromising(entry)))
      return undefined;
    const gateways = this.#entries.filter((entry) => entry.wasReached && entry.replica !== replica);
    const working = gateways.filter(({ failures }) => failures === 0);
    const routes = (working.length > 0 ? working : gateways).map((via) => {
      const route = via.routes.get(replica) ?? newEntry(replicaUrl(via.endpoint, replica), replica, false, via);
      via.routes.set(replica, route);
      return route;
    });
    return healthiest(routes);
  }

  #withRoutes(): readonly Entry[] {
    return this.#entries.flatMap((entry) => [entry, ...entry.routes.values()]);
  }

  add(endpoint: string, replica: ReplicaId | null, isGiven: boolean): void {
    const known = this.#entries.find((entry) => entry.endpoint === endpoint);
    if (known !== undefined) {
      known.replica ??= replica;
      return;
    }
    if (this.#entries.length >= endpointsMax) {
      const obsolete = this.#entries.findLastIndex((entry) => this.#isObsolete(entry));
      if (obsolete < 0) return;
      this.#entries.splice(obsolete, 1);
    }
    this.#entries.push(newEntry(endpoint, replica, isGiven, null));
  }

  /**
   * Whether no member advertises the endpoint any more. One that the application has given stays while it works,
   * because it may be an alias.
   */
  #isObsolete({ endpoint, isGiven, failures }: Entry): boolean {
    return (!isGiven || failures > 0) && !this.#members.some((member) => member.endpoint === endpoint);
  }

  /**
   * The entry of an endpoint or forwarded route. Undefined if it was evicted from the list while it was being dialled.
   */
  #find(endpoint: string): Entry | undefined {
    return this.#withRoutes().find((candidate) => candidate.endpoint === endpoint);
  }
}
