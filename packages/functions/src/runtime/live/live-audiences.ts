import type { Checksum } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import { type ChangeReader, detectsNothing } from '@kimberlite/wire';
import type { Definitions } from './live-definitions.ts';

// Equal live calls take each other's results. docs/internals/functions.md#sharing-a-run has the rules.

/**
 * The results that a node keeps for further viewers, with their filters. The oldest go first, and their viewers run
 * again.
 */
const keptBytesMax = 33_554_432;
/** The most results kept for one audience. Several are needed, because its viewers can be at different positions. */
const resultsMax = 4;
/**
 * A viewer waits for another viewer's run for `ms`, plus `factor` times what that run has taken. The wait is bounded
 * because the run may be short of time or memory.
 */
const wait = { ms: 250, factor: 8 } as const;

/**
 * The runs that must agree before a handler's result is shared. It may draw from a generator or a pool that the node
 * cannot watch, and two tosses of a coin often agree. An audience that has ever had different results therefore needs
 * many more.
 */
const agreeingMin = { usual: 2, afterDifference: 64 } as const;

/** A finished run, without anything of its viewer. */
export interface Outcome {
  readonly answer: Uint8Array;
  readonly checksum: Checksum;
  readonly reader: ChangeReader<KernelState>;
  readonly definitions: Definitions;
  /** The runner's `loads`. Null for a call that runs no function. */
  readonly loads: number | null;
  readonly basis: string;
  readonly needsRetry: boolean;
  readonly tookMs: number;
}

/**
 * Who would have got a run's result too: every viewer with the same rights, those with the same caller, or no other
 * viewer.
 */
export type Reach = 'rights' | 'caller' | 'none';

/** A result that holds from `position` through `through`. */
interface Kept {
  readonly audience: Audience;
  readonly outcome: Outcome;
  readonly position: number;
  through: number;
  /** Whether it is known that `through` cannot advance. */
  isOver: boolean;
  /** It is `unconfirmed` until enough runs have `confirmed` it, or one has `differed`. */
  status: 'unconfirmed' | 'confirmed' | 'differed';
  /** The runs that have given this result. */
  readonly agreeing: number;
  /** When the result's run began, as a number from `nextTicket`. */
  readonly ticket: number;
}

/** A run that needs more slices. */
interface Lead {
  readonly viewer: Viewer;
  readonly sinceMs: number;
  untilMs: number;
}

/** The viewers of one call who have the same rights, or also the same caller. */
interface Audience {
  readonly key: string;
  size: number;
  /** Oldest first. */
  results: readonly Kept[];
  /** The unfinished runs that other viewers may wait for, by the position that they read. */
  leads: Map<number, Lead> | null;
  /** The reach of the latest run, which the next is expected to have too. */
  reach: Reach;
  /** Whether two runs on the same rows have ever given different results. */
  hasDiffered: boolean;
}

const noResults: readonly Kept[] = [];

const bytesOf = ({ outcome }: Kept): number => outcome.answer.length + outcome.reader.heapBytes;

/** The audiences of a node. */
export class Audiences {
  private readonly byKey = new Map<string, Audience>();
  /** Oldest first. */
  private readonly kept = new Set<Kept>();
  private keptBytes = 0;
  private tickets = 0;

  /** Tickets put the starts of runs and of viewers in order. */
  nextTicket(): number {
    return ++this.tickets;
  }

  join(key: string): Audience {
    const audience = this.byKey.get(key) ?? {
      key,
      size: 0,
      results: noResults,
      leads: null,
      reach: 'rights',
      hasDiffered: false,
    };
    this.byKey.set(key, audience);
    audience.size += 1;
    return audience;
  }

  leave(audience: Audience): void {
    audience.size -= 1;
    if (audience.size < 2) for (const result of audience.results) this.drop(result);
    if (audience.size === 0) this.byKey.delete(audience.key);
  }

  keep(result: Kept): void {
    const { audience } = result;
    audience.results = [...audience.results, result];
    this.kept.add(result);
    this.keptBytes += bytesOf(result);
    if (audience.results.length > resultsMax) this.drop(audience.results[0] as Kept);
    for (const oldest of this.kept) {
      if (this.keptBytes <= keptBytesMax) break;
      this.drop(oldest);
    }
  }

  drop(result: Kept): void {
    const { audience } = result;
    audience.results = audience.results.filter((other) => other !== result);
    this.kept.delete(result);
    this.keptBytes -= bytesOf(result);
  }
}

/** What a result depends on besides the state and the module. */
export interface ViewerKeys {
  /** The call, and every right that decides whether it may run. */
  readonly rights: string;
  /** All else that a handler can learn of its caller. Null for a query on a table, which runs no handler. */
  readonly caller: string | null;
}

/** One live call's place in its audiences. */
export class Viewer {
  private readonly audiences: Audiences;
  private readonly byRights: Audience;
  private readonly byCaller: Audience | null;
  /**
   * The viewer accepts only the results of runs that are later than this ticket. A handler that reads the clock then
   * never shows it a time before its start or its last result.
   */
  private ticket: number;
  private leading: { readonly leads: Map<number, Lead>; readonly position: number; readonly lead: Lead } | null = null;

