import type { CommandInput, QueryInput, Row, Where } from '@kimberlite/language';
import { conditionsMax, transactionPartsMax } from '@kimberlite/language';
import { isRecord, toJson } from '@kimberlite/language/values';
import { operatorRules } from '@kimberlite/language/queries';
import type { QueryResult } from '../calls/call-types.ts';
import type { Executor } from '../calls/executor.ts';
import { internals } from '../calls/internals.ts';
import type { RowMapping } from '../calls/row-mapping.ts';
import { type CallOptions, invalidOption } from '../driver/call-options.ts';
import type { TableDefinition } from '../schema/define-table.ts';
import { logTable } from '../schema/migration-log.ts';
import type { Fill, StepTable } from '../schema/plan-types.ts';
import { schemaMapping } from '../schema/schema-mapping.ts';
import { columnOfName, namesIn } from '../schema/table-shape.ts';
import { KimberliteError } from '../session/failure.ts';
import { sleep } from '../transport/timers.ts';
import { after, type Key, keyFields, keyIn, keyWindows } from './key-windows.ts';

// Writes a step's values in batches. A batch is one transaction, which fails if one of its rows has changed since it
// was read.

/** The tenant that a migration works on, and the options of each of its calls. */
export interface Migrating {
  readonly database: Executor;
  readonly tenantId: number;
  readonly call: CallOptions;
}

/** Records in each batch how far the backfill has come, so that no row is written twice. */
export interface Progress {
  /** The transaction's last command. It fails if another client has recorded progress since. */
  command(passed: Key): CommandInput;
  committed(position: number): void;
}

/** The most rows in a batch, leaving one command to record progress. A batch this small hardly delays other writes. */
const batchRowsMax = transactionPartsMax - 1;
/** After this many consecutive conflicts, a backfill gives up on a row that other clients keep writing. */
const conflictsMax = 500;
/** The longest random pause after a conflict on a single row, in milliseconds. */
const pauseMsMax = 20;

/** Whether a batch has failed because another client has recorded progress in the migration log first. */
export const isOvertaken = (error: unknown): boolean =>
  error instanceof KimberliteError && error.code === 'PreconditionFailed' && error.details['table'] === logTable;

function mappingOf(database: Executor, { name, columns, primaryKey }: StepTable): RowMapping {
  const types = [...columns.values()].map((column) => [column.name, column.nullable ? `${column.type}?` : column.type]);
  const definition: TableDefinition = { name, columns: Object.fromEntries(types), primaryKey, indexes: {} };
  return schemaMapping(definition, { ints: internals.get(database)?.ints ?? 'auto' });
}

/** An upper bound on the number of conditions that validation will count in this `where`. */
function weightOf(where: unknown): number {
  if (!isRecord(where) && !Array.isArray(where)) return 0;
  return Object.entries(where).reduce(
    (sum, [name, each]) => sum + (operatorRules(name)?.weight ?? 1) + weightOf(each),
    0,
  );
}

/** Writes the values that one migration step backfills into one table. */
export class Backfill {
  private readonly migrating: Migrating;
  private readonly table: StepTable;
  private readonly fill: Fill;
  private readonly mapping: RowMapping;
  /** The step's own condition. `selection` narrows it to the rows that still need a value. */
  private readonly where: Where;
  private readonly selection: Where;
  private batchRows = batchRowsMax;

  constructor(migrating: Migrating, table: StepTable, fill: Fill) {
    this.migrating = migrating;
    this.table = table;
    this.fill = fill;
    this.mapping = mappingOf(migrating.database, table);
    const { where } = this.mapping.input({ where: (fill.where ?? {}) as Where });
    const hasNull = { or: Object.keys(fill.backfill).map((column) => ({ [column]: null })) };
    this.where = where;
    this.selection = fill.overwrite === true ? where : { and: [hasNull, where] };
  }

  /** Fills the rows after a key, or all rows. */
  async fillTable(start: Key | null = null, progress?: Progress): Promise<void> {
    let passed = start;
    for await (const { where, last } of keyWindows((query) => this.read(query), this.table.primaryKey, start)) {
      await this.fillRange(where, passed, last, progress);
      passed = last;
    }
  }

  /** Fills one row, if it exists and needs a value. */
  fillRow(key: Key): Promise<void> {
    return this.fillRange(keyFields(this.table.primaryKey, key) as Where, null, key);
  }

  private read(query: Pick<QueryInput, 'where' | 'select' | 'limit'>): Promise<QueryResult> {
    const { database, tenantId, call } = this.migrating;
    const { name: table, primaryKey } = this.table;
    return database.query({ tenantId, table, orderBy: primaryKey, nulls: 'lowest', ...query }, call);
  }

  /**
   * Backfills one range of keys in batches. A conflict with another write halves the batch, so that its guards cover
   * fewer rows. A success doubles it.
   */
  private async fillRange(range: Where, start: Key | null, last: Key, progress?: Progress): Promise<void> {
    const { primaryKey } = this.table;
    let passed = start;
    for (let conflicts = 0; ;) {
      const where = { and: [range, this.selection, passed === null ? {} : after(primaryKey, passed)] };
      const { rows, cursor } = await this.read({ where, select: ['*', '$version'], limit: this.batchRows });
      const end = cursor === undefined ? last : keyIn(primaryKey, rows.at(-1) as Row);
      try {
        await this.write(rows, progress, end, conflicts > 0);
      } catch (error) {
        await this.recover(error, rows, ++conflicts);
        continue;
      }
      if (cursor === undefined) return;
      this.batchRows = Math.min(batchRowsMax, this.batchRows * 2);
      [passed, conflicts] = [end, 0];
    }
  }

