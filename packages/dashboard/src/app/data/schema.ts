import type { Row, Value } from '@kimberlite/client';
import type { Reference } from '@kimberlite/kernel';
import type { Reader } from './reader.ts';
import type { Column } from './values.ts';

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
  /** Conditions by name. */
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

function columnOf({ name, type, default: given, generated, values }: ColumnEntry): SchemaColumn {
  const note = generated ? `generated: ${generated}` : given === undefined ? '' : `default: ${JSON.stringify(given)}`;
  return { name, type: type.replace('?', ''), isNullable: type.endsWith('?'), note, values };
}

function tableSchema(row: Row, indexes: readonly Row[]): TableSchema {
  const columns = (row['columns'] as unknown as readonly ColumnEntry[]).map(columnOf);
  const key = (row['primaryKey'] as readonly string[]).flatMap((name) => columns.filter((each) => each.name === name));
  // Nodes of earlier releases have neither.
  const { references = {}, checks = {} } = row as Partial<Pick<TableSchema, 'references' | 'checks'>>;
  const [rows, rowBytes] = [Number(row['rows']), Number(row['rowBytes'])];
  return { type: 'table', columns, key, rows, rowBytes, indexes, references, checks };
}

function projectionSchema(row: Row): ProjectionSchema {
  const names = [...(row['groupBy'] as readonly string[]), ...Object.keys(row['aggregates'] ?? {})];
  // `$projections` does not give the types.
  return { type: 'projection', columns: names.map((name) => ({ name, type: '' })), table: String(row['table']) };
}

/** Asks by name, which is all that a token for some tables may do. */
export async function loadSchema(
  reader: Reader,
  tenantId: number,
  name: string,
  signal: AbortSignal,
): Promise<TableSchema | ProjectionSchema> {
  const read = async (table: string, column: string): Promise<readonly Row[]> =>
    (await reader.query({ tenantId, table, where: { [column]: name } }, signal)).rows;
  const [[table], indexes] = await Promise.all([read('$tables', 'table'), read('$indexes', 'table')]);
  if (table !== undefined) return tableSchema(table, indexes);
  const [projection] = await read('$projections', 'projection');
  if (projection !== undefined) return projectionSchema(projection);
  throw new Error(`Tenant ${tenantId} has no table or projection named "${name}".`);
}
