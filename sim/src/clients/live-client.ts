import { type RandomState, randomChance, randomInt } from '@kimberlite/base';
import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import type { KernelError, QueryAnswer } from '@kimberlite/kernel';
import { encodeQuery, encodeQueryCall } from '@kimberlite/wire';
import { pageOf, type Seen } from '../workloads/project-functions.ts';
import type { ProjectQuery, ProjectRead } from '../workloads/project-steps.ts';
import type { SettledCall } from './sdk-client.ts';
import { WatchDriver, type WatchDriverOptions, type WatchResult } from './watch-driver.ts';

export type LiveResult = { readonly seen: readonly Seen[] } | { readonly error: KernelError };

/** The queries that a client may follow in one workload. */
export interface LiveSource {
  readonly tenantId: number;
  /** The query function that runs `reads`. */
  readonly name: string;
  readonly draws: (random: RandomState) => {
    readonly query: () => ProjectQuery;
    readonly reads: () => readonly ProjectRead[];
  };
}

export type LiveEvent = { readonly tenantId: number } & (
  | ClientEvent
  /** Every node has loaded this version of the module. */
  | { readonly type: 'deployed'; readonly version: number }
);

/** What a client has done with its live queries, or has received for them. */
export type ClientEvent =
  /**
   * A live query was started. With `isSingle`, it is followed as SDK 0.3.0 does: on its own, and not in the rounds that
   * update all of a client's queries to one position.
   */
  | {
      readonly type: 'added';
      readonly watch: number;
      readonly steps: readonly ProjectRead[];
      readonly after: number;
      readonly isSingle: boolean;
      /** Whether a query function runs the steps. */
      readonly isCall: boolean;
    }
  | { readonly type: 'removed' | 'unsupported'; readonly watch: number }
  | { readonly type: 'round'; readonly position: number; readonly results: ReadonlyMap<number, LiveResult> }
  | { readonly type: 'single'; readonly position: number; readonly watch: number; readonly result: LiveResult }
  /** The SDK would now resolve the client's write at `position`. */
  | { readonly type: 'released'; readonly position: number; readonly isLate: boolean; readonly waitedMs: number }
  | { readonly type: 'failed'; readonly message: string };

export interface LiveClientOptions extends WatchDriverOptions {
  readonly source: LiveSource;
  /** The position of the latest acknowledged write to the source's tables, or null before the first. */
  readonly acknowledged: () => number | null;
  readonly isRunning: () => boolean;
  readonly report: (event: ClientEvent) => void;
}

/** How long a write may wait for the client's live queries. It is short, so that faults outlast it. */
export const holdMsMax = 2_000;
/**
 * How many live queries each client follows. The first stays for the whole run, and the last is followed on its own, as
 * SDK 0.3.0 does.
 */
const queriesPerClient = 6;
/** A client replaces one of its live queries within this time. */
const replaceUsMax = 400_000;

interface Followed {
  readonly watch: number;
  /** The table query that is followed, or null if a query function is followed instead. */
  readonly query: ProjectQuery | null;
  isUnsupported: boolean;
}

function resultOf(query: ProjectQuery | null, { rows, cursor }: Pick<QueryAnswer, 'rows' | 'cursor'>): LiveResult {
  if (query !== null) return { seen: [pageOf(query, rows, cursor !== undefined)] };
  const { json, error } = rows[0] ?? {};
  return typeof error === 'string' ? { error: JSON.parse(error) } : { seen: decodeValue(String(json)) as Seen[] };
}

/** The live queries of one SDK client: changing queries and query functions of one source. */
export class LiveClient {
  readonly index: number;
  readonly driver: WatchDriver;
  private readonly options: LiveClientOptions;
  private readonly random: RandomState;
  private readonly draw: ReturnType<LiveSource['draws']>;
  private readonly slots: (Followed | undefined)[] = [];
  private readonly held = new Map<number, { readonly position: number; readonly sinceUs: number }>();
  private lastId = 0;
  /** The highest position of a write that waited for the live queries, and that they reached before the timeout. */
  private included = 0;

  constructor(options: LiveClientOptions) {
    this.options = options;
    this.index = options.index;
    this.random = options.scheduler.random(`live client ${options.index}`);
    this.draw = options.source.draws(this.random);
    this.driver = new WatchDriver(options, this.random, (result) => this.onResult(result));
  }

  start(): void {
    const { scheduler, isRunning } = this.options;
    if (!isRunning()) return;
    const replaced = randomInt(this.random, 1, queriesPerClient - 1);
    for (let slot = 0; slot < queriesPerClient; slot++)
      if (slot === replaced || this.slots[slot] === undefined) this.follow(slot);
    scheduler.after(randomInt(this.random, 1, replaceUsMax), () => this.start());
  }

