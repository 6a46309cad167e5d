import { writeQueryCsv } from '@kimberlite/import-export/export';
import type { Plan } from '@kimberlite/kernel';
import {
  answerTypes,
  ask,
  type ColumnTypes,
  counted,
  type QueryDocument,
  type Reader,
  UsageFailure,
  withClient,
} from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson, withCluster } from '../context.ts';
import { readArgument } from '../json-argument.ts';
import { rowsTable } from '../rows-table.ts';
import { line, stdoutOf, type Terminal } from '../terminal.ts';

type Query = Readonly<Record<string, unknown>>;

interface Flags extends ClusterOptions {
  readonly format?: 'table' | 'csv';
  readonly bom?: boolean;
}

export function addQuery(program: Command, context: Context): void {
  const command = withCluster(program.command('query'))
    .summary('read rows of a table')
    .description(
      'Read rows of a table. Unless the query sets `at`, the result reflects every write acknowledged before the call.',
    )
    .argument(
      '<json>',
      'run { tenantId, table, computed?, where?, search?, groupBy?, aggregates?, having?, with?, select?, orderBy?, limit?, offset?, cursor?, at?, explain? }; - reads stdin',
    )
    .addOption(
      new Option(
        '--format <format>',
        'print a table, or CSV with every page unless the query sets a limit (default: table)',
      )
        .choices(['table', 'csv'])
        .conflicts('json'),
    )
    .option('--bom', 'start CSV with a byte order mark, which Excel needs to read UTF-8')
    .action(async (argument: string, flags: Flags) => {
      const { terminal } = context;
      if (flags.bom === true && flags.format !== 'csv') throw new UsageFailure('--bom needs --format csv.');
      const query = queryOf(await readArgument(context, argument));
      await withClient(endpointsOf(context, flags), async (client) => {
        if (flags.json === true) return printJson(context, await ask(client, query));
        if (flags.format !== 'csv') return printQuery(terminal, client, query);
        const { count, last } = await writeQueryCsv(stdoutOf(terminal), client, query, flags.bom === true);
        if (terminal.lost() === null) printSummary(terminal, count, last);
      });
    });
  examples(command, [
    ['read the first 1000 rows', `kimberlite query '{"tenantId":1,"table":"patients"}'`],
    [
      'filter rows (operators: eq ne lt lte gt gte in prefix contains, and/or/not)',
      `kimberlite query '{"tenantId":1,"table":"patients","where":{"name":{"gte":"A"}},"orderBy":["name"],"limit":10}'`,
    ],
    [
      'search a text index',
      `kimberlite query '{"tenantId":1,"table":"articles","search":{"index":"words","text":"green tea"}}'`,
    ],
    ["include each row's version", `kimberlite query '{"tenantId":1,"table":"patients","select":["id","$version"]}'`],
    [
      'include related rows',
      `kimberlite query '{"tenantId":1,"table":"orders","with":{"customer":true,"lines":{"limit":5}}}'`,
    ],
    ['read the table as of position 4711', `kimberlite query '{"tenantId":1,"table":"patients","at":4711}'`],
    [
      'show which index the query uses',
      `kimberlite query '{"tenantId":1,"table":"patients","where":{"name":"Ada"},"explain":true}'`,
    ],
    [
      'save all matching rows as CSV',
      `kimberlite query '{"tenantId":1,"table":"patients"}' --format csv > patients.csv`,
    ],
    ['list the tenants', `kimberlite query '{"tenantId":0,"table":"$tenants"}'`],
  ]);
}

export function queryOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return { ...value };
  throw new UsageFailure('A query must be a JSON object such as {"tenantId":1,"table":"patients"}.');
}

function describePlan({ access, index, sorted, examined }: Plan): string {
  const how = { 'primary-key': 'by the primary key', index: `by the index ${index}`, scan: 'by a full scan' };
  return `Found ${how[access]}: ${examined} examined${sorted ? ', then sorted' : ''}`;
}

/** Runs a query and prints its answer for a person. */
export async function printQuery(terminal: Terminal, client: Reader, query: Query): Promise<void> {
  const document = await ask(client, query);
  printAnswer(terminal, document, document.rows.length > 0 ? await answerTypes(client, query) : undefined);
}

export function printAnswer(terminal: Terminal, document: QueryDocument, types?: ColumnTypes): void {
  const { rows } = document;
  if (rows.length > 0) line(terminal.out, rowsTable(terminal, rows, types));
  printSummary(terminal, rows.length, document);
}

function printSummary(terminal: Terminal, count: number, { cursor, position, timestamp, plan }: QueryDocument): void {
  const when = timestamp > 0 ? `, ${new Date(timestamp / 1000).toISOString()}` : '';
  line(terminal.err, terminal.colors.dim(`${counted(count, 'row')}, as of position ${position}${when}`));
  if (plan !== undefined) line(terminal.err, terminal.colors.dim(describePlan(plan)));
  if (cursor !== undefined)
    line(terminal.err, terminal.colors.dim(`More rows may follow. Repeat the query with "cursor":"${cursor}"`));
}
