/** One address of a host name, as `dns.lookup` reports it. */
export interface ResolvedAddress {
  readonly address: string;
  readonly family: number;
}

export type LookupError = Error & { readonly code?: string };
export type Resolved = (error: LookupError | null, addresses: ResolvedAddress[]) => void;

export interface ResolverPorts {
  /** Asks the system for every address of a name. */
  readonly lookup: (host: string, done: Resolved) => void;
  /** Starts a timer and returns a function that cancels it. */
  readonly after: (delayMs: number, fire: () => void) => () => void;
  /** Reports a lookup that has been pending for `slowLookupMs`. */
  readonly slow: (host: string) => void;
}

/** A lookup that is pending this long is reported. */
export const slowLookupMs = 1_000;
/** How long a caller waits for a new lookup before it is given the name's previous addresses, if there are any. */
const freshWaitMs = 100;
/** How long an answer that took longer than `freshWaitMs` is reused without another lookup. */
const reuseMs = 5_000;
/** The most concurrent lookups. Each blocks one of the four threads that also do file I/O, and cannot be cancelled. */
const runningLookupsMax = 2;
/** Names whose last answer is kept: several clusters' worth. */
const answersMax = 256;

interface Lookup {
  readonly waiters: Resolved[];
  /** Pending for longer than `freshWaitMs`. */
  isOverdue: boolean;
}

/**
 * Resolves host names so that slow DNS delays only the first connection to a name. Callers share one lookup per name,
 * which outlives their timeouts, and get the previous answer while it is overdue. With fast DNS every answer is fresh.
 */
export class NameResolver {
  private readonly ports: ResolverPorts;
  private readonly answers = new Map<string, ResolvedAddress[]>();
  private readonly reusable = new Set<string>();
  private readonly pending = new Map<string, Lookup>();
  private readonly queue: (() => void)[] = [];
  private running = 0;

  constructor(ports: ResolverPorts) {
    this.ports = ports;
  }

  /** Whether connections to this name are stalled on an overdue lookup. */
  isStalled(host: string): boolean {
    return this.pending.get(host)?.isOverdue === true && !this.answers.has(host);
  }

  /** Calls `done` once, never before returning. */
  resolve(host: string, done: Resolved): void {
    const previous = this.answers.get(host);
    const lookup = this.pending.get(host);
    if (previous !== undefined && (lookup?.isOverdue ?? this.reusable.has(host))) {
      this.ports.after(0, () => done(null, previous));
    } else if (lookup === undefined) this.start(host, { waiters: [done], isOverdue: false });
    else lookup.waiters.push(done);
  }

  private start(host: string, lookup: Lookup): void {
    const { after, slow } = this.ports;
    this.pending.set(host, lookup);
    const timers = [after(freshWaitMs, () => this.onOverdue(host, lookup)), after(slowLookupMs, () => slow(host))];
    this.queue.push(() => {
      this.running += 1;
      this.ports.lookup(host, (error, addresses) => {
        for (const cancel of timers) cancel();
        this.running -= 1;
        this.queue.shift()?.();
        this.finish(host, lookup, error, addresses);
      });
    });
    if (this.running < runningLookupsMax) this.queue.shift()?.();
  }

  private onOverdue(host: string, lookup: Lookup): void {
    lookup.isOverdue = true;
    const previous = this.answers.get(host);
    if (previous !== undefined) for (const done of lookup.waiters.splice(0)) done(null, previous);
  }

  private finish(host: string, lookup: Lookup, error: LookupError | null, addresses: ResolvedAddress[]): void {
    this.pending.delete(host);
    // Forget the cached addresses if the lookup succeeded or the name no longer exists. Keep them after any other
    // error, because an unavailable DNS server says nothing about the name.
    if (error === null || error.code === 'ENOTFOUND') this.answers.delete(host);
    if (error === null) {
      const [oldest] = this.answers.keys();
      if (oldest !== undefined && this.answers.size >= answersMax) this.answers.delete(oldest);
      this.answers.set(host, addresses);
    }
    if (lookup.isOverdue) {
      this.reusable.add(host);
      this.ports.after(reuseMs, () => this.reusable.delete(host));
    }
    const answer = this.answers.get(host);
    for (const done of lookup.waiters) done(answer === undefined ? error : null, answer ?? []);
  }
}

/** The `lookup` option of a Node.js socket. */
export type SocketLookup = (
  host: string,
  options: { readonly all?: boolean | undefined },
  done: (error: LookupError | null, address: string | ResolvedAddress[], family?: number) => void,
) => void;

export const socketLookup =
  (resolve: NameResolver['resolve']): SocketLookup =>
  (host, { all }, done) =>
    resolve(host, (error, addresses) => {
      const [first] = addresses;
      if (all === true || first === undefined) done(error, addresses);
      else done(error, first.address, first.family);
    });
