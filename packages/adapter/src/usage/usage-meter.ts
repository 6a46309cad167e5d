import type { ClientId, PrefetchStep } from '@kimberlite/base';
import {
  isCrowdedOut,
  type KernelError,
  type KeyRead,
  type QueryTrace,
  type Tracer,
  tracing,
} from '@kimberlite/kernel';
import { queryOfGet } from '@kimberlite/wire/internal';
import { type Usage, Work, type WorkCaller } from './work.ts';

/**
 * Only one in this many reads by key is timed, and its time is scaled up to cover the others. The number is prime, so
 * that callers who alternate regularly are all sampled.
 */
const getsPerSample = 31;
/**
 * The cap on one timed read by key. A longer time must include a pause of the process, which would be multiplied when
 * the sample is scaled up.
 */
const sampleMsMax = 0.25;
/**
 * The most prefetches whose cost is remembered until their write is applied: as many searches as a primary runs at
 * once.
 */
const searchesMax = 16;

export interface UsagePorts {
  /** The monotonic clock that the functions' sandbox uses too. */
  readonly nowMs: () => number;
  /** The number and time of the node's cache misses so far. */
  readonly segments: () => { readonly reads: number; readonly readUs: number };
  /** Every replica applies writes and timers, but only a serving primary counts them as calls. */
  readonly isPrimary: () => boolean;
  readonly callerOf: (client: ClientId) => WorkCaller | undefined;
  /** The counters to add to. Like `slow`, it may be called inside the sandbox, and with an id that no tenant has. */
  readonly usageOf: (tenantId: number) => Usage;
  readonly slow: (work: Work) => void;
}

/**
 * Charges a node's time and cache misses to the work that is current, and so to one tenant at most. It affects no
 * result.
 */
export class UsageMeter implements Tracer {
  /** Work that ends after this much time is reported as slow. */
  slowMs = Number.POSITIVE_INFINITY;
  current: Work | null = null;
  private readonly ports: UsagePorts;
  private sinceMs = 0;
  private sinceReads = 0;
  /** The request that is being applied, and the calls and errors of its current work. */
  private client: ClientId | null = null;
  private commands: Work['commands'] = undefined;
  private calls = 0;
  private errors = 0;
  private isShared = false;
  private readonly searches = new Map<number, Work>();
  private readonly get = { untilSample: 1, startedMs: 0, reads: 0, readUs: 0 };

  constructor(ports: UsagePorts) {
    this.ports = ports;
  }

  /** Makes `work` current. Returns the work that it interrupts, which the caller must enter again afterwards. */
  enter(work: Work | null, nowMs = this.ports.nowMs()): Work | null {
    const { current } = this;
    const { reads } = this.ports.segments();
    if (current !== null) {
      const usage = this.ports.usageOf(current.tenantId);
      const tookMs = Math.max(0, nowMs - this.sinceMs);
      current.tookMs += tookMs;
      current.misses += reads - this.sinceReads;
      usage[current.kind] += tookMs;
      usage.misses += reads - this.sinceReads;
    }
    this.sinceMs = nowMs;
    this.sinceReads = reads;
    this.current = work;
    tracing.tracer = work === null ? null : this;
    return current;
  }

  /** Runs one slice of `work`. */
  during<T>(work: Work, slice: () => T): T {
    const outer = this.enter(work);
    try {
      return slice();
    } finally {
      this.enter(outer);
    }
  }

  count(tenantId: number, calls: number, errors: number): void {
    const usage = this.ports.usageOf(tenantId);
    usage.calls += calls;
    usage.errors += errors;
  }

  /** Counts a call that has ended, after its last slice. */
  end(work: Work, error: string | undefined): void {
    this.count(work.tenantId, 1, error === undefined ? 0 : 1);
    this.reportIfSlow(work, error);
  }

  reportIfSlow(work: Work, error: string | undefined): void {
    if (work.tookMs < this.slowMs) return;
    work.error = error;
    this.ports.slow(work);
  }

  beginGet(): void {
    const { get } = this;
    const { reads, readUs } = this.ports.segments();
    get.reads = reads;
    get.readUs = readUs;
    if (get.untilSample === 1) get.startedMs = this.ports.nowMs();
  }

