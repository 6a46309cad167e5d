import type { ClusterId } from '@kimberlite/base';
import { encodeQueryCall } from '@kimberlite/wire/client';
import { Call, linearizable } from './call-records.ts';
import { type Dialect, tableDialect } from './dialect.ts';
import { abortedText, type CallFailure, closedFailure, failure } from './failure.ts';
import { definitionsVersion } from './feature-versions.ts';
import { tickMs } from './limits.ts';
import { PendingCalls } from './pending-calls.ts';
import { ReturnedSizes } from './returned-sizes.ts';
import { SessionGroup } from './session-group.ts';
import type { CallId, CallResult, SessionInput, SessionOptions, SessionOutput, SessionView } from './session-types.ts';
import { acceptedForms, Session } from './session.ts';
import type { Locate, Reroute } from './watch-types.ts';

export type RouterInput = SessionInput | Locate;
export type RouterOutput = SessionOutput | Reroute;

/**
 * How many times a call may be set aside and retried after `TenantMoved`. The limit ends the loop if a cluster claims
 * to serve the tenant, but keeps refusing the call.
 */
const parkingsMax = 8;
/** The pause between two probes of a cluster, as a share of the search's duration so far, and its limit. */
const pauseShare = 0.125;
const pauseMsMax = 1_000;

/** The search for the cluster that serves a tenant. */
interface Search {
  readonly startedMs: number;
  /** When to probe each cluster that may have the tenant; infinity while a probe is out. */
  readonly dueMs: Map<Session, number>;
  /**
   * The tenant's ordered calls that were in flight when the search began. Absent until its other calls have been
   * parked.
   */
  sent?: Call[];
  /** The probe that ended the search. */
  end?: readonly [Session, CallResult];
}

const overtaken: CallFailure = {
  code: 'TenantMoved',
  message: 'The tenant was moving, and a later call may have taken effect first.',
  retryable: true,
  outcome: 'not-applied',
};

const hasTls = (endpoint: string): boolean => endpoint.startsWith('wss:');

/**
 * Whether this result rules out retrying an earlier write, which would then take effect out of order. It does if the
 * call is a write or a linearizable read that ran, or may have.
 */
const fixesOrder = (call: Call, result: CallResult): boolean =>
  result.type === 'failure'
    ? result.failure.outcome === 'unknown' || result.failure.position !== undefined
    : call.level.type === 'linearizable';

/** Takes a queued call or a read out of its session, without a result. */
function recall({ state }: Session, call: Call): void {
  if (call.at !== null && 'query' in call.at) state.sender.cancel(call.at);
  state.calls.remove(call);
}

/**
 * Sends each tenant's calls to the cluster that serves it, with one session per cluster. Call ids must be positive and
 * rising.
 *
 * A `TenantMoved` only starts a search, during which that tenant's calls are parked. Endpoints come from the answers to
 * the search's probes. Those are linearizable and run no handler, so neither a lagging replica nor an application can
 * misdirect the client.
 */
export class Router {
  /** The session with the cluster whose endpoints the application gave. */
  readonly home: Session;
  /** The session for each tenant that the router has followed. */
  readonly routes: Map<number, Session> = new Map();
  readonly #sessions = new SessionGroup<SessionInput, SessionOutput, Session>();
  readonly #open: (cluster?: Pick<SessionOptions, 'cluster' | 'endpoints'>) => Session;
  readonly #follows: boolean;
  readonly #searches = new Map<number, Search>();
  readonly #parked = new PendingCalls((output) => this.#outputs.push(output));
  /** Each tenant's latest call that has ended while earlier ones were pending. */
  readonly #ahead = new Map<number, CallId>();
  #outputs: RouterOutput[] = [];
  #nowMs = 0;

