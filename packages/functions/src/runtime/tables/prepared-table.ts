import {
  convertInput,
  copyInput,
  layoutOf,
  type RowMapping,
  schemaMapping,
  type TableDefinition,
  timestampOf,
  toDate,
  untyped,
} from '@kimberlite/client/internal';
import {
  type Column,
  isName,
  type Row,
  type RowMethod,
  type RowReader,
  rowReaderOf,
  TableCalls,
  type TableState,
} from '@kimberlite/kernel';
import { QueryTemplates } from './query-templates.ts';
import type { Session } from './session.ts';

// What all calls of handlers on one table share. The sandbox can terminate a handler in the middle of any method, so
// the caches here take only finished entries.

/** The conversions of a table without a definition. */
const untypedMapping = (conversion: typeof untyped): RowMapping => ({
  input: (input) => convertInput(input, conversion),
  output: () => (row) => row,
  changes: () => (change) => change,
  queryTypes: () => undefined,
  writeTypes: () => undefined,
  isSettled: () => true,
  generatedKey: undefined,
});

const untypedMappings = { lowest: untypedMapping(untyped), sql: untypedMapping({ ...untyped, isSql: true }) };
type NullRule = keyof typeof untypedMappings;

export class PreparedTable {
  readonly name: string;
  readonly mapping: RowMapping;
  readonly calls: TableCalls;
  readonly queries: QueryTemplates;
  /** The prepared single-row write methods. Null if the table's name is invalid. */
  readonly methods: Readonly<Record<'insert' | 'upsert' | 'update' | 'increment' | 'delete', RowMethod>> | null;
  readonly keyColumns: readonly string[];
  readonly omitsUndefined: boolean;
  /** The column names and types from the table's definition. Null for a table that is opened by name. */
  readonly layout: ReturnType<typeof layoutOf> | null;
  /** The columns that a handler gets as Dates. */
  readonly times: RowReader['times'];
  private readonly timestamps: readonly string[];
  /** Caches `matches` by the list of columns, because a stored table gets a new list whenever it is altered. */
  private readonly matching = new WeakMap<readonly Column[], boolean>();
  /** The latest result of `plainReader`. */
  private plain: { readonly moduleId: number; readonly reader: RowReader } | null = null;

  constructor(table: string | TableDefinition, nulls: NullRule = 'lowest') {
    const isUntyped = typeof table === 'string';
    this.mapping = isUntyped ? untypedMappings[nulls] : schemaMapping(table, {}, { acceptsTypes: true });
    this.name = isUntyped ? table : table.name;
    this.keyColumns = isUntyped ? [] : table.primaryKey;
    this.layout = isUntyped ? null : layoutOf(table);
    this.timestamps = this.layout?.names.filter((name) => this.layout?.types.get(name) === 'timestamp') ?? [];
    this.times = this.timestamps.length === 0 ? undefined : { names: this.timestamps, convert: toDate };
    this.omitsUndefined = !isUntyped;
    this.queries = new QueryTemplates(this.name, this.mapping);
    this.calls = new TableCalls(this.name, this);
    const method = (type: RowMethod['form']['type']): RowMethod => this.calls.method(type, this.mapping.generatedKey);
    this.methods = isName(this.name)
      ? {
          insert: method('Insert'),
          upsert: method('Upsert'),
          update: method('Update'),
          increment: method('Increment'),
          delete: method('Delete'),
        }
      : null;
  }

  /**
   * The reader of the stored table's rows, if its columns have the names and types that the module expects. Otherwise
   * null.
   */
  plainReader(stored: TableState, { tables, reader }: Session): RowReader | null {
    const { plain } = this;
    if (plain !== null && plain.reader.columns === stored.columns && plain.moduleId === tables.id) return plain.reader;
    const { state } = reader;
    if (state === undefined || !this.matches(stored) || !tables.isCurrent(state, stored, this.layout?.definition))
      return null;
    this.plain = { moduleId: tables.id, reader: rowReaderOf(stored.columns, this.times) };
    return this.plain.reader;
  }

  value(given: unknown, column: string): unknown {
    if (this.layout === null) return typeof given === 'object' ? untyped.value(given, column) : given;
    return this.timestamps.includes(column) ? timestampOf(given, column) : given;
  }

  /**
   * Converts the timestamps of a row, which may have only some columns, to Dates. The stored table must match its
   * definition.
   */
  withDatesIn(row: Row): Row {
    let copy: Record<string, unknown> | undefined;
    for (const name of this.timestamps) {
      const value = row[name];
      if (typeof value === 'number' || typeof value === 'bigint') (copy ??= { ...row })[name] = toDate(value);
    }
    return (copy ?? row) as Row;
  }

  guard(where: unknown): unknown {
    return copyInput(this.mapping.input({ where }).where);
  }

  /**
   * Whether the stored table has every column as it is defined. No call then needs a check of its own columns' types or
   * values.
   */
  matches(stored: { readonly columns: readonly Column[] }): boolean {
    const { layout } = this;
    if (layout === null) return true;
    let matches = this.matching.get(stored.columns);
    if (matches === undefined) {
      const same = stored.columns.filter(
        ({ name, type, nullable }) => layout.types.get(name) === type && !(nullable && layout.required.has(name)),
      );
      matches = same.length === layout.names.length;
      this.matching.set(stored.columns, matches);
    }
    return matches;
  }
}

/** The most tables that are cached by name. The limit matters only if a handler takes table names from its input. */
const namesMax = 1_024;
const byRuleAndName: Readonly<Record<NullRule, Map<string, PreparedTable>>> = { lowest: new Map(), sql: new Map() };
const byDefinition = new WeakMap<TableDefinition, PreparedTable>();

/**
 * Returns the cached `PreparedTable` for a name or a definition. `nulls` sets how conditions treat null in a table
 * given by name; a definition always uses SQL's rule.
 */
export function preparedTable(table: string | TableDefinition, nulls: NullRule = 'lowest'): PreparedTable {
  const byName = byRuleAndName[nulls];
  const known = typeof table === 'string' ? byName.get(table) : byDefinition.get(table);
  if (known !== undefined) return known;
  const prepared = new PreparedTable(table, nulls);
  if (byName.size === namesMax) byName.clear();
  if (typeof table !== 'string') byDefinition.set(table, prepared);
  else if (isName(table)) byName.set(table, prepared);
  return prepared;
}
