import {
  type Functions,
  type MutationContext,
  mutation,
  type QueryTransaction,
  query,
  reject,
  z,
} from '@kimberlite/functions';
import type { SimSandbox } from '../environment/sandbox.ts';
import {
  isProjectRead,
  type ProjectQuery,
  type ProjectRead,
  type ProjectStep,
  type ProjectWrite,
} from './project-steps.ts';

/**
 * What a read has found: a row, null or a page. For a write to many rows it is their number, and for other writes null.
 */
export type Seen = unknown;

/** The result of a mutation, which is in the log. */
export interface Edit {
  readonly steps: readonly ProjectStep[];
  readonly seen: readonly Seen[];
}

/**
 * Returns a page in the form that the checker compares. `more` is omitted for a full page of a filtered query, which
 * may have a cursor although no further row matches.
 */
export function pageOf({ where, limit }: ProjectQuery, rows: readonly object[], more: boolean): Seen {
  return where !== undefined && rows.length === limit ? { rows } : { rows, more };
}

export function read(tx: QueryTransaction, step: ProjectRead): Seen {
  if (step.type === 'get') return tx.table(step.table).get(step.key);
  const { table, ...asked } = step.query;
  const first = tx.table(table).query(asked as object);
  const isLast = step.type === 'query' || first.cursor === undefined;
  const { rows, cursor } = isLast ? first : tx.table(table).query({ ...asked, cursor: first.cursor } as object);
  return pageOf(step.query, rows, cursor !== undefined);
}

function write({ tx }: MutationContext, step: ProjectWrite): number | void {
  const table = tx.table(step.table);
  switch (step.type) {
    case 'Upsert':
      return void table.upsert(step.row, step.ttlMs === undefined ? {} : { ttlMs: step.ttlMs });
    case 'Insert':
      return void table.insert(step.row, step.ttlMs === undefined ? {} : { ttlMs: step.ttlMs });
    case 'InsertMany':
      return table.insertMany(step.rows).count;
    case 'Update':
      return void table.update(step.key, step.set);
    case 'Delete':
      return void table.delete(step.key);
    case 'UpdateWhere':
      return table.updateWhere(step.where, step.set).count;
    case 'DeleteWhere':
      return table.deleteWhere(step.where).count;
  }
}

/**
 * Runs one step, and swallows its error if the handler has an even number of steps. This tests that an error from `tx`
 * ends a handler's run even if the handler catches it.
 */
function carelessly(steps: readonly ProjectStep[], run: () => Seen): Seen {
  try {
    return run();
  } catch (error) {
    if (steps.length % 2 === 1) throw error;
    return 'caught';
  }
}

/** The mutation `edit` and the query `view`, which run the steps that they are given on the related tables. */
export const projectFunctions = (sandbox: SimSandbox): Functions => ({
  edit: mutation(z.custom<readonly ProjectStep[]>(), (context, steps): Edit => {
    const run = (step: ProjectStep): Seen => {
      sandbox.mayTerminate();
      return carelessly(steps, () => (isProjectRead(step) ? read(context.tx, step) : (write(context, step) ?? null)));
    };
    return { steps, seen: steps.map(run) };
  }),
  view: query(z.custom<readonly ProjectRead[]>(), ({ tx }, steps) => {
    const seen: Seen[] = [];
    for (const step of steps) {
      seen.push(carelessly(steps, () => read(tx, step)));
      if (step.type === 'get' && step.isRequired === true && seen.at(-1) === null) return reject('NotFound');
    }
    return seen;
  }),
});