  constructor(options: SessionOptions, follows: boolean, dialect: Dialect, sizes?: ReturnedSizes) {
    this.#follows = follows;
    this.#open = (cluster) =>
      this.#sessions.add((firstConnection) => {
        // Use `Object.assign`, because with a spread each session's options would get another hidden class in V8.
        const session = new Session(Object.assign({}, options, cluster, { firstConnection }), dialect, sizes);
        session.state.calls.intercept = (call, result, isOldest) => this.#intercept(session, call, result, isOldest);
        return session;
      });
    this.home = this.#open();
  }

  /** The session with the cluster that last served the tenant. */
  sessionOf(tenantId = 0): Session {
    return this.routes.get(tenantId) ?? this.home;
  }

  isMoving(tenantId = 0): boolean {
    return this.#searches.has(tenantId);
  }

  /** Calls that wait or are in flight, at any cluster. */
  get pending(): number {
    return this.#sessions.all.reduce((sum, { state }) => sum + state.calls.size, this.#parked.size);
  }

  tickInMs(): number | null {
    return this.#searches.size > 0 ? tickMs : this.#sessions.tickInMs();
  }

  step(input: RouterInput, nowMs: number): readonly RouterOutput[] {
    this.#nowMs = nowMs;
    if (input.type === 'command' || input.type === 'query') {
      if (!this.isMoving(input.tenantId)) return this.sessionOf(input.tenantId).step(input, nowMs);
      this.#parked.take(input, nowMs + (input.timeoutMs ?? this.home.state.timing.callTimeoutMs));
    } else if (input.type === 'locate') {
      if (!this.isMoving(input.tenantId)) {
        this.#search(input.tenantId);
        this.#advance(nowMs);
      }
    } else {
      const outputs = this.#sessions.step(input, nowMs);
      if (input.type === 'tick' && this.pending === 0) this.#ahead.clear();
      if (this.#searches.size === 0) return outputs;
      this.#outputs = [...outputs];
      this.#stepParked(input, nowMs);
    }
    return this.#outputs.splice(0);
  }

  #stepParked(input: SessionInput, nowMs: number): void {
    const parked = this.#parked;
    if (input.type === 'decide') parked.decide(input.call, input.query);
    else if (input.type === 'abort') {
      const call = parked.find(input.call);
      if (call) parked.fail(call, failure('Aborted', 'not-applied', abortedText));
    } else if (input.type === 'close') {
      this.#searches.clear();
      for (const call of parked.values()) parked.fail(call, closedFailure());
    } else this.#advance(nowMs);
  }

  #search(tenantId: number): void {
    this.#searches.set(tenantId, { startedMs: this.#nowMs, dueMs: new Map([[this.sessionOf(tenantId), 0]]) });
  }

  /**
   * Sees each call's result first, and returns true to withhold it from the caller. It runs in the middle of a
   * session's step, so it only records what the router must do afterwards.
   */
  #intercept(session: Session, call: Call, result: CallResult, isOldest: boolean): boolean {
    const { id, tenantId } = call;
    if (id < 0) {
      this.#onProbe(this.#searches.get(-id) as Search, session, result);
      return true;
    }
    if (result.type === 'failure' && result.failure.code === 'TenantMoved') {
      if (tenantId === 0 || call.parkings++ >= parkingsMax) return false;
      if (!this.isMoving(tenantId)) this.#search(tenantId);
      this.#parked.add(call.copy());
      return true;
    }
    if ((!isOldest || this.#searches.size > 0) && fixesOrder(call, result) && !this.#isOvertaken(call))
      this.#ahead.set(tenantId, id);
    return false;
  }

  #isOvertaken({ id, tenantId }: Call): boolean {
    return id < (this.#ahead.get(tenantId) ?? 0);
  }

  /**
   * Handles a cluster's answer to whether it serves the tenant. One that points elsewhere is asked again later, because
   * two may point at each other, and the move may yet be aborted.
   */
  #onProbe(search: Search, session: Session, result: CallResult): void {
    const { dueMs, startedMs } = search;
    const { code, retryable, details } = result.type === 'failure' ? result.failure : {};
    const next = code === 'TenantMoved' && this.#follows && this.#sessionAt(details as never, session);
    if (next && !dueMs.has(next)) dueMs.set(next, 0);
    if (next || retryable || details?.['temporary'])
      dueMs.set(session, this.#nowMs + Math.min(tickMs + (this.#nowMs - startedMs) * pauseShare, pauseMsMax));
    else search.end ??= [session, result];
  }

  /**
   * The session for the cluster that a tenant has moved to. Undefined if that cluster could only be reached by giving
   * up TLS.
   */
  #sessionAt({ cluster, endpoints }: { cluster: ClusterId; endpoints: string[] }, from: Session): Session | undefined {
    const safe = from.look().endpoints.some(hasTls) ? endpoints.filter(hasTls) : endpoints;
    const known = this.#sessions.all.find(({ state }) => state.links.cluster === cluster);
    // Add the endpoints to an existing session, because the operator may have corrected them. The home session keeps
    // the endpoints that the application gave.
    if (known !== this.home) for (const endpoint of safe) known?.state.policy.add(endpoint, null, true);
    return known ?? (safe.length > 0 ? this.#open({ cluster, endpoints: safe }) : undefined);
  }

  #advance(nowMs: number): void {
    const ended = new Map<number, CallResult>();
    this.#expire(nowMs);
    this.#begin();
    for (const [tenantId, { dueMs, sent = [], end }] of this.#searches) {
      for (const [session, atMs] of dueMs) {
        const { calls } = session.state;
        const probe = calls.find(-tenantId);
        if (end && probe) recall(session, probe);
        if (end || atMs > nowMs) continue;
        dueMs.set(session, Infinity);
        const packed = encodeQueryCall({ tenantId, name: null, input: '' });
        calls.add(new Call({ type: 'query', call: -tenantId, packed, level: linearizable }, Infinity));
      }
      while (sent.at(-1)?.settled) sent.pop();
      if (!end || sent.length > 0) continue;
      ended.set(tenantId, end[1]);
      this.#finish(tenantId, ...end);
    }
    if (ended.size > 0) this.#resume(ended);
    this.#outputs = this.#outputs.concat(this.#sessions.step({ type: 'flush' }, nowMs));
  }

  #expire(nowMs: number): void {
    for (const call of this.#parked.late(nowMs, true)) {
      const troubles = this.#sessions.all.flatMap((session) => session.look().troubles);
      const why = ['The call timed out: the tenant is moving', ...troubles].join('; ');
      this.#parked.fail(call, failure('Timeout', 'not-applied', `${why}.`));
    }
  }

  /**
   * For each tenant whose search has just begun, sets aside the calls that can simply be sent again elsewhere. Writes
   * and linearizable reads that were already sent must wait for their results. One pass covers all these tenants.
   */
  #begin(): void {
    const begun = new Map<number, Call[]>();
    for (const [tenantId, search] of this.#searches) {
      if (search.sent) continue;
      begun.set(tenantId, (search.sent = []));
      this.#outputs.unshift({ type: 'reroute', tenantId });
    }
    if (begun.size === 0) return;
    for (const session of this.#sessions.all) {
      for (const call of session.state.calls.values()) {
        const sent = begun.get(call.tenantId);
        if (call.at !== null && call.level.type === 'linearizable') sent?.push(call);
        else if (sent) {
          recall(session, call);
          this.#parked.add(call.copy());
        }
      }
    }
  }

  #finish(tenantId: number, session: Session, result: CallResult): void {
    this.#searches.delete(tenantId);
    this.#outputs.unshift({ type: 'reroute', tenantId, result });
    const serving = result.type === 'answer' ? session : this.sessionOf(tenantId);
    for (const each of this.#sessions.all) each.isSpare = each !== serving;
    if (result.type !== 'answer' || session === this.sessionOf(tenantId)) return;
    this.routes.set(tenantId, session);
    // Tell the home session that the protocol version is at least `definitionsVersion`, as on any cluster that can move
    // tenants. All calls are encoded for that session's version, and with its tenant gone, it may send too few calls to
    // ever ask for the version itself.
    this.home.state.version.learn(definitionsVersion);
    const { endpoints } = session.look();
    const message = `tenant ${tenantId} has moved to ${endpoints}`;
    const notice = { code: 'TenantMoved', message, position: result.answer.position, tenantId, endpoints };
    this.#outputs.push({ type: 'notice', notice });
  }

  /** Sends the parked calls of the ended searches in the order issued. */
  #resume(ended: ReadonlyMap<number, CallResult>): void {
    const parked = this.#parked;
    for (const call of parked.values().toSorted((a, b) => a.id - b.id)) {
      const result = ended.get(call.tenantId);
      if (result === undefined) continue;
      if (result.type === 'failure') parked.settle(call, result);
      else if (call.type === 'command' && this.#isOvertaken(call)) parked.fail(call, overtaken);
      else {
        parked.remove(call);
        this.sessionOf(call.tenantId).state.calls.add(call.copy());
      }
    }
    // Peeking makes the queue drop the calls that have left it.
    parked.queue.peek();
  }
}

/** A router with the methods of a `ClientSession`, for the simulator. */
export function createRouter(options: SessionOptions, follows = true) {
  const router = new Router(options, follows, tableDialect, new ReturnedSizes());
  const { home } = router;
  return Object.assign(router, acceptedForms(home), {
    look: (): SessionView => ({ ...home.look(), pending: router.pending }),
  });
}
