import type { Plan } from '@kimberlite/kernel';
import { toJson } from '@kimberlite/wire';
import type { Command } from 'commander';
import { asQuery, type Database, readArgument, withClient } from '../cluster.ts';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson, withCluster } from '../context.ts';
import { UsageFailure } from '../failure.ts';
import { rowsTable } from '../rows-table.ts';
import { line, type Terminal } from '../terminal.ts';

/** All that reading needs of a client. */
export type Reader = Pick<Database, 'query'>;

/** The output of `query --json`. */
export interface QueryDocument {
  readonly rows: readonly Readonly<Record<string, unknown>>[];
  readonly cursor?: string;
  readonly position: number;
  readonly timestamp: number;
  /** The query plan. Present only if the query sets `explain`. */
  readonly plan?: Plan;
}

export function addQuery(program: Command, context: Context): void {
  const command = withCluster(program.command('query'))
    .summary('read rows of a table')
    .description(
      'Read rows of a table. Unless the query sets `at`, the result reflects every write acknowledged before the call.',
    )
    .argument(
      '<json>',
      'run { tenantId, table, where?, groupBy?, aggregates?, select?, orderBy?, limit?, cursor?, at?, explain? }; - reads stdin',
    )
    .action(async (argument: string, options: ClusterOptions) => {
      const query = queryOf(await readArgument(context, argument));
      const document = await withClient(endpointsOf(context, options), (client) => ask(client, query));
      if (options.json === true) printJson(context, document);
      else printAnswer(context.terminal, document);
    });
  examples(command, [
    ['read the first 1000 rows', `kimberlite query '{"tenantId":1,"table":"patients"}'`],
    [
      'filter rows (operators: eq ne lt lte gt gte in prefix, and/or/not)',
      `kimberlite query '{"tenantId":1,"table":"patients","where":{"name":{"gte":"A"}},"orderBy":["name"],"limit":10}'`,
    ],
    ["include each row's version", `kimberlite query '{"tenantId":1,"table":"patients","select":["id","$version"]}'`],
    ['read the table as of position 4711', `kimberlite query '{"tenantId":1,"table":"patients","at":4711}'`],
    [
      'show which index the query uses',
      `kimberlite query '{"tenantId":1,"table":"patients","where":{"name":"Ada"},"explain":true}'`,
    ],
    ['list the tenants', `kimberlite query '{"tenantId":0,"table":"$tenants"}'`],
  ]);
}

export function queryOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return { ...value };
  throw new UsageFailure('A query must be a JSON object such as {"tenantId":1,"table":"patients"}.');
}

export async function ask(client: Reader, query: unknown): Promise<QueryDocument> {
  const { rows, ...rest } = await client.query(asQuery(query));
  // Through JSON's edge: an int beyond 2^53 becomes a decimal string, bytes base64.
  return { ...rest, rows: rows.map((row) => jsonRow(row)) };
}

function jsonRow(row: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, toJson(value)]));
}

function describePlan({ access, index, sorted, examined }: Plan): string {
  const how = { 'primary-key': 'by the primary key', index: `by the index ${index}`, scan: 'by a full scan' };
  return `Found ${how[access]}: ${examined} examined${sorted ? ', then sorted' : ''}`;
}

export function printAnswer(terminal: Terminal, document: QueryDocument): void {
  const { rows, cursor, position, timestamp, plan } = document;
  if (rows.length > 0) line(terminal.out, rowsTable(terminal, rows));
  const when = timestamp > 0 ? `, ${new Date(timestamp / 1000).toISOString()}` : '';
  line(
    terminal.err,
    terminal.colors.dim(`${rows.length} ${rows.length === 1 ? 'row' : 'rows'}, as of position ${position}${when}`),
  );
  if (plan !== undefined) line(terminal.err, terminal.colors.dim(describePlan(plan)));
  if (cursor !== undefined)
    line(terminal.err, terminal.colors.dim(`More rows may follow. Repeat the query with "cursor":"${cursor}"`));
}
