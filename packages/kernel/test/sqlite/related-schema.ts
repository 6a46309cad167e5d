import { createHash } from 'node:crypto';
import type { OnDelete } from '../../src/index.ts';
import { type Random, randomCondition, randomWhere, type TestColumn } from './random-queries.ts';
import { scaled, unscaled } from './sql-values.ts';

// Random tables that refer to each other. A table's `name` column is the one for unique indexes.

export type Members = Record<string, unknown>;

export interface ModelColumn extends TestColumn {
  default?: unknown;
  values?: readonly string[];
}

export interface ModelReference {
  name: string;
  columns: string[];
  table: string;
  onDelete: OnDelete;
  inverse?: string;
  /** False while the table has the columns, but not the constraint. */
  isActive: boolean;
}

export interface ModelIndex {
  columns: string[];
  unique: boolean;
  ignoreCase?: true;
}

export interface ModelTable {
  name: string;
  columns: ModelColumn[];
  primaryKey: string[];
  references: ModelReference[];
  checks: Record<string, Members>;
  indexes: Record<string, ModelIndex>;
}

export type Model = readonly ModelTable[];

export interface Relation {
  name: string;
  table: ModelTable;
  isMany: boolean;
  /** The columns that must be equal: this table's, and the related table's. */
  pairs: (readonly [own: string, related: string])[];
}

const named = <T extends { name: string }>(items: readonly T[], name: string) =>
  items.find((item) => item.name === name) as T;
export const tableOf = (model: Model, name: string): ModelTable => named(model, name);
export const columnOf = (table: ModelTable, name: string): ModelColumn => named(table.columns, name);
export const keyOf = (table: ModelTable, row: Members): Members =>
  Object.fromEntries(table.primaryKey.map((name) => [name, row[name]]));
export const isLinking = (table: ModelTable, name: string): boolean =>
  table.references.some(({ columns }) => columns.includes(name));

export function relationsOf(model: Model, table: ModelTable): Relation[] {
  return model.flatMap((child) =>
    child.references.flatMap(({ name, columns, table: parentName, inverse = child.name, isActive }) => {
      const parent = tableOf(model, parentName);
      const pairs = columns.map((column, i) => [column, parent.primaryKey[i] as string] as const);
      const toOne = { name, table: parent, isMany: false, pairs };
      const toMany = { name: inverse, table: child, isMany: true, pairs: pairs.map(([a, b]) => [b, a] as const) };
      return isActive
        ? [...(child.name === table.name ? [toOne] : []), ...(parent.name === table.name ? [toMany] : [])]
        : [];
    }),
  );
}

const uuidOf = (i: number): string =>
  createHash('md5')
    .update(String(i))
    .digest('hex')
    .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

/** Distinct values. Some texts are prefixes of others, and the decimals do not sort like their text. */
export const nthValue: Record<string, (i: number) => unknown> = {
  int: (i) => i - 2,
  text: (i) => i.toString(3).slice(0, i === 0 ? 0 : undefined),
  decimal: (i) => unscaled(BigInt(i - 3) * scaled('2.5')),
  uuid: uuidOf,
  timestamp: (i) => 1_700_000_000_000_000 + i * 3_000_000_000,
  float: (i) => i / 4 - 5,
};

/** Around the ends of hours, days, months and years, also before 1970 and in years with and without a leap day. */
const times = [
  '1900-03-01',
  '1969-12-01',
  '1970-01-01',
  '2000-03-01',
  '2023-12-31',
  '2024-01-01',
  '2024-02-29',
].flatMap((day) => [-19_800e6, -1, 0, 1_800e6, 3_600e6, 30_000e6].map((offsetUs) => Date.parse(day) * 1000 + offsetUs));

