import { askWhole, fail, listTables, listTenants, type Reader, withStringDefaults } from '@kimberlite/tooling';
import { listedDefault } from '@kimberlite/wire';
import { parentsFirst } from '../references/parents-first.ts';
import { referencesOf } from '../references/table-links.ts';

type Row = Readonly<Record<string, unknown>>;

/** A table to export, with the commands that recreate it. Progress files store these fields. */
export interface ExportedTable {
  readonly tenantId: number;
  readonly table: string;
  readonly create: Row;
  /**
   * The commands that follow the table's rows in the file. They create its indexes and projections, because building
   * those once is cheaper than updating them for each row. For a tenant's last table they also add the tenant's
   * references, so that the rows can be imported in any order.
   */
  readonly behind: readonly Row[];
  /**
   * Set if an exported table refers to this one. The rows' expiry times are then written after the commands that add
   * the references. If a row expired during the import before its references existed, its children would be orphaned.
   */
  readonly holdsExpiries?: true;
  /**
   * The tenant's final commands, which set its quotas. They come last because the rows may exceed the quotas. Only a
   * tenant's last table has this field.
   */
  readonly closing?: readonly Row[];
  /** The tables that it refers to and that the export leaves out, if any. */
  readonly missingParents?: readonly string[];
  /** Its unique indexes that failed to build, if any. They enforce nothing, and would stop an import. */
  readonly failedIndexes?: readonly string[];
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

const createTable = ({ tenantId, table, columns, primaryKey, checks, stringDefaults }: Row): Row => ({
  type: 'CreateTable',
  tenantId,
  table,
  columns: Array.isArray(columns) ? columns.map((column) => withDefault(column, { stringDefaults })) : columns,
  primaryKey,
  ...(Object.keys(checks ?? {}).length > 0 && { checks }),
});

function addReferences(row: Row): readonly Row[] {
  const { tenantId, table } = row;
  const references = referencesOf(row);
  return Object.keys(references).length === 0
    ? []
    : [{ type: 'AlterTable', tenantId, table, addReferences: references }];
}

const parentsOf = (row: Row): readonly string[] => [
  ...new Set(Object.values(referencesOf(row)).map(({ table }) => table)),
];

/**
 * One tenant's tables, parents first. That is the order in which tables that already have their references accept rows.
 */
function exportedTables(
  rows: readonly Row[],
  { commands, failed }: Derived,
  closing: readonly Row[],
): readonly ExportedTable[] {
  const places = new Map(rows.map((row, place) => [row['table'], place]));
  const parentPlaces = (place: number): readonly number[] =>
    parentsOf(rows[place] as Row).flatMap((parent) => places.get(parent) ?? []);
  const ordered = [...parentsFirst(rows.length, parentPlaces)].flat().map((place) => rows[place] as Row);
  const referenced = new Set(rows.flatMap(parentsOf));
  return ordered.map((row) => {
    const table = String(row['table']);
    const isLast = row === ordered.at(-1);
    const missingParents = parentsOf(row).filter((parent) => !places.has(parent));
    const failedIndexes = failed.filter((each) => each['table'] === table).map(({ index }) => String(index));
    return {
      tenantId: Number(row['tenantId']),
      table,
      create: createTable(row),
      behind: [
        ...commands.filter((each) => each['table'] === table),
        ...(isLast ? ordered.flatMap(addReferences) : []),
      ],
      ...(referenced.has(table) && { holdsExpiries: true }),
      ...(isLast && { closing }),
      ...(missingParents.length > 0 && { missingParents }),
      ...(failedIndexes.length > 0 && { failedIndexes }),
    };
  });
}

const withDefault = (column: Row, table: Row): Row =>
  'default' in column ? { ...column, default: listedDefault(column, table) } : column;

interface Wanted {
  readonly tenantId: number | undefined;
  readonly tables: readonly string[];
}

export interface Schema {
  readonly tenants: readonly Row[];
  readonly tables: readonly ExportedTable[];
  readonly position: number;
}

/**
 * Serializes a schema for comparison. It ignores the position and the `lastId` of generated columns, because ordinary
 * writes change those.
 */
const definitionsOf = ({ tenants, tables }: Schema): string =>
  JSON.stringify({ tenants, tables }, (_, value: Row | null) =>
    value?.['generated'] === 'id' ? { ...value, lastId: 0 } : value,
  );

/** Times that the schema is read again before an export gives up on a cluster whose schema keeps changing. */
const rereadsMax = 10;

/**
 * The schema, and a position at which it was in force. Catalogues cannot be read at a past position, so the schema is
 * read until two readings agree. `between` runs between them and chooses the position.
 */
export async function readStableSchema<T extends { readonly position: number }>(
  client: Reader,
  wanted: Wanted,
  between: (schema: Schema) => Promise<T>,
): Promise<Schema & T> {
  let before = await readSchema(client, wanted);
  for (let i = 0; i < rereadsMax; i++) {
    const chosen = await between(before);
    const after = await readSchema(client, wanted);
    // Return the second reading. Its `lastId` counters were read after the chosen position, so they cover the id of
    // every exported row.
    if (definitionsOf(after) === definitionsOf(before)) return { ...after, ...chosen };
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
  const owners = new Set(found.map((row) => row['tenantId']));
  const quotasOf = (tenant: Row): readonly Row[] => setting('SetQuota', tenant, quotas);
  const exported = [...owners].map(async (owner) => {
    const isOwn = (row: Row): boolean => row['tenantId'] === owner;
    const derived = await readDerived(client, Number(owner));
    const own: Row[] = [];
    for (const row of found.filter(isOwn)) own.push(await withStringDefaults(client, row));
    return exportedTables(own, derived, tenants.filter(isOwn).flatMap(quotasOf));
  });
  return {
    position: listed.position,
    // Write no CreateTenant if the tenant's name is missing. A token that is limited to certain tables sees only its
    // tenant's id.
    tenants: tenants
      .filter((tenant) => 'name' in tenant)
      .flatMap((tenant) => [
        { type: 'CreateTenant', tenantId: tenant['tenantId'], name: tenant['name'] },
        ...setting('SetRetention', tenant, retention),
        ...(owners.has(tenant['tenantId']) ? [] : quotasOf(tenant)),
      ]),
    tables: (await Promise.all(exported)).flat(),
  };
}

interface Derived {
  /** The commands that create the indexes and projections of a tenant. */
  readonly commands: readonly Row[];
  /** The rows of `$indexes` for unique indexes that failed to build, which `commands` leaves out. */
  readonly failed: readonly Row[];
}

const isFailedUnique = ({ unique, state }: Row): boolean => unique === true && state === 'failed';

async function readDerived(client: Reader, tenantId: number): Promise<Derived> {
  const indexes = await askWhole(client, { tenantId, table: '$indexes' });
  const projections = await askWhole(client, { tenantId, table: '$projections' });
  const kept = indexes.rows.filter((index) => !isFailedUnique(index));
  const commands = [
    ...kept.map(({ index, table, columns, unique, ignoreCase, search }) => ({
      type: 'CreateIndex',
      tenantId,
      table,
      index,
      columns,
      unique,
      ...(ignoreCase === true && { ignoreCase }),
      ...(search === true && { search }),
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
  return { commands, failed: indexes.rows.filter(isFailedUnique) };
}
