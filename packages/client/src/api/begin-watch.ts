import { isNatural } from '@kimberlite/base';
import type { ChangeFilter, Query } from '@kimberlite/language';
import { encodeChangeFilter, validateChangeFilter } from '@kimberlite/wire/client';
import type { QueryResult } from '../calls/call-types.ts';
import type { TableNow } from '../calls/row-mapping.ts';
import { invalidOption } from '../driver/call-options.ts';
import type { Driver } from '../driver/driver.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import { resync } from '../session/watch-session.ts';
import type { WatchStart } from '../watch/watch.ts';

export type Ask = (query: Query, isBarrier?: boolean) => Promise<QueryResult>;

/**
 * Finds a watch's start position with a query, which also reports a missing tenant or table at once. The query is
 * ordered among the client's calls, so the watch sees exactly the later writes. Those wait for its answer: a query that
 * was resent after one of them would make the watch skip that write.
 */
export async function beginWatch(
  driver: Driver,
  ask: Ask,
  filter: () => ChangeFilter,
  from: number | undefined,
): Promise<WatchStart> {
  const valid = validateChangeFilter(filter());
  if (!valid.ok) throw new KimberliteError(rejection(valid.error));
  if (from !== undefined && !isNatural(from))
    throw new KimberliteError(invalidOption('from: must be a position (a non-negative integer)'));
  const { tenantId, table, where, topic, inbox, types } = valid.value;
  // A subscription needs only a position. Looking up the empty name in `$tables` gives one, and every token of the
  // tenant may do that.
  const first = (topic ?? inbox) === undefined ? { limit: 1 } : { where: { table: '' } };
  const [{ position }] = await Promise.all([
    ask({ tenantId, table: table ?? '$tables', ...first }, from === undefined).catch((error) => {
      throw (topic ?? inbox) === undefined ? error : explainDenial(error);
    }),
    table === null ? null : refuseProjection(ask, tenantId, table),
  ]);
  if (table !== null && where !== undefined)
    await checkWhere(ask, { tenantId, table, where, limit: 1, ...(types && { types }) });
  if (from !== undefined && from > position) {
    throw new KimberliteError(resync(`position ${from} is ahead of the cluster, which is at ${position}`, position));
  }
  return { driver: driver.watches(), body: encodeChangeFilter(valid.value), after: from ?? position, tenantId };
}

/** Rewords the refusal of a subscription's first query, whose table the caller never named. */
function explainDenial(error: unknown): unknown {
  if (!(error instanceof KimberliteError) || !error.message.includes('has the call role')) return error;
  const message =
    'a token with the call role cannot read a topic or an inbox directly; declare a channel or an inbox in the module, and subscribe with api.NAME.subscribe()';
  return new KimberliteError({ code: error.code, retryable: false, outcome: error.outcome, message });
}

/** Reads a table's current columns, which old changes may lack. */
export async function tableNow(ask: Ask, { tenantId, table }: ChangeFilter, hasReplaced: boolean): Promise<TableNow> {
  const select = hasReplaced ? ['columns', 'replaced'] : ['columns'];
  const { rows, position } = await ask({ tenantId, table: '$tables', where: { table }, select });
  const columns = (rows[0]?.['columns'] ?? []) as readonly { readonly name: string; readonly type: string }[];
  return {
    position,
    columns: new Map(columns.map(({ name, type }) => [name, type])),
    replaced: (rows[0]?.['replaced'] ?? {}) as object,
  };
}

/**
 * Throws if the name is that of a projection. A projection has no changes of its own, so a watch on it would stay
 * silent.
 */
async function refuseProjection(ask: Ask, tenantId: number, projection: string): Promise<void> {
  const { rows } = await ask({ tenantId, table: '$projections', where: { projection }, limit: 1 });
  const [found] = rows;
  if (found === undefined) return;
  const rule = `"${projection}" is a projection and cannot be watched; watch its table, "${String(found['table'])}"`;
  throw new KimberliteError(invalidOption(`table: ${rule}`));
}

/**
 * Validates and plans a query cheaply. An `or` with the empty condition makes the first row match, so the node need not
 * search.
 */
async function explain(ask: Ask, query: Query): Promise<QueryResult> {
  try {
    return await ask({ ...query, where: { or: [{}, query.where ?? {}] }, explain: true });
  } catch (error) {
    if (!(error instanceof KimberliteError) || error.retryable) throw error;
    // Try the plain query, since the added `or` may have exceeded a limit or the protocol version in force.
    return ask({ ...query, explain: true });
  }
}

/** Reports a condition on a missing column or on related rows, which would never match. */
async function checkWhere(ask: Ask, query: Query): Promise<void> {
  try {
    const { plan } = await explain(ask, query);
    if (plan?.related === undefined) return;
    const rule = "a watch tests only its table's own columns; to follow relations, use a live query";
    throw new KimberliteError(invalidOption(`where: ${rule}`));
  } catch (error) {
    // A query that is only too expensive still has a valid condition.
    if (!(error instanceof KimberliteError) || error.code !== 'QueryTooExpensive') throw error;
  }
}
