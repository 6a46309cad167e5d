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
import { type Column, isName, type Row, TableCalls } from '@kimberlite/kernel';

// What all calls of handlers on one table share. A termination can interrupt any method, so a cache takes only finished entries.

/** The conversions of a table without a definition. */
const untypedMapping: RowMapping = {
  input: (input) => convertInput(input, untyped),
  output: () => (row) => row,
  changes: () => (change) => change,
  queryTypes: () => undefined,
  writeTypes: () => undefined,
  isSettled: () => true,
  generatedKey: undefined,
};

export class PreparedTable {
  readonly name: string;
  readonly mapping: RowMapping;
  readonly calls: TableCalls;
  readonly keyColumns: readonly string[];
  /** Null for a table without a definition. */
  readonly layout: ReturnType<typeof layoutOf> | null;
  private readonly timestamps: readonly string[];
  /** A stored table gets a new list of columns whenever it is altered. */
  private readonly matching = new WeakMap<readonly Column[], boolean>();

  constructor(table: string | TableDefinition) {
    const isUntyped = typeof table === 'string';
    this.mapping = isUntyped ? untypedMapping : schemaMapping(table, {}, { acceptsTypes: true });
    this.name = isUntyped ? table : table.name;
    this.keyColumns = isUntyped ? [] : table.primaryKey;
    this.layout = isUntyped ? null : layoutOf(table);
    this.timestamps = this.layout?.names.filter((name) => this.layout?.types.get(name) === 'timestamp') ?? [];
    this.calls = new TableCalls(this.name, this);
  }

  value(given: unknown, column: string): unknown {
    const value = this.timestamps.length > 0 && this.timestamps.includes(column) ? timestampOf(given, column) : given;
    if (typeof value !== 'object') return value;
    return copyInput(this.layout === null ? untyped.value(value, column) : value);
  }

  guard(where: unknown): unknown {
    return copyInput(this.mapping.input({ where }).where);
  }

  /** Whether the stored table has every column as it is defined. No call then needs a check of its own columns' types or values. */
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

  /** Converts a whole row of a matching table. */
  readonly withDates = (row: Row): Row => {
    if (this.timestamps.length === 0) return row;
    const converted: Record<string, unknown> = { ...row };
    for (const name of this.timestamps) if (row[name] !== null) converted[name] = toDate(row[name] as number | bigint);
    return converted as Row;
  };
}

/** Names that are kept. The bound matters only if a handler takes them from its input. */
const namesMax = 1_024;
const byName = new Map<string, PreparedTable>();
const byDefinition = new WeakMap<TableDefinition, PreparedTable>();

export function preparedTable(table: string | TableDefinition): PreparedTable {
  const known = typeof table === 'string' ? byName.get(table) : byDefinition.get(table);
  if (known !== undefined) return known;
  const prepared = new PreparedTable(table);
  if (byName.size === namesMax) byName.clear();
  if (typeof table !== 'string') byDefinition.set(table, prepared);
  else if (isName(table)) byName.set(table, prepared);
  return prepared;
}
