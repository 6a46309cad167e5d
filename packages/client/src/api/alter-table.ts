import type { AlterTable, Row, Value } from '@kimberlite/language';
import { columnRules } from '@kimberlite/language/values';
import { deadlineOf, isBuilding, untilEnded } from '../calls/await-build.ts';
import type { WriteOptions, WriteResult } from '../calls/call-types.ts';
import type { Executor } from '../calls/executor.ts';
import { describeCheck, describeReference, type TableShape, tableShape } from '../schema/table-shape.ts';
import { validated } from '../schema/wanted-tables.ts';
import { type ErrorCode, KimberliteError } from '../session/failure.ts';

type TableName = Pick<AlterTable, 'tenantId' | 'table'>;

/** `lastFailure` of `$tables`. */
interface Failure {
  readonly position: number;
  readonly code: ErrorCode;
  readonly problem: string;
  readonly key: Row | null;
}

/**
 * Waits until the alteration at this position has ended, and returns the table's row of `$tables`, if it still has one.
 */
export function untilAltered(
  database: Executor,
  { tenantId, table }: TableName,
  position: number,
  options: WriteOptions,
  untilMs = deadlineOf(options),
): Promise<Row | undefined> {
  const work = {
    query: { tenantId, table: '$tables', where: { table } },
    hasEnded: ({ alteringSince }: Row) => Number(alteringSince) !== position,
    unfinished: `the alteration of table "${table}" has started and is still checking rows`,
  };
  return untilEnded(database, work, options, untilMs);
}

/** Whether the table has everything that the command asked for. */
function hasChanges({ columns, references, checks }: TableShape, command: AlterTable): boolean {
  const { change = {}, addReferences = {}, addChecks = {} } = validated<AlterTable>(command, command.table);
  const hasColumns = Object.entries(change).every(([name, { type, nullable, values }]) => {
    const column = columns.get(name);
    if (column === undefined) return false;
    const allowed = values == null || column.values?.every((value) => values.includes(value));
    return allowed && (type ?? column.type) === column.type && (nullable ?? column.nullable) === column.nullable;
  });
  const hasAll = <T>(present: ReadonlyMap<string, T>, added: Record<string, T>, describe: (each: T) => string) =>
    Object.entries(added).every(
      ([name, each]) => present.has(name) && describe(present.get(name) as T) === describe(each),
    );
  return (
    hasColumns &&
    hasAll(references, addReferences, describeReference) &&
    hasAll(checks, addChecks, (where) => describeCheck(columns, where))
  );
}

/**
 * Converts a primary key as `$tables` lists it, with large ints and bytes as text, to the typed values that a rejection
 * carries.
 */
function keyValues({ columns }: TableShape, key: Row): Row {
  const valueOf = (name: string, shown: Value): Value =>
    columnRules[columns.get(name)?.type ?? 'text'].toCell(shown) ?? shown;
  return Object.fromEntries(Object.entries(key).map(([name, shown]) => [name, valueOf(name, shown)]));
}

/** Why the alteration at this position had no effect. A table keeps only its latest failure. */
function failureOf(row: Row, command: AlterTable, position: number): Failure | null {
  const failure = row['lastFailure'] as Failure | null;
  if (failure === null || failure.position < position) return null;
  if (failure.position === position) return failure;
  // A later failure has replaced any record of this alteration, so infer success from the schema. That does not work
  // for a purge, which leaves no trace in the schema.
  if (command.purge !== true && hasChanges(tableShape(row), command)) return null;
  const problem = `table "${command.table}" does not have the change, and a later alteration has replaced the reason`;
  return { position, code: 'StateTransitionFailed', problem, key: null };
}

/**
 * Executes an AlterTable and waits until it has finished. A row that violates the change gives the same error code and
 * key whether the table was checked at once or, being large, in the background.
 */
export async function alterTable(
  database: Executor,
  command: AlterTable,
  options?: WriteOptions,
): Promise<WriteResult> {
  const untilMs = deadlineOf(options);
  const done = await database.exec(command, options);
  if (!isBuilding(done.result)) return done;
  const { position } = done;
  const row = await untilAltered(database, command, position, options ?? {}, untilMs);
  const failure = row && failureOf(row, command, position);
  if (!row || !failure) return { ...done, result: { state: 'ready' } };
  const { tenantId, table } = command;
  const { code, problem, key } = failure;
  throw new KimberliteError({
    code,
    message: `${problem}; the schema is unchanged, so ${key === null ? '' : 'correct or delete the row and '}try again`,
    retryable: false,
    outcome: 'not-applied',
    position,
    details: { tenantId, table, ...(key && { key: keyValues(tableShape(row), key) }) },
  });
}
