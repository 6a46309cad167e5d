import { isRecord } from '@kimberlite/language/values';
import { type Checked, type ColumnDefinitions, isNullable, type None, type NullOf } from './columns.ts';
import { checkDefinition, type ReferenceDefinition, type TableDefinition } from './define-table.ts';

/** Table definitions by any key. */
export type Tables = Readonly<Record<string, TableDefinition>>;

/** A reference as seen from one of its two tables. */
export interface Relation<Table = TableDefinition, Kind = 'one' | 'optional' | 'many'> {
  /** The table at the other end. */
  readonly table: Table;
  /** `'many'` from the table that is referred to. Otherwise `'optional'` if a column of the reference is nullable. */
  readonly kind: Kind;
}

/** The name that `defineTable` was given. If the compiler does not know it, the table's key stands for it. */
type NameOf<S extends Tables, Key extends keyof S> = string extends S[Key]['name']
  ? S[Key] extends TableDefinition<ColumnDefinitions, string, infer Name>
    ? string extends Name
      ? Key & string
      : Name
    : never
  : S[Key]['name'];

type ReferencesOf<D extends TableDefinition> = string extends keyof NonNullable<D['references']>
  ? None
  : NonNullable<D['references']>;

type KeyNamed<S extends Tables, Name> = { [Key in keyof S]: Name extends NameOf<S, Key> ? Key : never }[keyof S];

type ToOne<S extends Tables, C, R> = R extends { readonly table: infer Name; readonly columns: readonly (infer N)[] }
  ? Relation<LinkedTable<KeyNamed<S, Name>, S>, null extends NullOf<C[N & keyof C]> ? 'optional' : 'one'>
  : never;

type InverseName<R, Parent, Child> = R extends { readonly table: Parent }
  ? R extends { readonly inverse: infer Name extends string }
    ? Name
    : Child
  : never;

/** The table's references, and the inverses of the references to it. */
type RelationsIn<S extends Tables, Key extends keyof S> = {
  readonly [N in keyof ReferencesOf<S[Key]>]: ToOne<S, S[Key]['columns'], ReferencesOf<S[Key]>[N]>;
} & {
  readonly [Child in keyof S as InverseName<
    ReferencesOf<S[Child]>[keyof ReferencesOf<S[Child]>],
    NameOf<S, Key>,
    NameOf<S, Child>
  >]: Relation<LinkedTable<Child, S>, 'many'>;
};

/** A table of a schema: its {@link TableDefinition}, and its relations to the schema's other tables. */
export interface LinkedTable<Key extends keyof S, S extends Tables>
  extends Pick<TableDefinition, 'indexes' | 'checks'> {
  /** The name of the table. */
  readonly name: NameOf<S, Key>;
  /** Maps column names to their definitions. */
  readonly columns: S[Key]['columns'];
  /** The columns that identify a row, in sort order. */
  readonly primaryKey: S[Key]['primaryKey'];
  /** The names of the text indexes. It exists only as a type. */
  readonly textIndexName?: NonNullable<S[Key]['textIndexName']>;
  /** Maps the names of references to their definitions. */
  readonly references?: NonNullable<S[Key]['references']>;
  /** Returns the table's relations by name. It is a function so that a schema with cycles can be written as JSON. */
  readonly relations: () => RelationsIn<S, Key>;
}

/** The result of {@link defineSchema}. */
export type LinkedSchema<S extends Tables> = { readonly [Key in keyof S]: LinkedTable<Key, S> };

type Referred<D extends TableDefinition> = ReferencesOf<D>[keyof ReferencesOf<D>] extends infer R
  ? R extends { readonly table: infer Name extends string }
    ? string extends Name
      ? never
      : Name
    : never
  : never;

/** Turns a definition that refers to a missing table into a compile error that says so. */
type Complete<S extends Tables> = {
  readonly [Key in keyof S]: Exclude<
    Referred<S[Key]>,
    { [Each in keyof S]: NameOf<S, Each> }[keyof S]
  > extends infer Missing extends string
    ? [Missing] extends [never]
      ? S[Key]
      : `refers to the table '${Missing}', which the schema lacks`
    : never;
};

interface Linking {
  readonly table: TableDefinition;
  readonly relations: Record<string, Relation>;
}

const refusal = (problem: string): TypeError => new TypeError(`defineSchema: ${problem}.`);

function link(child: Linking, name: string, reference: ReferenceDefinition, all: ReadonlyMap<string, Linking>): void {
  const subject = `the reference "${name}" of table "${child.table.name}"`;
  if (typeof reference?.table !== 'string' || !Array.isArray(reference.columns)) {
    throw refusal(`${subject} must be an object such as { columns: ['userId'], table: 'users' }`);
  }
  if (Object.hasOwn(child.table.columns, name))
    throw refusal(`${subject} has the name of a column; rename one of them`);
  const parent = all.get(reference.table);
  if (parent === undefined) {
    const known = [...all.keys()].join(', ');
    throw refusal(
      `${subject} names the table "${reference.table}", which the schema lacks; add it, or use one of ${known}`,
    );
  }
  const { inverse = child.table.name } = reference;
  const { columns, references = {} } = parent.table;
  if ([parent.relations, references, columns].some((taken) => Object.hasOwn(taken, inverse))) {
    const other = Object.hasOwn(columns, inverse) ? 'a column' : 'another relation';
    const problem = `"${inverse}" is ambiguous in table "${reference.table}": it names ${other}, and the inverse of ${subject}`;
    throw refusal(`${problem}; give that reference a different inverse`);
  }
  const isOptional = reference.columns.some((column: string) => isNullable(child.table.columns[column]));
  child.relations[name] = { table: parent.table, kind: isOptional ? 'optional' : 'one' };
  parent.relations[inverse] = { table: child.table, kind: 'many' };
}

/**
 * Links table definitions through their references, and returns them under the same keys. The handle of a linked table
 * has types for `with`, for paths such as `'customer.name'`, and for `some` and `none`.
 * @throws `TypeError` if a reference names a table that is not among them, or if the name of a relation is ambiguous.
 * @example
 * const schema = defineSchema({ customers, orders });
 * await shop.migrate(schema);
 * const { rows } = await shop.table(schema.orders).query({ with: { customer: true } });
 */
export function defineSchema<S extends Tables>(tables: Checked<S, Complete<S>>): LinkedSchema<S> {
  if (!isRecord(tables)) throw refusal('expected an object of table definitions, such as { customers, orders }');
  const all = new Map<string, Linking>();
  const entries = Object.entries(tables as Tables).map(([key, definition]) => {
    const relations: Record<string, Relation> = Object.create(null);
    const table = { ...checkDefinition(definition, `defineSchema: ${key}`), relations: () => relations };
    if (all.has(table.name)) throw refusal(`table "${table.name}" is defined twice; remove or rename one of them`);
    all.set(table.name, { table, relations });
    return [key, table];
  });
  for (const child of all.values()) {
    for (const [name, reference] of Object.entries(child.table.references ?? {})) link(child, name, reference, all);
  }
  return Object.fromEntries(entries);
}

/** The relation of this name, if the definition is from `defineSchema` and has one. */
export const relationOf = (definition: TableDefinition, name: string): Relation | undefined =>
  (definition as { readonly relations?: () => Readonly<Record<string, Relation>> }).relations?.()[name];