  constructor(audiences: Audiences, { rights, caller }: ViewerKeys) {
    this.audiences = audiences;
    this.byRights = audiences.join(rights);
    this.byCaller = caller === null ? null : audiences.join(`${rights} ${caller}`);
    this.ticket = caller === null ? 0 : audiences.nextTicket();
  }

  /** Whether another viewer has the same call and rights. */
  get hasOthers(): boolean {
    return this.byRights.size > 1;
  }

  /** The audience that the next run is expected to serve, or null if it will serve this viewer alone. */
  get audience(): Audience | null {
    const audience = this.byRights.reach === 'caller' ? this.byCaller : this.byRights;
    return audience !== null && audience.size > 1 && audience.reach !== 'none' ? audience : null;
  }

  /** Returns the ticket of a run that starts now. */
  startRun(): number {
    return this.audiences.nextTicket();
  }

  /** Whether another viewer has run on this state, or is doing so. */
  isServed(state: KernelState, loads: number | null): boolean {
    return this.audience?.leads?.has(state.position) === true || this.offered(state, loads) !== undefined;
  }

  /** Another viewer's result for this state, if its reader takes at most `readerBytesMax`. */
  take(state: KernelState, loads: number | null, readerBytesMax: number): Outcome | null {
    const result = this.offered(state, loads);
    if (result === undefined || result.outcome.reader.heapBytes > readerBytesMax) return null;
    this.ticket = result.ticket;
    return result.outcome;
  }

  /** Offers the outcome of this viewer's own run to the others. */
  share(outcome: Outcome, state: KernelState, reach: Reach | null, ticket: number): void {
    this.ticket = ticket;
    if (reach === null) return;
    const audience = reach === 'caller' ? (this.byCaller as Audience) : this.byRights;
    this.byRights.reach = reach;
    audience.reach = reach;
    if (reach === 'none' || audience.size < 2) return;
    const earlier = audience.results.findLast((result) => holds(result, state, outcome.loads));
    if (earlier !== undefined && (earlier.status === 'differed' || earlier.outcome.checksum !== outcome.checksum)) {
      earlier.status = 'differed';
      earlier.isOver = true;
      audience.reach = 'none';
      audience.hasDiffered = true;
      return;
    }
    const { position } = state;
    if (earlier?.position === position) this.audiences.drop(earlier);
    const agreeing = (earlier?.agreeing ?? 0) + 1;
    const needed = audience.hasDiffered ? agreeingMin.afterDifference : agreeingMin.usual;
    const status = agreeing >= needed || this.byCaller === null ? 'confirmed' : 'unconfirmed';
    this.audiences.keep({ audience, outcome, position, through: position, isOver: false, status, agreeing, ticket });
  }

  /** Lets equal calls wait for this viewer's unfinished run at `position`, which has taken `runMs` so far. */
  lead(position: number, runMs: number, nowMs: number): void {
    const { audience } = this;
    if (this.leading === null && audience !== null) {
      const leads = (audience.leads ??= new Map());
      const lead = { viewer: this, sinceMs: nowMs, untilMs: 0 };
      leads.set(position, lead);
      this.leading = { leads, position, lead };
    }
    const lead = this.leading?.lead;
    if (lead !== undefined) lead.untilMs = lead.sinceMs + wait.ms + wait.factor * runMs;
  }

  /**
   * Stops other viewers from waiting for this viewer's run. It finishes the run alone, and neither leads nor waits
   * until then.
   */
  releaseOthers(): void {
    const { leading } = this;
    if (leading?.leads.get(leading.position)?.viewer === this) leading.leads.delete(leading.position);
  }

  stopLeading(): void {
    this.releaseOthers();
    this.leading = null;
  }

  /** Whether another viewer's unfinished run is worth waiting for. */
  awaits(state: KernelState, loads: number | null, nowMs: number): boolean {
    const untilMs = this.audience?.leads?.get(state.position)?.untilMs ?? 0;
    return this.leading === null && nowMs < untilMs && this.offered(state, loads) === undefined;
  }

  leave(): void {
    this.stopLeading();
    this.audiences.leave(this.byRights);
    if (this.byCaller !== null) this.audiences.leave(this.byCaller);
  }

  private offered(state: KernelState, loads: number | null): Kept | undefined {
    const suits = (result: Kept): boolean =>
      result.status === 'confirmed' && result.ticket > this.ticket && holds(result, state, loads);
    return this.byRights.results.findLast(suits) ?? this.byCaller?.results.findLast(suits);
  }
}

/** Whether a run on `state` would read what the result's run has read. */
function holds(result: Kept, state: KernelState, loads: number | null): boolean {
  const { outcome } = result;
  const { position } = state;
  if (position < result.position || (position > result.through && result.isOver)) return false;
  if (outcome.loads !== loads || outcome.definitions.differIn(state)) return false;
  if (position <= result.through) return true;
  if (detectsNothing(outcome.reader, state, result.through)) result.through = position;
  else result.isOver = true;
  return !result.isOver;
}
