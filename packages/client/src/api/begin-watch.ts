import { isNatural } from '@kimberlite/base';
import type { ChangeFilter, Query } from '@kimberlite/kernel';
import { encodeChangeFilter, validateChangeFilter } from '@kimberlite/wire/client';
import type { QueryResult } from '../calls/call-types.ts';
import { invalidOption } from '../driver/call-options.ts';
import type { Driver } from '../driver/driver.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import { resync } from '../session/watch-session.ts';
import type { WatchStart } from '../watch/watch.ts';

type Ask = (query: Query, isBarrier?: boolean) => Promise<QueryResult>;

/**
 * Where a watch begins. The query takes its place among the client's calls, so that a watch shows what was written after it
 * was asked for, and nothing from before; and what does not exist is told at once. Later writes wait for the answer: if the
 * query had to be asked again behind one of them, the watch would begin behind it too, and never tell of it.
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
  const { tenantId, table, where, topic, inbox } = valid.value;
  // Every token of the tenant may ask for the table with the empty name.
  const first = (topic ?? inbox) === undefined ? { limit: 1 } : { where: { table: '' } };
  const [{ position }] = await Promise.all([
    ask({ tenantId, table: table ?? '$tables', ...first }, from === undefined),
    table === null ? null : refuseProjection(ask, tenantId, table),
  ]);
  if (table !== null && where !== undefined) await checkWhere(ask, { tenantId, table, where, limit: 1 });
  if (from !== undefined && from > position) {
    throw new KimberliteError(resync(`position ${from} is ahead of the cluster, which is at ${position}`, position));
  }
  return { driver: driver.watches(), body: encodeChangeFilter(valid.value), after: from ?? position };
}

/** What a projection shows changes with its table, and no change is told of it. */
async function refuseProjection(ask: Ask, tenantId: number, projection: string): Promise<void> {
  const { rows } = await ask({ tenantId, table: '$projections', where: { projection }, limit: 1 });
  const [found] = rows;
  if (found === undefined) return;
  const rule = `"${projection}" is a projection and cannot be watched; watch its table, "${String(found['table'])}"`;
  throw new KimberliteError(invalidOption(`table: ${rule}`));
}

/** A condition on a column that is not there would never show anything. */
async function checkWhere(ask: Ask, query: Query): Promise<void> {
  try {
    await ask(query);
  } catch (error) {
    // It makes sense, and no row is found soon.
    if (!(error instanceof KimberliteError) || error.code !== 'QueryTooExpensive') throw error;
  }
}
