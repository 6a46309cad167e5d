import { ok } from '@kimberlite/base';
import { type Answered, type KernelState, PresentQuery, type Query, StateReader } from '@kimberlite/kernel';

/** Thrown through a handler to abandon its run at a costly query. */
export const leaving = new Error('the query continues outside the handler, which then runs again');

/**
 * The work units that are charged for planning a query, and for building each row of its answer. The kernel's own count
 * includes neither.
 */
const queryWork = 128;
const rowWork = 8;

/** Marks each value that JSON would refuse or confuse with text. */
function tagged(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${value.join()}`;
  return typeof value === 'string' || typeof value === 'bigint' ? `${typeof value} ${value}` : value;
}

const keyOf = (query: Query, at: number | undefined): string => JSON.stringify([query, at], tagged);

function copyOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOf);
  if (value instanceof Uint8Array) return value.slice();
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = copyOf(copy[name]);
  return copy;
}

/** An estimate of the heap that a value takes. */
function bytesOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return 24 + value.length;
  if (typeof value !== 'object' || value === null) return 8;
  return Object.values(value).reduce<number>((bytes, member) => bytes + bytesOf(member), 32);
}

/** The queries of one call, finished or not, which its later runs continue from. */
export class KnownQueries {
  /** The heap that the finished ones take. */
  bytes = 0;
  private readonly byKey = new Map<string, PresentQuery>();
  private uncounted: PresentQuery[] = [];

  /** The same query from an earlier run, or else a new one. */
  find(state: KernelState, query: Query, at: number | undefined): PresentQuery {
    return this.byKey.get(keyOf(query, at)) ?? this.add(new PresentQuery(state, query, true, at));
  }

  add(run: PresentQuery): PresentQuery {
    this.byKey.set(keyOf(run.source.query, run.at), run);
    this.uncounted.push(run);
    return run;
  }

  /**
   * Adds the finished queries to `bytes`. Drops the unfinished ones other than `kept`, because the sandbox may have
   * terminated one halfway.
   */
  tidy(kept: PresentQuery | null): void {
    for (const run of this.uncounted) {
      if (run.answered !== undefined) this.bytes += bytesOf(run.answered);
      else if (run !== kept) this.byKey.delete(keyOf(run.source.query, run.at));
    }
    this.uncounted = kept === null || kept.answered !== undefined ? [] : [kept];
  }
}

/**
 * Reads a state for one run of a query function. Once its queries have taken a few milliseconds, it abandons the run by
 * throwing, so that the current query can continue in slices.
 */
export class PausingReader extends StateReader {
  /** The query at which the run was abandoned. */
  paused: PresentQuery | null = null;
  /** The queries that were read, if they are kept for later runs. */
  readonly asked: Set<PresentQuery> | null;
  /** While it is set, the rows of that earlier position are read. */
  at: number | undefined = undefined;
  private readonly known: KnownQueries | null;
  private readonly isWatched: boolean;
  private workLeft: number;

  constructor(state: KernelState, tenantId: number, known: KnownQueries | null, workMax: number, isWatched = true) {
    super(state, tenantId);
    this.known = known;
    this.asked = known && new Set();
    this.isWatched = isWatched;
    this.workLeft = workMax;
  }

  override query(query: Query): Answered {
    const run =
      this.known?.find(this.state, query, this.at) ?? new PresentQuery(this.state, query, this.isWatched, this.at);
    this.sources.push(run.source);
    this.asked?.add(run);
    const answered = run.answered ?? this.finish(run);
    // Copy an answer that is kept for later runs, because the handler may change the rows that it gets.
    return this.known === null || !answered.ok ? answered : ok(copyOf(answered.value) as typeof answered.value);
  }

  private finish(run: PresentQuery): Answered {
    while (this.workLeft > 0) {
      this.workLeft -= queryWork + run.advance();
      const { answered } = run;
      if (answered === undefined) continue;
      if (answered.ok) this.workLeft -= rowWork * answered.value.rows.length;
      return answered;
    }
    this.paused = run;
    throw leaving;
  }
}
