import { tokenIssuersOf } from '@kimberlite/backup';
import { escapeControls } from '@kimberlite/base';
import {
  importCommands,
  type ImportFile,
  importRows,
  type ImportSummary,
  openCommandFile,
  revocationChoices,
  type RowFlags,
  type RowsResult,
} from '@kimberlite/import-export';
import { counted, UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson, withCluster } from '../context.ts';
import { addRowFlags, checkNames, refuseRowFlags } from '../row-flags.ts';
import { rowsTable } from '../rows-table.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line, type Terminal } from '../terminal.ts';

type Flags = Partial<RowFlags> &
  ClusterOptions & { readonly hold?: boolean; readonly revocations?: (typeof revocationChoices)[number] };

export function addImport(program: Command, context: Context): void {
  const command = withCluster(program.command('import'))
    .summary('import rows from CSV or JSON, or the commands of an export')
    .description(
      'With --table, import plain rows from CSV, TSV, a JSON array or JSON lines. The whole file is checked before the first\n' +
        'write, and an ambiguous value is an error that names the flag to settle it.\n\n' +
        'Without --table, submit the commands in a JSON file, such as the output of `kimberlite export`, in order.\n' +
        'The import stops at the first rejected line and reports it. Later lines may already be applied; --resume skips them.\n' +
        'Existing tenants, tables and indexes are left unchanged, including tenant quotas and retention.\n' +
        'The import fails if one of them conflicts with the file, such as a table with another primary key.\n' +
        'It waits until added references and checks hold, and reports a row that violates one.\n' +
        'The timers of an export start once its rows and indexes are in place. Those that are overdue then run at once.\n' +
        'A line may hold an array of commands, which is not atomic.\n' +
        'After an interruption, some lines may be sent again. A repeated Upsert succeeds; a repeated Insert is rejected.',
    )
    .argument('<file>', 'read this file; - reads stdin')
    .option('--hold', 'run no timer or started action of the imported tenants until `kimberlite work release`')
    .addOption(
      new Option(
        '--revocations <which>',
        "import all or none of an export's revocations (default: all, unless the clusters share no key or identity provider)",
      )
        .choices(revocationChoices)
        .conflicts('table'),
    )
    .option('--resume', 'continue an interrupted import of this file')
    .action((name: string, flags: Flags) => {
      const file = { name, directory: context.directory, stdin: context.stdin };
      const { table } = flags;
      if (table !== undefined && flags.hold === true)
        throw new UsageFailure('--hold is for an export, and plain rows have no timers. Remove it.');
      if (table !== undefined) return runRows(context, file, { ...flags, table });
      refuseRowFlags(command);
      return runCommands(context, file, flags);
    });
  addRowFlags(command);
  examples(command, [
    ['see how a file would be read', 'kimberlite import movies.csv --tenant 1 --table movies --create --dry-run'],
    ['create a table from it', 'kimberlite import movies.csv --tenant 1 --table movies --create'],
    ['update rows from JSON', 'kimberlite import changes.json --tenant 1 --table movies --on-duplicate replace'],
    ['fill two tables that refer to each other', 'kimberlite import teams.csv --table teams --with staff=staff.csv'],
    ['import an export', 'kimberlite import all.jsonl'],
    ['import a compressed file', 'zcat all.jsonl.gz | kimberlite import -'],
  ]);
}

async function runCommands(context: Context, file: ImportFile, flags: Flags): Promise<void> {
  const { terminal } = context;
  const source = openCommandFile(file, flags);
  const endpoints = endpointsOf(context, flags);
  const revocations = { choice: flags.revocations, issuers: () => tokenIssuersOf(endpoints) };
  const options = { endpoints, flags, revocations, reporter: terminalReporter(terminal) };
  const done = await importCommands(source, options);
  const { lines, commands, alreadyThere, referencesLeftOut, timers, timersSetBefore, actions } = done;
  const andActions = actions === 0 ? '' : `; ${counted(actions, 'started action')} stored`;
  if (timersSetBefore > 0 && flags.resume !== true) {
    line(
      terminal.err,
      `Warning: an earlier import of this file set ${counted(timersSetBefore, 'timer')}, which this one left alone. It reset the rows to the file, including those that timers have changed. To start over, delete the tenant and import again.`,
    );
  }
  if (flags.json === true)
    return printJson(context, {
      ok: true,
      lines,
      alreadyThere,
      ...(referencesLeftOut.length > 0 && { referencesLeftOut }),
      ...(timers + timersSetBefore > 0 && { timers, timersSetBefore }),
      ...(actions > 0 && { actions }),
    });
  line(
    terminal.err,
    `${counted(commands, 'command')} imported${existing(alreadyThere)}${timers === 0 ? '' : `; ${counted(timers, 'timer')} set`}${andActions}`,
  );
}

const existing = (count: number): string => (count === 0 ? '' : `; ${count} already existed`);

async function runRows(context: Context, file: ImportFile, flags: Flags & RowFlags): Promise<void> {
  const { terminal } = context;
  checkNames(flags);
  const results = await importRows(file, {
    endpoints: endpointsOf(context, flags),
    flags,
    reporter: terminalReporter(terminal),
    onChecked: (summary) => {
      if (flags.json !== true) printSummary(terminal, summary, flags);
    },
  });
  if (flags.json !== true) return results.forEach((result) => printResult(terminal, result));
  const [first, ...others] = results.map(documentOf);
  printJson(context, { ...first, ...(others.length > 0 && { with: others }) });
}

/** Prints the columns if any is new or has another name than its header, and then the notes. */
function printSummary(terminal: Terminal, summary: ImportSummary, flags: RowFlags): void {
  const { columns, primaryKey, notes } = summary;
  if (flags.dryRun === true || columns.some(({ isNew, name, header }) => isNew || name !== header)) {
    const rows = columns.map(({ name, type, header, isNew }) => ({
      column: name,
      type,
      'in the file': header ?? '(row number)',
      '': [...(primaryKey.includes(name) ? ['primary key'] : []), ...(isNew ? ['new'] : [])].join(', '),
    }));
    line(terminal.out, rowsTable(terminal, rows));
  }
  for (const note of notes) line(terminal.err, escapeControls(note));
  const float = columns.find(({ name, isNew }) => isNew && summary.types.get(name) === 'float');
  if (float === undefined || flags.types?.some(([, type]) => type === 'float' || type === 'decimal')) return;
  line(
    terminal.err,
    `Sums of floats are rounded. For exact amounts such as money, pass --types ${float.name}=decimal.`,
  );
}

function documentOf(result: RowsResult): object {
  const { tenantId, table, rows, columns, primaryKey, notes } = result.summary;
  const document = { ok: true, tenantId, table, rows, columns, primaryKey, notes };
  return result.dryRun
    ? { ...document, dryRun: true, preview: result.preview }
    : { ...document, imported: result.imported, alreadyThere: result.alreadyThere };
}

function printResult(terminal: Terminal, result: RowsResult): void {
  const { tenantId, table, isNewTable, rows, types } = result.summary;
  const target = `table "${table}" of tenant ${tenantId}`;
  if (!result.dryRun) {
    const { imported, alreadyThere } = result;
    return line(terminal.err, `${counted(imported, 'row')} imported into ${target}${existing(alreadyThere)}`);
  }
  if (result.preview.length > 0) line(terminal.out, `\n${rowsTable(terminal, result.preview, types)}`);
  const into = `${isNewTable ? 'the new ' : ''}${target}`;
  line(terminal.err, `${counted(rows, 'row')} can be read for ${into}. Nothing was written.`);
}