  /**
   * Counts a finished read by key. Such reads are too quick to time each one, so their processor time is sampled. Their
   * wait for the disk is counted exactly.
   */
  endGet(read: KeyRead, caller: WorkCaller | undefined): void {
    const { get, ports } = this;
    const { reads, readUs } = ports.segments();
    const waitedMs = (readUs - get.readUs) / 1000;
    const usage = ports.usageOf(read.tenantId);
    usage.calls += 1;
    usage.misses += reads - get.reads;
    usage.query += waitedMs;
    if (--get.untilSample === 0) {
      get.untilSample = getsPerSample;
      usage.query += getsPerSample * Math.min(sampleMsMax, Math.max(0, ports.nowMs() - get.startedMs - waitedMs));
    }
    if (waitedMs < this.slowMs) return;
    const work = new Work('query', read.tenantId, caller);
    work.tookMs = waitedMs;
    work.misses = reads - get.reads;
    work.addQuery({ query: queryOfGet(read), route: undefined, examined: 1, work: 0 });
    ports.slow(work);
  }

  /**
   * Wraps the steps of a write's prefetch so that they are timed. Their cost is added to that of the tenant's next
   * write.
   */
  prefetching<S>(tenantId: number, steps: readonly PrefetchStep<S>[]): readonly PrefetchStep<S>[] {
    if (tenantId === 0) return steps;
    const work = new Work('write', tenantId);
    if (this.searches.size >= searchesMax) this.searches.clear();
    this.searches.set(tenantId, work);
    const timed = ({ kind, run }: PrefetchStep<S>): PrefetchStep<S> => ({
      kind,
      run: (state) => this.during(work, () => run(state)).map(timed),
    });
    return steps.map(timed);
  }

  /** @deprecated Use `prefetching`. */
  *searching(tenantId: number, steps: Iterator<undefined, void>): Generator<undefined, void, undefined> {
    const work = new Work('write', tenantId);
    while (this.during(work, () => steps.next()).done !== true) yield;
    if (this.searches.size >= searchesMax) this.searches.clear();
    this.searches.set(tenantId, work);
  }

  /** Starts to apply a request. `endRequest` must follow, also after an exception. */
  beginRequest(client: ClientId, commands: Work['commands']): void {
    this.client = client;
    this.isShared = false;
    this.commands = commands;
  }

  /**
   * Charges the work that follows to this tenant. It reads the clock only if the previous command had another tenant.
   */
  beforeCommand(tenantId: number): void {
    if (this.current?.tenantId === tenantId) return;
    const searched = this.searches.size === 0 ? undefined : this.searches.get(tenantId);
    if (searched !== undefined) this.searches.delete(tenantId);
    const work = searched ?? new Work('write', tenantId);
    work.commands = this.commands;
    this.continueRequest(work);
  }

  /**
   * Counts a command as a call, unless it was rejected only because earlier commands had used up a limit of the request
   * or op. The client resends such a command, and it counts then.
   */
  afterCommand(error: KernelError | undefined): void {
    if (error !== undefined) {
      if (isCrowdedOut(error) || this.current === null) return;
      this.errors += 1;
      this.current.error = error.code;
    }
    this.calls += 1;
  }

  /**
   * Ends a request's commands. If they were for several tenants, the remaining work, such as encoding the reply, is
   * charged to no tenant.
   */
  afterCommands(): void {
    if (this.isShared) this.beforeCommand(0);
  }

  endRequest(): void {
    this.continueRequest(null);
    this.client = null;
    this.commands = undefined;
  }

  queryStarted(trace: QueryTrace): void {
    this.current?.addQuery(trace);
  }

  turnStarted(tenantId: number): void {
    if (this.client !== null) this.continueRequest(new Work('timer', tenantId));
  }

  timerRan(error: KernelError | undefined): void {
    if (this.client !== null && error?.code !== 'Conflict') this.afterCommand(error);
  }

  private continueRequest(next: Work | null): void {
    const { calls, errors, client, ports } = this;
    const ended = this.enter(next);
    this.isShared = ended !== null;
    this.calls = 0;
    this.errors = 0;
    if (ended === null || !ports.isPrimary()) return;
    this.count(ended.tenantId, calls, errors);
    if (ended.tookMs < this.slowMs) return;
    ended.caller = client === null ? undefined : ports.callerOf(client);
    ports.slow(ended);
  }
}
