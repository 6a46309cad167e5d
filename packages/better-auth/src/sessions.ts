// Deletes sessions in three cases: in bulk, for a ban in a tenant whose storage is full, and after they expire.
import type { Filter } from './conditions.ts';
import type { Row } from './store.ts';
import { type Call, type Perform, transact } from './transaction.ts';

const model = 'session';

/** Sessions that one mutation deletes, unless they are very large. */
const pageRowsMax = 250;
/**
 * `deleteSessions` leaves this many sessions for the caller's transaction to delete. That many rows fit a mutation's
 * limits even at the largest row size.
 */
const lastRowsMax = 20;

/**
 * Deletes the matching sessions, and returns their number. All but the last few go in mutations of their own, also if
 * `perform` belongs to a transaction that later fails: ending a session too early is safe.
 */
export async function deleteSessions(alone: Perform, perform: Perform, filter: Filter): Promise<number> {
  const query = (limit: number): object => ({ ...filter, select: ['id'], limit });
  let count = 0;
  for (let pageRows = pageRowsMax; ;) {
    const { rows } = await alone({ type: 'find', model, query: query(pageRows + lastRowsMax) });
    if (rows.length <= lastRowsMax) break;
    const ids = rows.slice(lastRowsMax).map(({ id }) => id);
    const page = { ...query(ids.length), where: { and: [{ id: { in: ids } }, filter.where] } };
    try {
      count += (await alone({ type: 'delete', model, query: page })).rows.length;
      // Stop after a partial page. Looking again could go on for as long as an intruder keeps signing in.
      if (ids.length < pageRows) break;
    } catch (error) {
      // Retry with a smaller page, because the sessions and the rows that refer to them may exceed a mutation's limits.
      // Any other error recurs, and is thrown once the page has one row.
      if (ids.length === 1) throw error;
      pageRows = Math.ceil(ids.length / 4);
    }
  }
  return count + (await perform({ type: 'end', model, query: query(pageRowsMax) })).rows.length;
}

/**
 * Bans a user in a tenant that is full. A ban enlarges the user's row, so this first frees space by deleting sessions
 * that better-auth would delete next anyway.
 */
export const banWhenFull = (call: Call, filter: Filter, set: Row, userColumn: string): Promise<Row | null> =>
  transact(call, async (perform) => {
    const target = { model: 'user', query: { ...filter, limit: 1 } };
    const [user] = (await perform({ type: 'find', ...target })).rows;
    if (user === undefined) return null;
    await perform({
      type: 'delete',
      model,
      query: { where: { [userColumn]: user['id'] }, select: ['id'], limit: lastRowsMax },
    });
    return (await perform({ type: 'update', set, ...target })).rows[0] ?? null;
  });

/**
 * Returns a function that examines the next page of sessions, and deletes the expired ones. Each new session calls it,
 * so sessions are examined far faster than they are added, without an index or a timer. The database's row expiry is
 * not used, because an earlier release or the application could extend a session without extending the row's expiry.
 */
export function sweeper(alone: Perform): (expiryColumn: string) => Promise<void> {
  let lastId: unknown;
  let isRunning = false;
  async function sweep(column: string): Promise<void> {
    const where = lastId === undefined ? {} : { id: { gt: lastId } };
    const query = { where, select: ['id', column], orderBy: ['id'], limit: pageRowsMax };
    const { rows } = await alone({ type: 'find', model, query });
    lastId = rows[pageRowsMax - 1]?.['id'];
    const now = new Date();
    const ids = rows.filter((row) => (row[column] as Date) < now).map(({ id }) => id);
    const expired = { where: { id: { in: ids }, [column]: { lt: now } }, select: ['id'] };
    if (ids.length > 0) await alone({ type: 'expire', model, query: expired });
  }
  return async (column) => {
    if (isRunning) return;
    isRunning = true;
    await sweep(column).catch((error: Error) => console.warn(`cannot remove expired sessions: ${error.message}`));
    isRunning = false;
  };
}
