import type { ColumnType } from '@kimberlite/language';
import { isRecord } from '@kimberlite/language/values';
import type { WhereInput } from '../calls/typed-rows.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import type { ColumnDefinition, TableDefinition } from './define-table.ts';

/**
 * A column's value in a backfill: a constant, or a function of the row, which may be async. Values have the types of a
 * typed table. Annotate the parameter to type the columns that it reads. The function can run more than once for a row,
 * but only one of its results is stored.
 */
export type BackfillValue =
  ((row: Readonly<Record<string, unknown>>) => unknown) | string | number | bigint | boolean | object | null;

/**
 * A change that `Tenant.migrate` makes once. It has a `name`, a `table` and exactly one action. It names columns as
 * they are called at that point of the list.
 */
export interface MigrationStep {
  /** Identifies the step in the cluster's record, so it must never change. Up to 128 characters. */
  readonly name: string;
  /** A table of the schema, or its name. */
  readonly table: string | TableDefinition;
  /** Maps current column names to new ones. */
  readonly rename?: Readonly<Record<string, string>>;
  /** Maps columns to the values that replace their nulls. A column that does not exist yet is added first. */
  readonly backfill?: Readonly<Record<string, BackfillValue>>;
  /** Limits `backfill` to the rows that match, under SQL's null rules. */
  readonly where?: WhereInput;
  /**
   * Makes `backfill` replace every value, not only nulls.
   * @default false
   */
  readonly overwrite?: boolean;
  /**
   * The columns to make required. Without such a step, that follows a column's last backfill if its definition asks for
   * it.
   */
  readonly require?: readonly string[];
  /**
   * Maps columns to their new types. Backfills that come earlier in the list of steps see the old values, and later
   * ones see the converted values.
   */
  readonly convert?: Readonly<Record<string, ColumnType>>;
  /** The columns to remove, with their data. */
  readonly drop?: readonly string[];
  /**
   * Columns that only later steps use, and that the definition no longer has. Each must be nullable or have a default.
   */
  readonly add?: Readonly<Record<string, ColumnDefinition>>;
  /** The indexes to remove. One that the definition has is created again. */
  readonly dropIndexes?: readonly string[];
  /** The references to remove. */
  readonly dropReferences?: readonly string[];
  /** The checks to remove. */
  readonly dropChecks?: readonly string[];
  /**
   * Rewrites the table without the values of dropped columns, which otherwise take space until their row is written.
   */
  readonly purge?: true;
}

/** A step that has passed `checkSteps`. */
export interface Step extends MigrationStep {
  readonly table: string;
}

const nameLengthMax = 128;
const mapActions = ['rename', 'backfill', 'convert', 'add'] as const;
const listActions = ['require', 'drop', 'dropIndexes', 'dropReferences', 'dropChecks'] as const;
const actions = [...mapActions, ...listActions, 'purge'] as const;
const members: readonly string[] = ['name', 'table', 'where', 'overwrite', ...actions];

const isNames = (value: unknown): boolean =>
  Array.isArray(value) &&
  value.length > 0 &&
  value.every((name) => typeof name === 'string') &&
  new Set(value).size === value.length;

function actionProblem(step: MigrationStep): string | null {
  const [action, second] = actions.filter((each) => step[each] !== undefined);
  if (action === undefined || second !== undefined) return `must have exactly one of ${actions.join(', ')}`;
  const given: unknown = step[action];
  if (action === 'purge') {
    if (given !== true) return 'purge must be true';
  } else if (listActions.some((each) => each === action)) {
    if (!isNames(given)) return `${action} must be a list of different names`;
  } else if (!isRecord(given) || Object.keys(given).length === 0 || Object.values(given).includes(undefined)) {
    return `${action} must be an object that has a value for each of its columns`;
  }
  // Refuse a step that swaps names. After a crash, the schema would not show whether the swap had happened.
  if (step.rename !== undefined && !isNames(Object.entries(step.rename).flat())) {
    return 'rename must map each name to a new one, and use no name twice; split it into several steps';
  }
  if (action !== 'backfill' && ('where' in step || 'overwrite' in step)) return 'where and overwrite need backfill';
  if ('where' in step && !isRecord(step.where)) return 'where must be an object of conditions';
  return typeof (step.overwrite ?? false) === 'boolean' ? null : 'overwrite must be true or false';
}

/** Checks the outline of each step. Planning compares it with its table. */
export function checkSteps(steps: readonly MigrationStep[], tables: readonly string[]): readonly Step[] {
  const invalid = (problem: string): KimberliteError => new KimberliteError(invalidOption(`migrate: ${problem}`));
  if (!Array.isArray(steps)) throw invalid('steps must be a list');
  const seen = new Set<string>();
  return Array.from(steps as readonly MigrationStep[], (step, i) => {
    const name: unknown = step?.name;
    if (typeof name !== 'string' || name === '' || name.length > nameLengthMax) {
      throw invalid(`steps[${i}] must have a name of 1 to ${nameLengthMax} characters`);
    }
    if (seen.has(name)) throw invalid(`step "${name}" is listed twice; rename the newer one`);
    seen.add(name);
    const unknown = Object.keys(step).find((member) => !members.includes(member));
    if (unknown !== undefined) throw invalid(`step "${name}": ${unknown} is not one of ${members.join(', ')}`);
    const table = typeof step.table === 'string' ? step.table : step.table?.name;
    if (!tables.includes(table)) throw invalid(`step "${name}": the schema has no table "${table}"`);
    const problem = actionProblem(step);
    if (problem !== null) throw invalid(`step "${name}": ${problem}`);
    return { ...step, table };
  });
}

/** The columns whose nulls a step fills. */
export const filledBy = ({ backfill = {}, overwrite }: Step): string[] => (overwrite ? [] : Object.keys(backfill));

/** The name of a column after these steps, or undefined if one drops it. */
export function nameAfter(steps: readonly Step[], column: string): string | undefined {
  let name = column;
  for (const { rename = {}, drop } of steps) {
    if (drop?.includes(name)) return undefined;
    if (Object.hasOwn(rename, name)) name = rename[name] as string;
  }
  return name;
}

/** The name of a column before these steps, or undefined if it cannot exist yet. */
export function nameBefore(steps: readonly Step[], column: string): string | undefined {
  let name = column;
  for (const { rename = {}, drop, add = {} } of [...steps].reverse()) {
    if (drop?.includes(name) || Object.hasOwn(rename, name) || Object.hasOwn(add, name)) return undefined;
    name = Object.keys(rename).find((from) => rename[from] === name) ?? name;
  }
  return name;
}
