import type { Row, Value } from '@kimberlite/client';
import type { Reference } from '@kimberlite/kernel';
import { listedDefault, needsStringDefaults } from '@kimberlite/wire';
import { hasCode, type Reader } from './reader.ts';
import { type Column, textOf } from './values.ts';

export interface SchemaColumn extends Column {
  readonly isNullable: boolean;
  /** Its default, or how it is generated. */
  readonly note: string;
  /** The only values that it accepts, if it lists them. */
  readonly values: readonly string[] | undefined;
}

export interface TableSchema {
  readonly type: 'table';
  readonly columns: readonly SchemaColumn[];
  readonly key: readonly Column[];
  readonly rows: number;
  readonly rowBytes: number;
  /** Rows of `$indexes`. */
  readonly indexes: readonly Row[];
  readonly references: Readonly<Record<string, Reference>>;
  /** The conditions of the table's check constraints, by constraint name. */
  readonly checks: Row;
}

export interface ProjectionSchema {
  readonly type: 'projection';
  readonly columns: readonly Column[];
  /** The table that it summarizes. */
  readonly table: string;
}

/** An element of `columns` in `$tables`. */
interface ColumnEntry {
  readonly name: string;
  readonly type: string;
  readonly default?: Value;
  readonly generated?: string;
  readonly values?: readonly string[];
}

function defaultText(column: ColumnEntry, table: Row): string {
  const value = listedDefault(column, table) as Value;
  const type = column.type.replace('?', '');
  if (type === 'timestamp' && typeof value === 'string') return textOf(BigInt(value), type);
  return type === 'text' || type === 'bytes' ? JSON.stringify(value) : textOf(value, type);
}

function columnOf(column: ColumnEntry, table: Row): SchemaColumn {
  const { name, type, default: given, generated, values } = column;
  const note = generated
    ? `generated: ${generated}`
    : given === undefined
      ? ''
      : `default: ${defaultText(column, table)}`;
  return { name, type: type.replace('?', ''), isNullable: type.endsWith('?'), note, values };
}

function tableSchema(row: Row, indexes: readonly Row[]): TableSchema {
  const columns = (row['columns'] as unknown as readonly ColumnEntry[]).map((each) => columnOf(each, row));
  const key = (row['primaryKey'] as readonly string[]).flatMap((name) => columns.filter((each) => each.name === name));
  // Nodes of earlier releases list neither references nor checks.
  const { references = {}, checks = {} } = row as Partial<Pick<TableSchema, 'references' | 'checks'>>;
  const [rows, rowBytes] = [Number(row['rows']), Number(row['rowBytes'])];
  return { type: 'table', columns, key, rows, rowBytes, indexes, references, checks };
}

/** `$projections` gives no types, so they come from the `source` table's row in `$tables`, if there is one. */
function projectionSchema(row: Row, source: Row | undefined): ProjectionSchema {
  const known = source === undefined ? [] : tableSchema(source, []).columns;
  const typeOf = (name: unknown): string => known.find((column) => column.name === name)?.type ?? '';
  const groups = (row['groupBy'] as readonly string[]).map((name) => ({ name, type: typeOf(name) }));
  const aggregates = Object.entries(row['aggregates'] as Readonly<Record<string, 'count' | Row>>).map(
    ([name, fold]) => ({
      name,
      type: fold === 'count' ? 'int' : typeOf(fold['min'] ?? fold['max'] ?? fold['sum']),
    }),
  );
  return { type: 'projection', columns: [...groups, ...aggregates], table: String(row['table']) };
}

async function withStringDefaults(reader: Reader, tenantId: number, row: Row, signal: AbortSignal): Promise<Row> {
  if (!needsStringDefaults(row)) return row;
  const query = { tenantId, table: '$tables', where: { table: String(row['table']) }, select: ['stringDefaults'] };
  try {
    return { ...row, ...(await reader.query(query, signal)).rows[0] };
  } catch (error) {
    // Nodes before protocol version 4 lack the column.
    if (hasCode(error, 'ColumnNotFound')) return row;
    throw error;
  }
}

/**
 * Loads the schema of a table or projection. Each query filters the system table by name, because a token that is
 * limited to certain tables may not read it otherwise.
 */
export async function loadSchema(
  reader: Reader,
  tenantId: number,
  name: string,
  signal: AbortSignal,
): Promise<TableSchema | ProjectionSchema> {
  const read = async (table: string, column: string, value = name): Promise<readonly Row[]> =>
    (await reader.query({ tenantId, table, where: { [column]: value } }, signal)).rows;
  const [[table], indexes] = await Promise.all([read('$tables', 'table'), read('$indexes', 'table')]);
  if (table !== undefined) return tableSchema(await withStringDefaults(reader, tenantId, table, signal), indexes);
  const [projection] = await read('$projections', 'projection');
  if (projection === undefined) throw new Error(`Tenant ${tenantId} has no table or projection named "${name}".`);
  const [source] = await read('$tables', 'table', String(projection['table'])).catch((error: unknown) => {
    // Do without the column types if the token may read the projection but not its source table.
    if (hasCode(error, 'PermissionDenied')) return [];
    throw error;
  });
  return projectionSchema(projection, source);
}
