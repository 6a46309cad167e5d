import { askWhole, fail, listTables, listTenants, type Reader } from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';

type Row = Readonly<Record<string, unknown>>;

/** A table to export, with the commands that recreate it. Progress files store these fields. */
export interface ExportedTable {
  readonly tenantId: number;
  readonly table: string;
  readonly create: Row;
  /**
   * The commands after the rows. Indexes and projections come there because building one once is cheaper than updating it.
   * A tenant's quotas follow its last table, because its rows may exceed them.
   */
  readonly behind: readonly Row[];
}

/** The row's non-null values under these names. */
const given = (row: Row, names: readonly string[]): Row =>
  Object.fromEntries(names.filter((name) => (row[name] ?? null) !== null).map((name) => [name, row[name]]));

const quotas = ['quotaBytes', 'quotaRows', 'quotaTables', 'quotaCommandsPerSecond', 'idempotencyWindow'];
const retention = ['retainBytes', 'retainSeconds'];

/** The command that restores these settings, if the tenant has any of them. */
function setting(type: 'SetQuota' | 'SetRetention', tenant: Row, names: readonly string[]): readonly Row[] {
  const set = given(tenant, names);
  return Object.keys(set).length === 0 ? [] : [{ type, tenantId: tenant['tenantId'], ...set }];
}

const createTable = ({ tenantId, table, columns, primaryKey }: Row): Row => ({
  type: 'CreateTable',
  tenantId,
  table,
  columns: Array.isArray(columns) ? columns.map(withDefault) : columns,
  primaryKey,
});

/** The catalogue shows a nested default as text. A default that does not parse as JSON is plain text. */
function withDefault(column: Row): Row {
  const { type, default: given } = column;
  if (typeof type !== 'string' || !type.startsWith('json') || typeof given !== 'string') return column;
  const nested = /^[[{]/.test(given) ? parseJson(given) : null;
  return nested?.ok === true ? { ...column, default: nested.value } : column;
}

interface Wanted {
  readonly tenantId: number | undefined;
  readonly tables: readonly string[];
}

interface Schema {
  readonly tenants: readonly Row[];
  readonly tables: readonly ExportedTable[];
  readonly position: number;
}

/** The schema without what writes change: the position and the `lastId` of generated columns. */
const definitionsOf = ({ tenants, tables }: Schema): string =>
  JSON.stringify({ tenants, tables }, (_, value: Row | null) =>
    value?.['generated'] === 'id' ? { ...value, lastId: 0 } : value,
  );

/** Times that the schema is read again before an export gives up on a cluster whose schema keeps changing. */
const rereadsMax = 10;

/**
 * The schema, and a position at which it was in force. Catalogues cannot be read at a past position, so the schema is read
 * until two readings agree.
 */
export async function readStableSchema(client: Reader, wanted: Wanted): Promise<Schema> {
  let before = await readSchema(client, wanted);
  for (let i = 0; i < rereadsMax; i++) {
    const after = await readSchema(client, wanted);
    // The later reading has the higher `lastId`, which covers every row up to the earlier position.
    if (definitionsOf(after) === definitionsOf(before)) return { ...after, position: before.position };
    before = after;
  }
  throw fail('SchemaChanging', 'The schema kept changing while the export read it.', 'Retry, or export fewer tables.');
}

/** The selected tenants and tables, in an order in which they can be created. */
async function readSchema(client: Reader, { tenantId, tables }: Wanted): Promise<Schema> {
  const tenants = (await listTenants(client, tenantId)).rows.filter(
    (row) => tenantId === undefined || row['tenantId'] === tenantId,
  );
  const listed = await listTables(client, tenantId);
  const found = listed.rows.filter((row) => tables.length === 0 || tables.includes(String(row['table'])));
  const lastTables = new Map(found.map((row) => [row['tenantId'], row]));
  const owners = [...lastTables.keys()];
  const derived = (await Promise.all(owners.map((owner) => readDerived(client, Number(owner))))).flat();
  const quotasOf = (tenant: Row): readonly Row[] => setting('SetQuota', tenant, quotas);
  return {
    position: listed.position,
    // A token for some tables sees only its tenant's id, which is not enough to create it.
    tenants: tenants
      .filter((tenant) => 'name' in tenant)
      .flatMap((tenant) => [
        { type: 'CreateTenant', tenantId: tenant['tenantId'], name: tenant['name'] },
        ...setting('SetRetention', tenant, retention),
        ...(lastTables.has(tenant['tenantId']) ? [] : quotasOf(tenant)),
      ]),
    tables: found.map((row) => ({
      tenantId: Number(row['tenantId']),
      table: String(row['table']),
      create: createTable(row),
      behind: [
        ...derived.filter(({ tenantId, table }) => tenantId === row['tenantId'] && table === row['table']),
        ...tenants.filter(({ tenantId }) => lastTables.get(tenantId) === row).flatMap(quotasOf),
      ],
    })),
  };
}

/** The commands that create the indexes and projections of a tenant. */
async function readDerived(client: Reader, tenantId: number): Promise<readonly Row[]> {
  const indexes = await askWhole(client, { tenantId, table: '$indexes' });
  const projections = await askWhole(client, { tenantId, table: '$projections' });
  return [
    ...indexes.rows.map(({ index, table, columns, unique }) => ({
      type: 'CreateIndex',
      tenantId,
      table,
      index,
      columns,
      unique,
    })),
    ...projections.rows.map(({ projection, table, where, groupBy, aggregates }) => ({
      type: 'CreateProjection',
      tenantId,
      projection,
      table,
      ...(where === null ? {} : { where }),
      groupBy,
      aggregates,
    })),
  ];
}
