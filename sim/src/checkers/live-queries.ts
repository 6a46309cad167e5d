import { holdMsMax, type LiveEvent, type LiveResult } from '../clients/live-client.ts';
import { isPassing } from '../workloads/function-calls.ts';
import type { ProjectRead } from '../workloads/project-steps.ts';
import type { Awaited, Checker, Fail } from './checker.ts';
import { predictView, type Tables } from './project-reads.ts';
import { type Relations, shownText } from './relations.ts';

type Model = Pick<Relations, 'tablesAt' | 'position'>;
type EventOf<Type> = Extract<LiveEvent, { readonly type: Type }>;

interface Followed {
  readonly steps: readonly ProjectRead[];
  readonly isSingle: boolean;
  /** Its next result must not be older than this position. */
  floor: number;
  isUnsupported: boolean;
  result: LiveResult | null;
  /** The tables for which that result is known to be right. */
  rightFor: Tables | null;
}

/** What one client shows. */
class Shown {
  private readonly name: string;
  private readonly model: Model;
  private readonly fail: Fail;
  private readonly queries = new Map<number, Followed>();
  /** The position of the last round, and that of the last write that did not wait for its round. */
  private position = 0;
  private late = 0;

  constructor(client: number, model: Model, fail: Fail) {
    this.name = `client ${client}`;
    this.model = model;
    this.fail = fail;
  }

  onEvent(event: LiveEvent): void {
    switch (event.type) {
      case 'added': {
        const { watch, steps, isSingle, after: floor } = event;
        return void this.queries.set(watch, {
          steps,
          isSingle,
          floor,
          isUnsupported: false,
          result: null,
          rightFor: null,
        });
      }
      case 'removed':
        return void this.queries.delete(event.watch);
      case 'unsupported':
        return void Object.assign(this.queries.get(event.watch) ?? {}, { isUnsupported: true });
      case 'round':
        this.position = event.position;
        for (const [watch, query] of this.queries)
          if (!query.isSingle) this.advance(query, event.position, event.results.get(watch));
        return;
      case 'single': {
        const query = this.queries.get(event.watch);
        return query && this.advance(query, event.position, event.result);
      }
      case 'released':
        return this.onReleased(event);
      case 'failed':
        return this.fail('live-queries', `${this.name}: ${event.message}`);
    }
  }

  /** Describes a live query that does not show the result at the end of the log. */
  outdated(): string | null {
    for (const query of this.queries.values()) {
      const problem = query.isUnsupported ? null : this.mismatch(query, this.model.position);
      if (problem !== null) return problem;
    }
    return null;
  }

  private advance(query: Followed, position: number, result: LiveResult | undefined): void {
    if (result !== undefined) Object.assign(query, { result, rightFor: null });
    if (query.result === null) return;
    if (position < query.floor)
      return this.fail(
        'live-queries',
        `a live query of ${this.name} goes back from position ${query.floor} to ${position}`,
      );
    query.floor = position;
    if ('error' in query.result && isPassing(query.result.error)) return;
    const problem = this.mismatch(query, position);
    if (problem !== null)
      this.fail('live-queries', `${result === undefined ? 'left unchanged' : 'newly sent'}, ${problem}`);
  }

  private mismatch(query: Followed, position: number): string | null {
    const { steps, result } = query;
    const tables = this.model.tablesAt(position);
    if (tables === query.rightFor) return null;
    const is = shownText(result && ('error' in result ? result.error.code : result.seen));
    const should =
      tables === undefined ? 'no result, because the log ends earlier' : shownText(predictView(tables, steps));
    if (is !== should)
      return `the live query ${JSON.stringify(steps)} of ${this.name} shows ${is} at position ${position}; expected ${should}`;
    query.rightFor = tables ?? null;
    return null;
  }

  private onReleased({ position, isLate, waitedMs }: EventOf<'released'>): void {
    const inRounds = [...this.queries.values()].filter(({ isSingle }) => !isSingle);
    if (position <= this.position || inRounds.some(({ isUnsupported }) => isUnsupported)) return;
    // After one write has waited in vain, the next ones do not wait until the live queries have caught up.
    const mayBeLate = isLate && (waitedMs >= holdMsMax || this.late > this.position);
    if (isLate) this.late = Math.max(this.late, position);
    if (mayBeLate || inRounds.every(({ result }) => result === null)) return;
    const what = `the write of ${this.name} at position ${position} resolves after ${waitedMs} ms`;
    this.fail('live-queries', `${what}, while its live queries are at position ${this.position}`);
  }
}

/**
 * Compares live queries with the model of the related tables.
 *
 * - After each round, every live query of the client shows the model's result at the round's position, whether or not the round
 *   has a result for it. So a change that a query fails to follow is found at the next round.
 * - Positions never decrease, and the first is not before the writes that were acknowledged when the query started.
 * - A client's write resolves only when its live queries include it, or when it has waited for the stated time.
 * - In the end every live query is current, also one that has shown an error.
 */
export function liveQueries(model: Model, fail: Fail): Checker {
  const clients = new Map<number, Shown>();
  /** Comparing is costly, and `awaited` is called after every event. */
  let known: { readonly position: number; readonly awaited: readonly Awaited[] } | null = null;
  const outdated = (): Awaited[] =>
    [...clients].flatMap(([client, shown]) => {
      const problem = shown.outdated();
      return problem === null ? [] : { client, problem };
    });
  return {
    name: 'live-queries',
    liveEvent: (client, event) => {
      const shown = clients.get(client) ?? new Shown(client, model, fail);
      clients.set(client, shown);
      known = null;
      shown.onEvent(event);
    },
    awaited: () => {
      if (known?.position !== model.position) known = { position: model.position, awaited: outdated() };
      return known.awaited;
    },
  };
}
