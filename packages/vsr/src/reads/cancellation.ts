import type { ClientId } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import { type ReadState, removeDeferred, type WaitingIndex } from './state.ts';

/**
 * Updates and returns the index of waiting queries. Only cancellations call this, so other queries pay nothing for it.
 * The index is rebuilt once more queries have arrived since its creation than now wait, which drops the ended queries
 * at a constant cost per arrival.
 */
function indexWaiting<S>(reading: ReadState<S>): WaitingIndex['keys'] {
  const { queries, positionQueries, querySequence: end, waitingIndex: old } = reading;
  const isUsable = old !== null && end - old.start <= queries.size + positionQueries.size;
  const index: WaitingIndex = isUsable ? old : { start: end, end, keys: new Map() };
  const added = isUsable
    ? Array.from({ length: end - old.end }, (_, i) => old.end + i)
    : [...queries.keys(), ...positionQueries.keys()];
  for (const key of added) {
    const { query } = queries.get(key) ?? positionQueries.get(key) ?? {};
    if (query === undefined) continue;
    const own = index.keys.get(query.client) ?? new Map<number, number[]>();
    index.keys.set(query.client, own);
    if (!own.get(query.query)?.push(key)) own.set(query.query, [key]);
  }
  index.end = end;
  reading.waitingIndex = index;
  return index.keys;
}

/** Drops a client's unanswered queries without a reply: those with the given numbers, or all. */
export function cancelQueries<S>(r: Replica<S>, client: ClientId, numbers: readonly number[] | undefined): void {
  const { answering, queries, positionQueries } = r.reading;
  const listed = numbers && new Set(numbers);
  const cancelledOf = <T>(own: ReadonlyMap<number, T> | undefined): T[] =>
    [...(listed ?? own?.keys() ?? [])].flatMap((number) => own?.get(number) ?? []);
  for (const running of cancelledOf(answering.running.of(client))) {
    running.run.cancelled?.();
    answering.running.remove(running);
  }
  for (const due of cancelledOf(answering.waiting.get(client))) removeDeferred(answering, due);
  answering.paused = answering.paused.filter(
    ({ query }) => query.client !== client || listed?.has(query.query) === false,
  );
  const own = indexWaiting(r.reading).get(client);
  for (const number of listed ?? own?.keys() ?? []) {
    for (const key of own?.get(number) ?? []) if (!queries.delete(key)) positionQueries.delete(key);
    own?.delete(number);
  }
}
