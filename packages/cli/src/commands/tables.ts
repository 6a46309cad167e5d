import { escapeControls } from '@kimberlite/base';
import { timestampText } from '@kimberlite/import-export/text';
import {
  ask,
  askWhole,
  type ColumnShape,
  fail,
  grantOf,
  listTables,
  type QueryDocument,
  type Reader,
  scopedReader,
  withClient,
  withStringDefaults,
} from '@kimberlite/tooling';
import type { Reference } from '@kimberlite/kernel';
import { listedDefault } from '@kimberlite/wire';
import type { Command } from 'commander';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { rowsTable } from '../rows-table.ts';
import { line } from '../terminal.ts';
import { printAnswer } from './query.ts';

interface Flags extends ClusterOptions {
  readonly tenant?: number;
}

const tenantNumber = wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER);
type Row = Readonly<Record<string, unknown>>;

export function addTables(program: Command, context: Context): void {
  const command = withCluster(program.command('tables'))
    .summary('list tables')
    .description('List the tables of one tenant or of all tenants.')
    .option('--tenant <n>', "list only this tenant's tables", tenantNumber)
    .action(async (flags: Flags) => {
      const document = await withCatalogue(context, flags, (client) => listTables(client, flags.tenant));
      if (flags.json === true) return printJson(context, document);
      if (document.rows.length === 0)
        line(context.terminal.err, 'No tables yet. `kimberlite exec --help` shows how to create one.');
      else printAnswer(context.terminal, { ...document, rows: document.rows.map(shortTable) });
    });
  examples(command, [
    ['list all tables', 'kimberlite tables'],
    ['list the tables of tenant 1', 'kimberlite tables --tenant 1'],
  ]);
}

export function addDescribe(program: Command, context: Context): void {
  const command = withCluster(program.command('describe'))
    .summary("show a table's columns, constraints, indexes and projections")
    .description("Show a table's schema. Without --tenant, all tenants are searched.")
    .argument('<table>', 'describe this table')
    .option('--tenant <n>', 'search only this tenant', tenantNumber)
    .action(async (table: string, flags: Flags) => {
      const found = await withCatalogue(context, flags, (client) => describe(client, table, flags.tenant));
      if (flags.json === true) printJson(context, found);
      else printDescription(context, found);
    });
  examples(command, [['describe a table of tenant 1', 'kimberlite describe patients --tenant 1']]);
}

function withCatalogue<T>(context: Context, flags: Flags, work: (client: Reader) => Promise<T>): Promise<T> {
  const endpoints = endpointsOf(context, flags);
  return withClient(endpoints, (client) => work(scopedReader(client, grantOf(endpoints))));
}

export interface Description {
  readonly tenantId: number;
  readonly table: Row;
  readonly indexes: readonly Row[];
  readonly projections: readonly Row[];
}

export async function describe(client: Reader, table: string, tenantId: number | undefined): Promise<Description> {
  const { rows } = await listTables(client, tenantId);
  const found = rows.filter((row) => nameOf(row) === table);
  const [first, second] = found;
  if (first === undefined) {
    const owners = new Set(rows.map((row) => Number(row['tenantId'])));
    for (const owner of owners) await refuseProjection(client, owner, table);
    const known = rows.map(nameOf).filter((name) => name !== undefined);
    const fix =
      known.length === 0
        ? 'There are no tables yet.'
        : `Available tables: ${[...new Set(known)].slice(0, 20).join(', ')}.`;
    throw fail(
      'TableNotFound',
      `There is no table "${table}"${tenantId === undefined ? '' : ` in tenant ${tenantId}`}.`,
      fix,
    );
  }
  if (second !== undefined) {
    const tenants = found.map((row) => String(row['tenantId'])).join(', ');
    throw fail('TenantNeeded', `Several tenants have a table "${table}": ${tenants}.`, 'Select one with --tenant.');
  }
  const owner = Number(first['tenantId']);
  const indexes = await askWhole(client, { tenantId: owner, table: '$indexes' });
  const projections = await askWhole(client, { tenantId: owner, table: '$projections' });
  const ofTable = ({ rows }: QueryDocument): readonly Row[] => rows.filter((row) => row['table'] === table);
  return {
    tenantId: owner,
    table: await withStringDefaults(client, first),
    indexes: ofTable(indexes),
    projections: ofTable(projections),
  };
}

