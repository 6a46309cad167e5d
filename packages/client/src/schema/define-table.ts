import type { ColumnType, JsonValue } from '@kimberlite/kernel';

/** What each column type accepts in a typed table. */
export interface WrittenValues {
  readonly int: number | bigint;
  readonly float: number;
  readonly text: string;
  readonly bool: boolean;
  readonly bytes: Uint8Array;
  readonly timestamp: Date;
  readonly json: NonNullable<JsonValue>;
  readonly decimal: string;
  readonly uuid: string;
}

/** A column of a {@link TableDefinition}: a type, with `?` if it is nullable, or an object with more settings. */
export type ColumnDefinition =
  | ColumnType
  | `${ColumnType}?`
  | {
      readonly [T in ColumnType]: {
        readonly type: T | `${T}?`;
        readonly nullable?: boolean;
        /** The value of the column in a row that omits it. */
        readonly default?: WrittenValues[T] | null;
        /** Fills the column in a row that omits it: `'id'` with a new int, `'now'` with the commit timestamp. */
        readonly generated?: T extends 'int' ? 'id' : T extends 'timestamp' ? 'now' : never;
      };
    }[ColumnType];

/** Maps column names to their definitions. */
export type ColumnDefinitions = Readonly<Record<string, ColumnDefinition>>;

/** An index of a {@link TableDefinition}. */
export interface IndexDefinition<Name extends string = string> {
  /** The indexed columns, in sort order. */
  readonly columns: readonly Name[];
  /**
   * Whether to reject duplicates. Rows with a null in an indexed column are exempt.
   * @default false
   */
  readonly unique?: boolean;
}

/** A table's name and schema, returned by {@link defineTable}. It is plain data, and belongs to no tenant. */
export interface TableDefinition<C extends ColumnDefinitions = ColumnDefinitions, K extends string = string> {
  /** The name of the table. */
  readonly name: string;
  /** Maps column names to their definitions. */
  readonly columns: C;
  /** The columns that identify a row, in sort order. */
  readonly primaryKey: readonly K[];
  /** Maps index names to their definitions. */
  readonly indexes: Readonly<Record<string, IndexDefinition>>;
}

/** The type name of a column definition, without its `?`. */
export type TypeOf<Column> = Column extends { readonly type: infer T }
  ? TypeOf<T>
  : { [T in ColumnType]: Column extends T | `${T}?` ? T : never }[ColumnType];

/** `null` if the column is nullable, otherwise `never`. */
export type NullOf<Column> = Column extends
  | `${ColumnType}?`
  | { readonly type: `${ColumnType}?` }
  | { readonly nullable: true }
  ? null
  : never;

/** Makes editors and compiler errors show the members of a union instead of its derivation. */
export type Listed<T> = [T] extends [infer Members] ? Members : never;

/** The names of the columns that have one of these types. */
export type NamesOfType<C, T extends ColumnType> = Listed<
  { [N in keyof C & string]: TypeOf<C[N]> extends T ? N : never }[keyof C & string]
>;

/** The names of the columns that can be sorted, grouped and indexed. */
export type OrderedNames<C> = string extends keyof C ? string : NamesOfType<C, Exclude<ColumnType, 'json'>>;

type Setting = 'type' | 'nullable' | 'default' | 'generated';

/** Rejects misspelled settings, which inference alone would accept. */
type KnownSettings<C> = string extends keyof C
  ? unknown
  : {
      readonly [N in keyof C]: C[N] extends string
        ? unknown
        : { readonly [S in keyof C[N]]: S extends Setting ? unknown : never };
    };

/**
 * Describes a table. Pass the result to `Tenant.migrate` to create the table, and to `Tenant.table` for a handle whose
 * types follow from it. Index names must be unique within a tenant.
 * @example
 * const patients = defineTable('patients', {
 *   columns: { id: { type: 'int', generated: 'id' }, name: 'text', ward: 'int?' },
 *   primaryKey: ['id'],
 *   indexes: { patients_by_ward: { columns: ['ward'] } },
 * });
 */
export function defineTable<const C extends ColumnDefinitions, K extends OrderedNames<C> & string = never>(
  name: string,
  schema: {
    readonly columns: C & KnownSettings<C>;
    readonly primaryKey: readonly K[];
    readonly indexes?: Readonly<Record<string, IndexDefinition<OrderedNames<C> & string>>>;
  },
): TableDefinition<C, K> {
  const { columns, primaryKey, indexes = {}, ...others } = schema;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw new TypeError(`defineTable: ${unknown} is not a setting; use columns, primaryKey and indexes.`);
  }
  return checkDefinition({ name, columns, primaryKey, indexes }, 'defineTable');
}

const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Checks the outline of a definition from plain JavaScript. Migration validates its names and types. */
export function checkDefinition<D extends TableDefinition>(definition: D, caller: string): D {
  const { name, columns, primaryKey, indexes } = (definition as Partial<D> | undefined) ?? {};
  if (typeof name === 'string' && isObject(columns) && Array.isArray(primaryKey) && isObject(indexes)) {
    return definition;
  }
  const example = "defineTable('users', { columns: { id: 'int' }, primaryKey: ['id'] })";
  throw new TypeError(`${caller}: expected a table definition, such as ${example}.`);
}
