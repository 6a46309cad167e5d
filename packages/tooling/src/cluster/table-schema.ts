import {
  type ColumnType,
  computedTypes,
  type Query,
  splitAggregates,
  termsIn,
  withCountsComputed,
} from '@kimberlite/kernel';
import { isAccessCode, reportOf } from '../failure.ts';
import { ask, type Reader } from './ask.ts';

type Row = Readonly<Record<string, unknown>>;

/** A column as `$tables` shows it. `type` ends with ? where the column is nullable. */
export interface ColumnShape {
  readonly name: string;
  readonly type: string;
  readonly default?: unknown;
  readonly generated?: string;
  readonly lastId?: number;
  readonly values?: readonly string[];
}

export interface TableColumn {
  readonly name: string;
  readonly type: ColumnType;
  readonly nullable: boolean;
  readonly hasDefault: boolean;
  /** The highest id that a generated id column has held. 0 for other columns. */
  readonly lastId: number;
  readonly generated?: string;
  /** The allowed values, if the column lists them. */
  readonly values?: readonly string[];
}

export interface TableSchema {
  readonly columns: readonly TableColumn[];
  readonly primaryKey: readonly string[];
  readonly rows: number;
  /** The position of its CreateTable. */
  readonly created: number;
}

/** The types of an answer's columns, in their order. */
export type ColumnTypes = ReadonlyMap<string, ColumnType>;

/** Reads a row of `$tables`, or a CreateTable command that was made from one. */
export function schemaOf(row: Row): TableSchema {
  const columns = row['columns'] as readonly ColumnShape[];
  return {
    columns: columns.map((column) => ({
      name: column.name,
      type: column.type.replace('?', '') as ColumnType,
      nullable: column.type.endsWith('?'),
      hasDefault: 'default' in column || column.generated === 'now' || column.generated === 'uuid',
      lastId: column.lastId ?? 0,
      ...(column.generated !== undefined && { generated: column.generated }),
      ...(column.values !== undefined && { values: column.values }),
    })),
    primaryKey: row['primaryKey'] as readonly string[],
    rows: Number(row['rows'] ?? 0),
    created: Number(row['created'] ?? 0),
  };
}

export const typesOf = ({ columns }: TableSchema): ColumnTypes =>
  new Map(columns.map(({ name, type }) => [name, type]));

/** The timestamp columns of system tables, which no catalogue lists. */
const systemTimestamps: ReadonlyMap<string, readonly string[]> = new Map([
  ['$actions', ['startedAt', 'dueAt']],
  ['$revocations', ['revokedAt', 'expiresAt']],
  ['$sessions', ['lastAt']],
  ['$timers', ['dueAt', 'scheduledAt', 'lastRunAt', 'failedDueAt']],
]);

async function catalogueRow(reader: Reader, tenantId: number, kind: string, name: string): Promise<Row | undefined> {
  try {
    return (await ask(reader, { tenantId, table: `$${kind}s`, where: { [kind]: name } })).rows[0];
  } catch (error) {
    // Treat a refusal as a missing row. A token for a projection, for example, need not cover its source table.
    const { code } = reportOf(error);
    if (isAccessCode(code) || code === 'TenantNotFound' || code === 'InvalidCommand') return undefined;
    throw error;
  }
}

/** Whether queries can use `at`. Projections and system tables have no history. */
export const hasHistory = async (reader: Reader, tenantId: number, table: string): Promise<boolean> =>
  !table.startsWith('$') && (await catalogueRow(reader, tenantId, 'table', table)) !== undefined;

function groupedTypes(types: ColumnTypes, { groupBy, aggregates }: Row): ColumnTypes {
  if (groupBy === undefined && aggregates === undefined) return types;
  const grouped = new Map<string, ColumnType>();
  for (const by of (groupBy ?? []) as NonNullable<Query['groupBy']>) {
    if (typeof by === 'string') grouped.set(by, types.get(by) ?? 'text');
    else grouped.set(by.as ?? by.column, 'timestamp');
  }
  const { folded, computed } = splitAggregates((aggregates ?? {}) as Query['aggregates']);
  for (const [name, aggregate] of Object.entries(folded)) {
    const [fold, column] = Object.entries(aggregate as object)[0] ?? [];
    const source = types.get(String(column));
    const keepsType = fold === 'min' || fold === 'max' || ((fold === 'sum' || fold === 'avg') && source !== 'int');
    grouped.set(name, keepsType && source !== undefined ? source : fold === 'avg' ? 'float' : 'int');
  }
  return new Map([...grouped, ...computedTypes(computed, (term) => grouped.get(String(term)))]);
}

/** The column types of a table or projection. Empty if there is none, or the token may not read its definition. */
export async function tableTypes(reader: Reader, tenantId: number, table: string): Promise<ColumnTypes> {
  if (table.startsWith('$')) return new Map(systemTimestamps.get(table)?.map((name) => [name, 'timestamp']));
  const row = await catalogueRow(reader, tenantId, 'table', table);
  if (row !== undefined) return typesOf(schemaOf(row));
  const projection = await catalogueRow(reader, tenantId, 'projection', table);
  if (projection === undefined) return new Map();
  return groupedTypes(await tableTypes(reader, tenantId, String(projection['table'])), projection);
}

/** The type of the column at the end of a path through references. */
async function pathType(
  reader: Reader,
  tenantId: number,
  table: string,
  path: string,
): Promise<ColumnType | undefined> {
  const row = await catalogueRow(reader, tenantId, 'table', table);
  if (row === undefined) return undefined;
  const references = Object.entries((row['references'] ?? {}) as Readonly<Record<string, { readonly table: string }>>);
  let type = typesOf(schemaOf(row)).get(path);
  for (const [name, reference] of references.sort(([a], [b]) => b.length - a.length)) {
    if (path.startsWith(`${name}.`))
      type ??= await pathType(reader, tenantId, reference.table, path.slice(name.length + 1));
  }
  return type;
}

/** The column types of the answer to a valid query. The SDK's answers do not carry them. A relation counts as json. */
export async function answerTypes(reader: Reader, query: Row): Promise<ColumnTypes> {
  const {
    tenantId,
    table,
    select = ['*'],
    groupBy,
    aggregates,
    computed,
    with: related = {},
  } = withCountsComputed(query as unknown as Query);
  const own = new Map(await tableTypes(reader, tenantId, table));
  const known = new Map(own);
  const folded = Object.values(aggregates ?? {}).flatMap((fold) => (fold === 'count' ? [] : Object.values(fold)));
  for (const name of [...select, ...(groupBy ?? []), ...folded, ...termsIn(computed)]) {
    if (typeof name !== 'string' || known.has(name) || !name.includes('.')) continue;
    const type = await pathType(reader, tenantId, table, name);
    if (type !== undefined) known.set(name, type);
  }
  // Treat an operand of unknown type as json. In a valid query, it can only be a path into a JSON column.
  for (const [name, type] of computedTypes(computed, (term) => known.get(String(term)) ?? 'json')) {
    own.set(name, type);
    known.set(name, type);
  }
  const all = groupedTypes(known, query);
  const names = select.flatMap((name) => (name === '*' ? [...(all === known ? own : all).keys()] : [name]));
  const types = new Map(names.map((name) => [name, name === '$expiresAt' ? 'timestamp' : (all.get(name) ?? 'text')]));
  for (const name of Object.keys(related)) types.set(name, 'json');
  return types;
}
