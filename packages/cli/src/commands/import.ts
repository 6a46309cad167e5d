import type { Command } from 'commander';
import { type ClusterOptions, type Context, examples, withCluster } from '../context.ts';
import { importCommands } from '../import-export/import-commands.ts';
import { addRowFlags, refuseRowFlags, type RowFlags } from '../rows/flags.ts';
import { importRows } from '../rows/import-rows.ts';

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
        'A line may hold an array of commands, which is not atomic.\n' +
        'After an interruption, some lines may be sent again. A repeated Upsert succeeds; a repeated Insert is rejected.',
    )
    .argument('<file>', 'read this file; - reads stdin')
    .option('--resume', 'continue an interrupted import of this file')
    .action((file: string, flags: Partial<RowFlags> & ClusterOptions) => {
      const { table } = flags;
      if (table !== undefined) return importRows(context, file, { ...flags, table });
      refuseRowFlags(command);
      return importCommands(context, file, flags);
    });
  addRowFlags(command);
  examples(command, [
    ['see how a file would be read', 'kimberlite import movies.csv --tenant 1 --table movies --create --dry-run'],
    ['create a table from it', 'kimberlite import movies.csv --tenant 1 --table movies --create'],
    ['update rows from JSON', 'kimberlite import changes.json --tenant 1 --table movies --on-duplicate replace'],
    ['import an export', 'kimberlite import all.jsonl'],
    ['import a compressed file', 'zcat all.jsonl.gz | kimberlite import -'],
  ]);
}
