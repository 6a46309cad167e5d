import { type ClientEvent, holdMsMax, type LiveResult } from '../clients/live-client.ts';
import { isPassing } from '../workloads/function-calls.ts';
import type { ProjectRead } from '../workloads/project-steps.ts';
import type { Awaited, Checker, Fail } from './checker.ts';
import { shownText } from './relations.ts';

export interface Asked {
  readonly client: number;
  readonly steps: readonly ProjectRead[];
  readonly isCall: boolean;
}

/** What one tenant's live queries must show. States are compared by identity. */
export interface LiveModel<State> {
  readonly tenantId: number;
  /** The end of the log, and the state that every query must reach. */
  readonly position: number;
  readonly latest: State | undefined;
  /** Undefined if no replica has executed the position. */
  at(position: number): State | undefined;
  /** What the reads find, or the code of their error. Where several results are right, it prefers the `shown` one. */
  predict(state: State, asked: Asked, shown: unknown): unknown;
}

type EventOf<Type> = Extract<ClientEvent, { readonly type: Type }>;

interface Followed extends Asked {
  readonly isSingle: boolean;
  /** Its next result must not be older than this position. */
  floor: number;
  isUnsupported: boolean;
  result: LiveResult | null;
  /** The model state against which the query's current result was last verified. */
  rightFor: unknown;
}

/** What one client shows. */
class Shown<State> {
  private readonly client: number;
  private readonly name: string;
  private readonly model: LiveModel<State>;
  private readonly fail: Fail;
  private readonly queries = new Map<number, Followed>();
  /**
   * `position` is that of the last round of live results. `late` is that of the last write that resolved before the
   * live queries included it.
   */
  private position = 0;
  private late = 0;

  constructor(client: number, model: LiveModel<State>, fail: Fail) {
    this.client = client;
    this.name = `client ${client}`;
    this.model = model;
    this.fail = fail;
  }

  onEvent(event: ClientEvent): void {
    switch (event.type) {
      case 'added': {
        const { watch, steps, isCall, isSingle, after: floor } = event;
        return void this.queries.set(watch, {
          client: this.client,
          steps,
          isCall,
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
      const problem = query.isUnsupported ? null : this.mismatch(query, this.model.position, this.model.latest);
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
    const problem = this.mismatch(query, position, this.model.at(position));
    if (problem !== null)
      this.fail('live-queries', `${result === undefined ? 'left unchanged' : 'newly sent'}, ${problem}`);
  }

  private mismatch(query: Followed, position: number, state: State | undefined): string | null {
    const { steps, result } = query;
    if (state === query.rightFor) return null;
    const shown = result && ('error' in result ? result.error.code : result.seen);
    const is = shownText(shown);
    const should =
      state === undefined
        ? 'no result, because the log ends earlier'
        : shownText(this.model.predict(state, query, shown));
    if (is !== should)
      return `the live query ${JSON.stringify(steps)} of ${this.name} shows ${is} at position ${position}; expected ${should}`;
    query.rightFor = state ?? null;
    return null;
  }

  private onReleased({ position, isLate, waitedMs }: EventOf<'released'>): void {
    const inRounds = [...this.queries.values()].filter(({ isSingle }) => !isSingle);
    if (position <= this.position || inRounds.some(({ isUnsupported }) => isUnsupported)) return;
    // A write may resolve ahead of the live queries if it waited `holdMsMax`, or if an earlier write did and the
    // queries have not caught up since.
    const mayBeLate = isLate && (waitedMs >= holdMsMax || this.late > this.position);
    if (isLate) this.late = Math.max(this.late, position);
    if (mayBeLate || inRounds.every(({ result }) => result === null)) return;
    const what = `the write of ${this.name} at position ${position} resolves after ${waitedMs} ms`;
    this.fail('live-queries', `${what}, while its live queries are at position ${this.position}`);
  }
}

/**
 * Compares one tenant's live queries with a model.
 *
 * - After each round, every live query of the client shows the model's result at the round's position, whether or not
 *   the round has a result for it. So a change that a query fails to follow is found at the next round.
 * - Positions never decrease, and the first is not before the writes that were acknowledged when the query started.
 * - A client's write resolves only when its live queries include it, or when it has waited for the stated time.
 * - In the end every live query is current, also one that has shown an error.
 */
export function liveQueries<State>(model: LiveModel<State>, fail: Fail): Checker {
  const clients = new Map<number, Shown<State>>();
  /**
   * Caches the result of `awaited`, which is called after every event, because comparing all queries with the model is
   * costly.
   */
  let known: { readonly position: number; readonly awaited: readonly Awaited[] } | null = null;
  const outdated = (): Awaited[] =>
    [...clients].flatMap(([client, shown]) => {
      const problem = shown.outdated();
      return problem === null ? [] : { client, problem };
    });
  return {
    name: 'live-queries',
    liveEvent: (client, event) => {
      if (event.tenantId !== model.tenantId) return;
      known = null;
      if (event.type === 'deployed') return;
      const shown = clients.get(client) ?? new Shown(client, model, fail);
      clients.set(client, shown);
      shown.onEvent(event);
    },
    awaited: () => {
      if (known?.position !== model.position) known = { position: model.position, awaited: outdated() };
      return known.awaited;
    },
  };
}
