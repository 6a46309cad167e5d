// The internal functions through which the adapter reads and writes. They run in the node, and better-auth in the
// process of routes.
import { createHash } from 'node:crypto';
import { type HandlerContext, mutation, query, type QueryContext, reject, z } from '@kimberlite/functions';
import type { Tables } from './tables.ts';

export type Row = Record<string, unknown>;

/**
 * An update or a delete changes the rows that its `query` finds. Two more types delete sessions: `end` takes all that
 * match when it commits, and `expire` revokes nothing, because tokens expire with their session.
 */
export type Operation = { readonly model: string } & (
  | { readonly type: 'find' | 'delete' | 'end' | 'expire'; readonly query: object }
  | { readonly type: 'update'; readonly query: object; readonly set: Row; readonly add?: Record<string, number> }
  | { readonly type: 'insert'; readonly row: Row }
);

export interface Found {
  readonly rows: readonly Row[];
  readonly cursor?: string;
}

/** An operation of a transaction, and the digest of what it has returned before. */
export interface Step {
  readonly operation: Operation;
  readonly digest?: string;
}

export const tokenTtlMs = 3_600_000;
/** A revocation lasts twice as long as a token, to cover a token that was being signed while its session ended. */
const revocationTtlMs = 2 * tokenTtlMs;

export const digestOf = ({ rows }: Found): string => createHash('sha256').update(JSON.stringify(rows)).digest('base64');

/**
 * Returns a model's table definition, cast to a name so that `tx.table` gives an untyped handle: the columns are known
 * only at run time. The handle still gets the definition, and so converts Dates.
 */
const definitionOf = (tables: Tables, model: string): string => tables[model] as unknown as string;

/** Characters of a page as JSON. A mutation may return twice as many. */
const pageLengthMax = 262_144;

/** Shortens a page of large rows, so that it can be returned. Its cursor leads to the rest. */
function find(tx: QueryContext['tx'], tables: Tables, model: string, wanted: object): Found {
  const found: Found = tx.table(definitionOf(tables, model)).query(wanted);
  let length = 0;
  const limit = found.rows.findIndex((row, i) => (length += JSON.stringify(row).length) > pageLengthMax && i > 0);
  return limit < 0 ? found : find(tx, tables, model, { ...wanted, limit });
}

function revoke(tx: HandlerContext['tx'], model: string, ids: readonly string[]): void {
  if (model === 'session') tx.revokeTokens({ session: ids, ttlMs: revocationTtlMs });
  if (model === 'user') for (const subject of ids) tx.revokeTokens({ subject, ttlMs: revocationTtlMs });
}

function perform(tx: HandlerContext['tx'], tables: Tables, operation: Operation): Found {
  const { model } = operation;
  const table = tx.table(definitionOf(tables, model));
  if (operation.type === 'insert') return { rows: [table.insert(operation.row as never, { returning: true }).row] };
  const found = find(tx, tables, model, operation.query);
  const [first] = found.rows;
  if (operation.type === 'find' || first === undefined) return found;
  const ids = found.rows.map(({ id }) => id as string);
  const chosen = { id: { in: ids } };
  if (operation.type !== 'update') {
    while (table.deleteWhere(chosen).more);
    if (operation.type !== 'expire') revoke(tx, model, ids.map(String));
    if (operation.type === 'end' && found.cursor !== undefined)
      return { rows: [...found.rows, ...perform(tx, tables, operation).rows] };
    return found;
  }
  const set = { ...operation.set };
  if (set['id'] === first['id']) delete set['id'];
  // better-auth adds to one row at a time, and counts a null as zero.
  for (const [name, amount] of Object.entries(operation.add ?? {})) set[name] = Number(first[name]) + amount;
  if (Object.keys(set).length > 0 && table.updateWhere(chosen, set as never).more)
    throw new Error(`the ${ids.length} rows of "${model}" are too large for one update; narrow its condition`);
  return ids.length === 1 ? { ...found, rows: [{ ...first, ...set }] } : found;
}

export const storeFunctions = (tables: Tables) => ({
  authRead: query(
    z.custom<{ model: string; query: object }>(),
    ({ tx }, { model, query: wanted }) => find(tx, tables, model, wanted),
    { role: 'internal' },
  ),
  authWrite: mutation(
    z.custom<{ steps: readonly Step[]; commit: boolean }>(),
    ({ tx }, { steps, commit }) => {
      let found: Found = { rows: [] };
      for (const { operation, digest } of steps) {
        found = perform(tx, tables, operation);
        if (digest !== undefined && digest !== digestOf(found)) return reject('Conflict');
      }
      return commit ? found : reject('RolledBack', found);
    },
    { role: 'internal' },
  ),
});