const pools: Record<string, readonly unknown[]> = {
  int: [-3, -1, 0, 1, 2, 3, 5, 10, 100, 1_000_000],
  float: [-2.75, -0.25, 0, 0.5, 1, 2, 7.25, 1024.5],
  // No float holds the last two.
  decimal: [
    '0',
    '0.1',
    '0.2',
    '0.3',
    '-0.1',
    '-0.15',
    '0.000001',
    '2',
    '10',
    '19.99',
    '-100',
    '1234567890.12345',
    '9007199254.740993',
    '-9007199254.740995',
  ],
  uuid: [0, 1, 2, 3, 4].map(uuidOf),
  timestamp: times,
  text: ['', 'a', 'A', 'ab', 'open', 'paid', 'é', "it's"],
};

export function randomColumn(random: Random, name: string): ModelColumn {
  const type = random.pick([
    'int',
    'int',
    'decimal',
    'decimal',
    'text',
    'text',
    'timestamp',
    'uuid',
    'float',
    'bool',
  ] as const);
  const pool = pools[type];
  const column: ModelColumn = { name, type, nullable: random.oneIn(2), ...(pool && { pool }) };
  if (type === 'text' && random.oneIn(2))
    column.values = pool?.filter((_, i) => i === 0 || !random.oneIn(5)) as string[];
  if (pool !== undefined && random.oneIn(3)) column.default = random.pick(column.values ?? pool);
  return column;
}

/** Most rows pass it, or the tables would stay empty. */
export function randomCheck(random: Random, table: ModelTable): Members {
  // With two actions on one row, whether a check sees the row between them depends on their order, which is not
  // specified.
  const actions = table.references.filter(({ onDelete }) => onDelete !== 'restrict').length;
  const columns = table.columns.filter(({ name }) => actions < 2 || !isLinking(table, name));
  const any = () => randomCondition(random, random.pick(columns));
  const nulled = actions === 1 ? table.references.find(({ onDelete }) => onDelete === 'setNull') : undefined;
  if (nulled && random.oneIn(2)) return { or: [{ [nulled.columns[0] as string]: { ne: null } }, any()] };
  const numbers = columns.filter(
    ({ name, type }) => name.startsWith('c') && ['int', 'float', 'decimal'].includes(type),
  );
  if (numbers.length > 0 && random.oneIn(2)) return { [random.pick(numbers).name]: { gte: -1, lte: 100 } };
  return random.oneIn(2)
    ? { or: [any(), any(), randomWhere(random, columns, 1)] }
    : { not: { and: [any(), randomWhere(random, columns, 1)] } };
}

export function randomIndex(random: Random, table: ModelTable): ModelIndex {
  const names = table.columns.filter(({ type }) => type !== 'json').map(({ name }) => name);
  if (random.oneIn(2)) {
    const linking = table.references.length > 0 && !random.oneIn(3) ? random.pick(table.references).columns : [];
    return { columns: [...new Set([...linking, ...random.some(names, 2)])], unique: false };
  }
  const others = names.filter((name) => name !== 'name' && !isLinking(table, name));
  const columns = random.pick([['name'], ['name'], [random.pick(others), 'name']]);
  return { columns, unique: true, ...(!random.oneIn(3) && { ignoreCase: true }) };
}

function bareTable(random: Random, name: string, size: number, isPadded: boolean): ModelTable {
  const keyColumn = (name: string, count: number): ModelColumn => {
    const type = isPadded ? 'int' : random.pick(['int', 'int', 'text', 'uuid', 'decimal'] as const);
    return { name, type, nullable: false, pool: random.times(count, nthValue[type]) };
  };
  const key = !isPadded && random.oneIn(3) ? [keyColumn('k', 3), keyColumn('id', size)] : [keyColumn('id', 3 * size)];
  const names = random.times(3 * size, (i) => `${['name', 'Name', 'NAME'][i % 3]}${Math.floor(i / 3)}`);
  const columns: ModelColumn[] = [
    ...key,
    { name: 'name', type: 'text', nullable: random.oneIn(2), pool: names },
    ...random.times(2 + random.below(2), (i) => randomColumn(random, `c${i}`)),
    ...(isPadded ? [{ name: 'status', type: 'text', nullable: true, pool: pools['text'] } as const] : []),
    ...(random.oneIn(3) ? [{ name: 'doc', type: 'json', nullable: true } as const] : []),
  ];
  return { name, columns, primaryKey: key.map(({ name }) => name), references: [], checks: {}, indexes: {} };
}

