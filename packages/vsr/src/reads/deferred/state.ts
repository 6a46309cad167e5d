import { nextInTurns } from '@kimberlite/base';
import { senderKey } from '../../core/shares.ts';
import type { ClientQuery } from '../../protocol/client-messages.ts';
import type { Answering, DueAnswer } from '../state.ts';

// The queue of answers that wait for a later step. Callers take turns, and so do the clients of each caller. A caller
// therefore gains nothing by giving each query a client of its own.

/** A query's tenant is unknown before it starts, so its token decides. Tokens for all tenants count as tenant 0. */
export const tenantOf = ({ caller }: ClientQuery): number =>
  typeof caller?.tenantId === 'number' ? caller.tenantId : 0;

const turnKey = (query: ClientQuery): string => `${tenantOf(query)}/${senderKey(query)}`;

/** Whether the query's client or caller has deferred answers, which it must not pass. */
export const hasBacklog = <S>({ count, waiting, turns }: Answering<S>, query: ClientQuery): boolean =>
  count > 0 && (waiting.has(query.client) || turns.has(turnKey(query)));

export const isDeferred = <S>({ waiting }: Answering<S>, { client, query }: ClientQuery): boolean =>
  waiting.get(client)?.has(query) === true;

export function addDeferred<S>(answering: Answering<S>, due: DueAnswer<S>): void {
  const { waiting, turns } = answering;
  const { client, query } = due.query;
  const key = turnKey(due.query);
  const clients = turns.get(key) ?? new Map();
  turns.set(key, clients.set(client, (clients.get(client) ?? new Set()).add(due)));
  waiting.set(client, (waiting.get(client) ?? new Map()).set(query, due));
  answering.count += 1;
}

/** Also ends the turn of its client and its caller. */
export function removeDeferred<S>(answering: Answering<S>, due: DueAnswer<S>): void {
  const { waiting, turns } = answering;
  const { client, query } = due.query;
  const key = turnKey(due.query);
  const clients = turns.get(key);
  const own = clients?.get(client);
  if (clients === undefined || own?.delete(due) !== true) return;
  // Reinserting moves an entry to the end of its map.
  if (clients.delete(client) && own.size > 0) clients.set(client, own);
  if (turns.delete(key) && clients.size > 0) turns.set(key, clients);
  const numbered = waiting.get(client);
  if (numbered?.delete(query) === true && numbered.size === 0) waiting.delete(client);
  answering.count -= 1;
}

/** The next deferred answers: by their callers' ranks, lowest first, and within a rank in turns. */
export function nextDeferred<S>(
  { turns }: Answering<S>,
  rankOf: (query: ClientQuery) => number,
  countMax: number,
): DueAnswer<S>[] {
  const ranks = new Map<number, DueAnswer<S>[][]>();
  for (const clients of turns.values()) {
    const own = nextInTurns(clients.values(), countMax);
    const rank = rankOf((own[0] as DueAnswer<S>).query);
    const callers = ranks.get(rank);
    if (callers === undefined) ranks.set(rank, [own]);
    else callers.push(own);
  }
  const next: DueAnswer<S>[] = [];
  for (const [, callers] of [...ranks].sort(([a], [b]) => a - b))
    next.push(...nextInTurns(callers, countMax - next.length));
  return next;
}
