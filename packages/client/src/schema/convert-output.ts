import type { Row, Value } from '@kimberlite/language';
import { withCountsComputed } from '@kimberlite/language/queries';
import { type LooseValue, type OnLoose, refuseLoose } from '../calls/loose-values.ts';
import type { ConvertRow, ResultShape } from '../calls/row-mapping.ts';
import { KimberliteError } from '../session/failure.ts';
import type { TableLayout } from './table-layout.ts';
import { expectOfQuery } from './expect-types.ts';
import { looksLike, readerOf } from './read-values.ts';

// Converts the rows that the cluster returns into those of a typed table.

/** A member of a row, and the conversion of its value. */
type Step = readonly [name: string, convert: (value: unknown, onLoose: OnLoose) => unknown];

export function applySteps(steps: readonly Step[], row: Row, onLoose: OnLoose): Row {
  let copy: Record<string, unknown> | undefined;
  for (const [name, convert] of steps) {
    const stored = row[name];
    const value = convert(stored, onLoose);
    if (value !== stored) (copy ??= { ...row })[name] = value;
  }
  return (copy ?? row) as Row;
}

export const columnNotFound = (table: string, column: string, message: string): KimberliteError =>
  new KimberliteError({
    code: 'ColumnNotFound',
    message,
    retryable: false,
    outcome: 'not-applied',
    details: { table, column },
  });

export function missingColumn(table: string, column: string): KimberliteError {
  const fix = 'if it was dropped or renamed, update the definition, and if it is new, run migrate';
  return columnNotFound(table, column, `table "${table}" has no column "${column}", which its definition has; ${fix}`);
}

/**
 * The error for a stored value that does not fit its definition. `found` must describe the value without quoting it,
 * because the caller of a function may not be allowed to read it.
 */
export const unreadable = (table: string, column: string, expected: string, found: string): KimberliteError =>
  new KimberliteError({
    code: 'TypeMismatch',
    message: `column "${column}" of table "${table}" has ${found}, which its definition as ${expected} cannot hold exactly; update the definition, or run migrate`,
    retryable: false,
    outcome: 'not-applied',
    details: { table, column, expected },
  });

/** The conversions of one table's results, for a client that returns ints as numbers or as bigints. */
export class Output {
  /** The steps for the table's own columns. */
  readonly own: readonly Step[];
  /** Like the steps above, except that these accept null in any column. */
  readonly ownOrNull: readonly Step[];
  private readonly layout: TableLayout;
  private readonly isBigint: boolean;

  constructor(layout: TableLayout, isBigint: boolean) {
    this.layout = layout;
    this.isBigint = isBigint;
    this.own = this.stepsOf(layout.types, layout.required);
    this.ownOrNull = this.stepsOf(layout.types);
  }

  /** Returns the conversion for the rows of one result. They all have the same columns, so it checks only the first. */
  of(given: ResultShape, onLoose: OnLoose = refuseLoose): ConvertRow {
    const { layout } = this;
    const shape = withCountsComputed(given);
    if (shape.computed !== undefined)
      return new Output(layout.computing(shape), this.isBigint).of({ ...shape, computed: undefined }, onLoose);
    const { select, groupBy = [], aggregates } = shape;
    const isGrouped = groupBy.length > 0 || aggregates !== undefined;
    const steps = isGrouped ? this.stepsOf(layout.groupTypes(shape), undefined, shape) : this.rowSteps(shape, onLoose);
    // Look for missing columns only if the query returns whole rows. The cluster has checked those that a query names.
    let isChecked = isGrouped || (select !== undefined && !select.includes('*'));
    return (row) => {
      if (!isChecked) {
        for (const name of layout.required)
          if (!Object.hasOwn(row, name)) throw missingColumn(layout.definition.name, name);
        isChecked = true;
      }
      return applySteps(steps, row, onLoose);
    };
  }

  private rowSteps(shape: ResultShape, onLoose: OnLoose): readonly Step[] {
    const { select, with: wanted } = shape;
    if (select === undefined && wanted === undefined) return this.own;
    const { layout } = this;
    const paths = (select ?? []).filter((name) => !layout.types.has(name));
    const types = paths.map((path) => [path, layout.typeAt(path)] as const);
    const steps = [...this.own, ...this.stepsOf(types, undefined, shape)];
    for (const [name, query] of Object.entries(wanted ?? {})) {
      const related = layout.related(name);
      if (related === undefined || query === undefined) continue;
      const convert = new Output(related, this.isBigint).of(query === true ? {} : query, onLoose);
      steps.push([name, (value) => (Array.isArray(value) ? value.map(convert) : value && convert(value as Row))]);
    }
    return steps;
  }

  /**
   * Builds the conversions for columns of these types. If the query's `shape` is given, a value may come from any table
   * that the query reads, and not only from this one.
   */
  private stepsOf(
    types: Iterable<readonly [string, string | undefined]>,
    required?: ReadonlySet<string>,
    shape?: ResultShape,
  ): Step[] {
    const { layout, isBigint } = this;
    const table = layout.definition.name;
    const tables = (): readonly string[] => (shape === undefined ? [table] : Object.keys(expectOfQuery(layout, shape)));
    const steps: Step[] = [];
    for (const [column, type = ''] of types) {
      const read = readerOf(type, isBigint);
      if (read === undefined) continue;
      const isRequired = required?.has(column) === true;
      const looseValue = (isNull: boolean): LooseValue => {
        const error = (): KimberliteError => unreadable(table, column, type, isNull ? 'null' : 'a value');
        return { id: `${table} ${column} ${isNull}`, column, isNull, tables, error };
      };
      let looseNull: LooseValue | undefined;
      let looseOther: LooseValue | undefined;
      const convert = (value: unknown, onLoose: OnLoose): unknown => {
        // A function means that the column is absent: a row without a column called "constructor" inherits one.
        if (value === undefined || typeof value === 'function' || (value === null && !isRequired)) return value;
        const exact = value === null ? undefined : read(value as Value);
        if (exact !== undefined) return exact;
        if (value === null) onLoose((looseNull ??= looseValue(true)));
        else if (looksLike(type, isBigint, value)) onLoose((looseOther ??= looseValue(false)));
        else throw unreadable(table, column, type, 'a value');
        return value;
      };
      steps.push([column, convert]);
    }
    return steps;
  }
}