function addReference(random: Random, child: ModelTable, parent: ModelTable, isInKey: boolean): void {
  const name = `r${child.references.length}`;
  const onDelete = random.pick<OnDelete>(isInKey ? ['restrict', 'cascade'] : ['restrict', 'cascade', 'setNull']);
  const nullable = !isInKey && (onDelete === 'setNull' || parent.name >= child.name || random.oneIn(2));
  const columns = parent.primaryKey.map((key) => ({ ...columnOf(parent, key), name: `${name}_${key}`, nullable }));
  const names = columns.map(({ name }) => name);
  const needsName = child.references.some(({ table }) => table === parent.name);
  const inverse = needsName || random.oneIn(2) ? { inverse: `${child.name}_${name}` } : {};
  child.columns.push(...columns);
  child.references.push({ name, columns: names, table: parent.name, onDelete, isActive: !random.oneIn(8), ...inverse });
  if (isInKey)
    child.primaryKey = random.pick([[...names, ...child.primaryKey], [...child.primaryKey, ...names], names]);
}

/**
 * `size` is about the number of rows that a table can hold. With `isPadded`, the last table has one int as its key, and
 * a `status`.
 */
export function randomModel(random: Random, size: number, isPadded: boolean): Model {
  const count = 2 + random.below(3);
  const isPlain = (i: number) => isPadded && i === count - 1;
  const model = random.times(count, (i) => bareTable(random, `t${i}`, size, isPlain(i)));
  // The primary keys are final after this loop.
  for (const [i, table] of model.entries()) {
    if (i === 0) continue;
    const parent = model[i - 1] as ModelTable;
    addReference(random, table, parent, !isPlain(i) && parent.primaryKey.length < 3 && random.oneIn(4));
  }
  for (const table of model) {
    random.times(random.below(3), () => addReference(random, table, random.pick(model), false));
    random.times(random.below(3), (i) => (table.checks[`check${i}`] = randomCheck(random, table)));
    random.times(random.below(3), (i) => (table.indexes[`${table.name}_i${i}`] = randomIndex(random, table)));
  }
  return model;
}

export const columnInput = ({ name: _name, pool: _pool, type, nullable, ...rest }: ModelColumn) => ({
  type: nullable ? `${type}?` : type,
  ...rest,
});

export const referencesInput = (references: readonly ModelReference[]) =>
  Object.fromEntries(references.map(({ name, isActive: _isActive, ...rest }) => [name, rest]));

/** The commands that create the tables. A reference to a later table is added once that table exists. */
export function createCommands(model: Model): Members[] {
  const active = (table: ModelTable, isLater: boolean) =>
    table.references.filter((each) => each.isActive && each.table > table.name === isLater);
  const create = (table: ModelTable) => ({
    type: 'CreateTable',
    table: table.name,
    columns: Object.fromEntries(table.columns.map((column) => [column.name, columnInput(column)])),
    primaryKey: table.primaryKey,
    references: referencesInput(active(table, false)),
    checks: table.checks,
  });
  const complete = (table: ModelTable) => [
    ...Object.entries(table.indexes).map(([index, rest]) => ({
      type: 'CreateIndex',
      table: table.name,
      index,
      ...rest,
    })),
    ...active(table, true).map((each) => ({
      type: 'AlterTable',
      table: table.name,
      addReferences: referencesInput([each]),
    })),
  ];
  return [...model.map(create), ...model.flatMap(complete)];
}
