import { isObject } from '@kimberlite/base/internal';
import { mapRecord, type Reference, visitWhere, type Where } from '@kimberlite/language';
import {
  type Checked,
  type ColumnDefinitions,
  type NamesOfType,
  type OrderedNames,
  typeOf,
  type Written,
} from './columns.ts';
import type { ConditionsOn } from './conditions.ts';
import { timeConditions } from './time-conditions.ts';

export type { ColumnDefinition } from './columns.ts';

/** An index of a {@link TableDefinition}. */
export interface IndexDefinition<Name extends string = string> {
  /** The indexed columns, in sort order. */
  readonly columns: readonly Name[];
  /**
   * Whether to reject duplicates. Rows with a null in an indexed column are exempt.
   * @default false
   */
  readonly unique?: boolean;
  /**
   * Whether texts that differ only in case count as equal.
   * @default false
   */
  readonly ignoreCase?: boolean;
  /** Whether it is a text index. `defineTable` sets it for a {@link TextIndexDefinition}. */
  readonly search?: boolean;
}

/** An index of the words in some columns, for a query's `search`. */
export interface TextIndexDefinition<Name extends string = string> {
  /** Up to eight text columns. */
  readonly search: readonly Name[];
}

type TextNames<C> = string extends keyof C ? string : NamesOfType<C, 'text'> & string;

type TextIndexNames<I> = string extends keyof I
  ? string
  : { [N in keyof I & string]: 'search' extends keyof I[N] ? N : never }[keyof I & string];

/** A definition without a text index accepts any name, because `createIndex` may have added one. */
type OrAny<Names extends string> = [Names] extends [never] ? string : Names;

/** The indexes that a `search` of this table may name. */
export type TextIndexOf<D extends TableDefinition> = NonNullable<D['textIndexName']>;

/**
 * A reference of a {@link TableDefinition}: its columns hold the primary key of a row in `table`, unless one is null.
 */
export interface ReferenceDefinition<Name extends string = string> extends Reference {
  /** In the order of the other table's primary key, and with the same types. */
  readonly columns: readonly Name[];
}

/** Maps the names of references to their definitions. */
export type ReferenceDefinitions<Name extends string = string> = Readonly<Record<string, ReferenceDefinition<Name>>>;

/**
 * A table's name and schema, returned by {@link defineTable}. It is plain data, and belongs to no tenant.
 * @typeParam _Name The table's name, for `defineSchema`. Definitions that differ only in it are assignable to each
 * other.
 */
export interface TableDefinition<
  C extends ColumnDefinitions = ColumnDefinitions,
  K extends string = string,
  // oxlint-disable-next-line no-unused-vars -- Only inference reads it.
  _Name extends string = string,
  R extends ReferenceDefinitions = ReferenceDefinitions,
  TextIndex extends string = string,
> {
  /** The name of the table. */
  readonly name: string;
  /** Maps column names to their definitions. */
  readonly columns: C;
  /** The columns that identify a row, in sort order. */
  readonly primaryKey: readonly K[];
  /** Maps index names to their definitions. */
  readonly indexes: Readonly<Record<string, IndexDefinition>>;
  /** The names of the text indexes. It exists only as a type. */
  readonly textIndexName?: TextIndex;
  /** Maps the names of references to their definitions. */
  readonly references?: R;
  /** Maps names to the conditions that every row must satisfy. Times in them are in microseconds since 1970. */
  readonly checks?: Readonly<Record<string, Where>>;
}

type Setting = 'type' | 'nullable' | 'default' | 'generated' | 'values' | 'valueType';

/** Rejects misspelled settings, and a default that `values` lacks, which inference alone would accept. */
type KnownSettings<C> = string extends keyof C
  ? unknown
  : {
      readonly [N in keyof C]: C[N] extends string
        ? unknown
        : C[N] extends { readonly values: unknown; readonly default: infer Default extends string }
          ? Default extends Written<C[N]>
            ? KnownNames<C[N]>
            : `the default '${Default}' must be one of the values`
          : KnownNames<C[N]>;
    };

type KnownNames<Column> = { readonly [S in keyof Column]: S extends Setting ? unknown : never };

/**
 * Describes a table. Pass the result to `Tenant.migrate` to create the table, and to `Tenant.table` for a handle whose
 * types follow from it. Index names must be unique within a tenant. To query through references, link the tables with
 * `defineSchema`.
 * @example
 * const patients = defineTable('patients', {
 *   columns: { id: { type: 'int', generated: 'id' }, name: 'text', wardId: 'int?', age: 'int' },
 *   primaryKey: ['id'],
 *   indexes: { patients_by_name: { columns: ['name'] } },
 *   references: { ward: { columns: ['wardId'], table: 'wards' } },
 *   checks: { born: { age: { gte: 0 } } },
 * });
 */
export function defineTable<
  const C extends ColumnDefinitions,
  const K extends OrderedNames<C> & string = never,
  const Name extends string = string,
  const R extends ReferenceDefinitions = Record<never, never>,
  const I = Record<string, unknown>,
>(
  name: Name,
  schema: {
    readonly columns: C & KnownSettings<C>;
    readonly primaryKey: readonly K[];
    readonly indexes?: Checked<
      I,
      Readonly<Record<string, IndexDefinition<OrderedNames<C> & string> | TextIndexDefinition<TextNames<C>>>>
    >;
    readonly references?: Checked<R, ReferenceDefinitions<OrderedNames<C> & string>>;
    readonly checks?: Readonly<Record<string, NoInfer<ConditionsOn<C>>>>;
  },
): TableDefinition<C, K, Name, R, OrAny<TextIndexNames<I>>> {
  const { columns, primaryKey, indexes = {}, references, checks, ...others } = schema;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    const settings = 'columns, primaryKey, indexes, references and checks';
    throw new TypeError(`defineTable: ${unknown} is not a setting; use ${settings}.`);
  }
  const definition = {
    name,
    columns,
    primaryKey,
    indexes: mapRecord(indexes, withColumns),
    ...(references === undefined ? {} : { references }),
    ...(checks === undefined ? {} : { checks: convertChecks(checks, columns) }),
  };
  return checkDefinition(definition as TableDefinition<C, K, Name, R, never>, 'defineTable');
}

/** Gives a text index the form that all indexes of a definition have. */
function withColumns(index: unknown): unknown {
  const isShort = isObject(index) && 'search' in index && Array.isArray(index.search) && !('columns' in index);
  return isShort ? { ...index, columns: index.search, search: true } : index;
}

function convertChecks(checks: unknown, columns: ColumnDefinitions | undefined): unknown {
  const conditions = timeConditions((name) => (columns?.[name] === undefined ? undefined : typeOf(columns[name])));
  return mapRecord(checks, (check) => visitWhere(check, conditions));
}

/** Checks the outline of a definition from plain JavaScript. Migration validates its names and types. */
export function checkDefinition<D extends TableDefinition>(definition: D, caller: string): D {
  const {
    name,
    columns,
    primaryKey,
    indexes,
    references = {},
    checks = {},
  } = (definition as Partial<D> | undefined) ?? {};
  if (typeof name === 'string' && Array.isArray(primaryKey) && [columns, indexes, references, checks].every(isObject)) {
    return definition;
  }
  const example = "defineTable('users', { columns: { id: 'int' }, primaryKey: ['id'] })";
  throw new TypeError(`${caller}: expected a table definition, such as ${example}.`);
}