  private async write(
    rows: readonly Row[],
    progress: Progress | undefined,
    end: Key,
    isContended: boolean,
  ): Promise<void> {
    const { database, tenantId, call } = this.migrating;
    const { name: table, primaryKey } = this.table;
    const commands: object[] = [];
    const guards: object[] = [];
    const show = this.mapping.output();
    // All guards of a transaction share one limit on their conditions, so count what is left of it.
    let conditionsLeft = isContended ? conditionsMax : 0;
    for (const { $version, ...row } of rows) {
      const key = keyFields(primaryKey, keyIn(primaryKey, row));
      const used = new Set(Object.keys(this.fill.backfill));
      const set = await this.valuesOf(key, conditionsLeft > 0 ? noting(show(row), used) : show(row));
      const guard = conditionsLeft > 0 ? this.guardOf(row, used) : null;
      conditionsLeft -= weightOf(guard);
      const where = conditionsLeft < 0 ? null : guard;
      if (where !== null) guards.push({ table, key, where, nulls: 'lowest' });
      commands.push({ type: 'Update', table, key, set, ...(where === null && { ifVersion: Number($version) }) });
    }
    if (progress !== undefined) commands.push(progress.command(end));
    if (commands.length === 0) return;
    const done = await database.exec({ type: 'Transaction', tenantId, if: guards, commands } as CommandInput, call);
    progress?.committed(done.position);
  }

  private async valuesOf(key: Row, row: Row): Promise<object> {
    const { backfill, overwrite, isStoredForm } = this.fill;
    const set: Record<string, unknown> = {};
    for (const [column, given] of Object.entries(backfill)) {
      if (overwrite !== true && row[column] !== null) continue;
      const value = typeof given === 'function' ? await given(row) : given;
      if (value === undefined) {
        const problem = `the function for ${column} returned undefined; return a value or null`;
        throw this.failure(new KimberliteError(invalidOption(problem)), key);
      }
      set[column] = value;
    }
    return isStoredForm ? set : this.mapping.input({ set }).set;
  }

  /**
   * Builds a precondition that the columns from which the new values were computed are unchanged, or returns null if a
   * condition cannot express that. It replaces the version check for a busy row, whose version changes before every
   * commit.
   */
  private guardOf(row: Row, used: ReadonlySet<string>): Where | null {
    const { columns } = this.table;
    const names = [...used].filter((name) => columns.has(name));
    if (names.some((name) => columns.get(name)?.type === 'json' && row[name] !== null)) return null;
    if (namesIn(this.where).some((name) => columnOfName(columns, name) === undefined)) return null;
    const unchanged = Object.fromEntries(names.map((name) => [name, row[name]])) as Where;
    return this.fill.where === undefined ? unchanged : { and: [this.where, unchanged] };
  }

  /** Prepares another attempt at a batch that changed nothing, or throws. */
  private async recover(error: unknown, rows: readonly Row[], conflicts: number): Promise<void> {
    if (!(error instanceof KimberliteError) || error.outcome !== 'not-applied' || isOvertaken(error)) throw error;
    const { code, details } = error;
    const isConflict = code === 'PreconditionFailed' || code === 'RowNotFound';
    // `StateTransitionFailed` also calls for a smaller batch, because checking large rows can exceed a transaction's
    // work limit.
    const isTooLarge = (code === 'RequestTooLarge' || code === 'StateTransitionFailed') && rows.length > 1;
    const isThrottled = code === 'QuotaExceeded' && error.retryable;
    if (isConflict && conflicts >= conflictsMax) {
      const message = `other clients changed it during each of ${conflicts} attempts; migrate again when it is written less often`;
      throw this.failure(
        new KimberliteError({ ...invalidOption(message), code: 'Conflict', retryable: true }),
        rows[0],
      );
    }
    if (!isConflict && !isTooLarge && !isThrottled) {
      const at = /^commands\[(\d+)\]/.exec(String(details['at']));
      throw at === null ? error : this.failure(error, rows[Number(at[1])]);
    }
    this.batchRows = Math.max(1, rows.length >> 1);
    const pauseMs = Number(details['retryAfterMs'] ?? (rows.length === 1 ? Math.random() * pauseMsMax : 0));
    await sleep(pauseMs, this.migrating.call.signal);
  }

  /** Returns the error with the migration step and the row's key added to its message. */
  private failure(
    { code, message, retryable, outcome, details }: KimberliteError,
    row: Row | undefined,
  ): KimberliteError {
    const { name, primaryKey } = this.table;
    const key = row && keyFields(primaryKey, keyIn(primaryKey, row));
    const where = key === undefined ? '' : `, row ${JSON.stringify(toJson(key))} of table "${name}"`;
    const { at: _at, ...others } = details;
    const whole = { code, retryable, outcome, details: { ...others, step: this.fill.name, ...(key && { key }) } };
    return new KimberliteError({ ...whole, message: `step "${this.fill.name}"${where}: ${message}` });
  }
}

/** Wraps a row so that each column that is read from it is added to `used`. */
const noting = (row: Row, used: Set<string>): Row =>
  new Proxy(row, {
    get(target, name) {
      if (typeof name === 'string') used.add(name);
      return Reflect.get(target, name);
    },
  });