  /**
   * Called when a call of this client's command session ends. A write to the followed tenant then waits for the live
   * queries to include it, as in the SDK.
   */
  settled({ kind, call, position }: SettledCall): void {
    if (kind !== 'read' && 'tenantId' in call && call.tenantId === this.options.source.tenantId) this.hold(position);
  }

  /**
   * Whether a write at `position` or later has waited for the live queries, and they included it before the timeout. If
   * not, and no write is waiting, it starts such a wait, so that a later call can return true. It also returns true
   * while an older node cannot serve one of the queries.
   */
  confirms(position: number): boolean {
    if (this.included >= position || this.slots.some((followed) => followed?.isUnsupported)) return true;
    if (this.held.size === 0) this.hold(position);
    return false;
  }

  private hold(position: number): void {
    const { tenantId } = this.options.source;
    const call = ++this.lastId;
    this.held.set(call, { position, sinceUs: this.options.scheduler.nowUs });
    this.driver.input({ type: 'hold', call, tenantId, written: { tenantId, position }, waitMs: holdMsMax });
  }

  private follow(slot: number): void {
    const { driver, draw } = this;
    const { acknowledged, report, source } = this.options;
    const { tenantId, name } = source;
    const after = acknowledged();
    if (after === null) return;
    const isSingle = slot === queriesPerClient - 1;
    const query = isSingle || randomChance(this.random, 0.6) ? null : draw.query();
    const steps = query === null ? draw.reads() : [{ type: 'query', query } as const];
    const body =
      query === null
        ? encodeQueryCall({ tenantId, name, input: encodeValue(steps) })
        : encodeQuery({ tenantId, ...query });
    const [old, watch] = [this.slots[slot], ++this.lastId];
    this.slots[slot] = { watch, query, isUnsupported: false };
    report({ type: 'added', watch, steps, after, isSingle, isCall: query === null });
    driver.input(isSingle ? { type: 'watch', watch, tenantId, body, after } : { type: 'live', watch, tenantId, body });
    if (!isSingle) driver.input({ type: 'live-start', watch, after });
    if (old === undefined) return;
    report({ type: 'removed', watch: old.watch });
    driver.input({ type: 'unwatch', watch: old.watch });
  }

  private find(watch: number): Followed | undefined {
    return this.slots.find((followed) => followed?.watch === watch);
  }

  private onResult(output: WatchResult): void {
    const { scheduler, report } = this.options;
    switch (output.type) {
      case 'live-round': {
        const results = output.results.map(({ watch, result }): [number, LiveResult] => [
          watch,
          result.ok ? resultOf(this.find(watch)?.query ?? null, result.value) : { error: result.error },
        ]);
        return report({ type: 'round', position: output.position, results: new Map(results) });
      }
      case 'changes': {
        const { watch, changes } = output;
        for (const { position, after } of changes)
          report({ type: 'single', position, watch, result: resultOf(null, { rows: [after ?? {}] }) });
        return void scheduler.after(0, () => this.driver.input({ type: 'taken', watch }));
      }
      case 'released':
        return this.onReleased(output.call, output.isLate);
      case 'live-unsupported':
        return this.onUnsupported(output.watch);
      case 'watch-failed':
        return this.onFailed(output.watch, output.failure.message);
    }
  }

  private onReleased(call: number, isLate: boolean): void {
    const { scheduler, report } = this.options;
    const [first] = this.held;
    if (first?.[0] !== call) return report({ type: 'failed', message: `write ${call} is released out of order` });
    const { position, sinceUs } = first[1];
    this.held.delete(call);
    if (!isLate) this.included = Math.max(this.included, position);
    report({ type: 'released', position, isLate, waitedMs: Math.round((scheduler.nowUs - sinceUs) / 1000) });
  }

  private onUnsupported(watch: number): void {
    const followed = this.find(watch);
    if (followed !== undefined) followed.isUnsupported = true;
    this.options.report({ type: 'unsupported', watch });
  }

  /**
   * Handles the end of a live query, which is a failure unless an older node could not serve the query. The session
   * ends such a query on reaching a newer node, so that the SDK starts it again.
   */
  private onFailed(watch: number, message: string): void {
    const { scheduler, report } = this.options;
    const slot = this.slots.findIndex((followed) => followed?.watch === watch);
    if (this.slots[slot]?.isUnsupported !== true)
      return report({ type: 'failed', message: `live query ${watch} ends: ${message}` });
    this.slots[slot] = undefined;
    report({ type: 'removed', watch });
    scheduler.after(0, () => this.follow(slot));
  }
}