/**
 * Throws if the name is a projection's. The error points to the source table, whose description includes the
 * projection.
 */
async function refuseProjection(client: Reader, tenantId: number, projection: string): Promise<void> {
  const { rows } = await ask(client, { tenantId, table: '$projections', where: { projection } });
  const [found] = rows;
  if (found === undefined) return;
  const fix = `Describe that table instead: kimberlite describe ${String(found['table'])} --tenant ${tenantId}`;
  throw fail('TableNotFound', `"${projection}" is a projection of the table "${String(found['table'])}".`, fix);
}

const nameOf = (row: Row): string | undefined => {
  const name = row['table'] ?? row['name'];
  return typeof name === 'string' ? name : undefined;
};

function columnsOf(row: Row): readonly ColumnShape[] {
  const { columns } = row;
  return Array.isArray(columns) ? (columns as readonly ColumnShape[]) : [];
}

/** The references or checks of a row of `$tables`. Nodes before protocol version 3 list none. */
const named = <T>(constraints: unknown): [string, T][] => Object.entries(constraints ?? {});

/**
 * A table on one line, with its columns in the REPL's syntax. Constraints and an alteration appear only if it has them.
 */
export function shortTable({ references, checks, alteringSince, lastFailure: _lastFailure, ...row }: Row): Row {
  const parents = named<Reference>(references).map(([name, { table }]) => `${name}:${table}`);
  const checkNames = named(checks).map(([name]) => name);
  const columns = columnsOf(row).map(({ name, type }) => `${name}:${type}`);
  const { primaryKey } = row;
  const key = Array.isArray(primaryKey) ? primaryKey.join(', ') : primaryKey;
  return {
    ...row,
    columns: columns.join(' '),
    primaryKey: key,
    ...(parents.length > 0 && { references: parents.join(' ') }),
    ...(checkNames.length > 0 && { checks: checkNames.join(' ') }),
    ...(alteringSince != null && { alteringSince }),
  };
}

function defaultText(column: ColumnShape, table: Row): string {
  const { type, generated } = column;
  const value = listedDefault(column, table);
  if (generated !== undefined) return generated === 'now' ? 'commit time' : `generated ${generated}`;
  if (value === undefined) return '';
  return type.startsWith('timestamp') && value !== null ? timestampText(String(value)) : JSON.stringify(value);
}

/** The alteration that is checking rows, and the last one that failed in the background. */
function alterationLines({ alteringSince, lastFailure }: Row): string[] {
  const failure = lastFailure as { readonly position: number; readonly code: string; readonly problem: string } | null;
  return [
    ...(alteringSince == null
      ? []
      : [`being altered since position ${String(alteringSince)}: the new schema applies once all rows are checked`]),
    ...(failure == null
      ? []
      : [`the alteration at position ${failure.position} failed with ${failure.code}: ${failure.problem}`]),
  ];
}

export function printDescription(context: Context, { tenantId, table, indexes, projections }: Description): void {
  const { terminal } = context;
  const { primaryKey } = table;
  line(terminal.out, `${terminal.colors.bold(nameOf(table) ?? '')} of tenant ${tenantId}`);
  line(terminal.out, `primary key: ${Array.isArray(primaryKey) ? primaryKey.join(', ') : String(primaryKey)}`);
  for (const text of alterationLines(table)) line(terminal.out, escapeControls(text));
  const columns = columnsOf(table).map((column) => ({
    column: column.name,
    type: column.type.replace('?', ''),
    nullable: column.type.endsWith('?') ? 'yes' : 'no',
    default: defaultText(column, table),
    ...(column.values && { values: column.values.map((value) => JSON.stringify(value)).join(', ') }),
  }));
  line(terminal.out, rowsTable(terminal, columns));
  const references = named<Reference>(table['references']).map(([reference, { columns, table: to, ...others }]) => ({
    reference,
    columns: columns.join(', '),
    to,
    ...others,
  }));
  const checks = named(table['checks']).map(([check, condition]) => ({ check, condition }));
  const derived = [indexes, projections].map((rows) => rows.map(({ table: _table, ...rest }) => rest));
  for (const rows of [references, checks, ...derived]) {
    if (rows.length === 0) continue;
    line(terminal.out);
    line(terminal.out, rowsTable(terminal, rows));
  }
}
