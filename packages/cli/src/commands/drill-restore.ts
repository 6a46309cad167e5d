import { resolve } from 'node:path';
import { ReportFile } from '@kimberlite/drill/front-end';
import { UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type BackupFlags, backupLocation, withBackupFlags } from '../backup-location.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  type ExitCode,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { onSignals } from '../dev/stop-signals.ts';
import { machineOption, requireModule } from '../machine-option.ts';
import { describeRestore, type RestoreReport, sectionOf } from '../restore-drill/findings.ts';
import { loadWorkload } from '../restore-drill/invariants.ts';
import { parseTtl } from '../security-arguments.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { version } from '../version.ts';

interface Flags extends ClusterOptions, BackupFlags {
  readonly workload?: string;
  readonly tenant?: readonly number[] | 'all';
  readonly machine?: string;
  readonly maxRecovery?: number;
  readonly maxLoss?: number;
  readonly verify: boolean;
  readonly report?: string;
}

const parseTenants = (text: string): Flags['tenant'] =>
  text === 'all' ? text : text.split(',').map(wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER));

/** `bin` is the `kimberlite.js` that starts the scratch nodes. */
export function addDrillRestore(drill: Command, context: Context, bin: string): void {
  const command = withBackupFlags(withCluster(drill.command('restore')))
    .summary('test that the archive restores, how fast, and what it would lose')
    .description(
      "Restore the archive into a scratch cluster with due work held, and compare its state hash with the live cluster's.\n" +
        'The archive and the live data are only read, and the copy is deleted. `kimberlite status` shows the last pass.\n' +
        'The exit code is 1 if a check fails, the archive is stale, or the live cluster does not answer.',
    )
    .argument('[archive]', 'restore this directory or s3:// URL (default: the archive of --cluster)')
    .option('--max-recovery <duration>', 'fail if the restore and the start take longer', (text) =>
      parseTtl(text, '--max-recovery'),
    )
    .option('--max-loss <duration>', 'fail if the archive lacks an older write', (text) =>
      /^0s?$/.test(text) ? 0 : parseTtl(text, '--max-loss'),
    )
    .option('--workload <file>', "check this module's invariants on the restored data")
    .option('--tenant <ids>', 'check them in these comma-separated tenants, or all (default: 1)', parseTenants)
    .option(...machineOption)
    .option('--no-verify', 'skip the files that only a restore to an earlier time needs')
    .option('--report <file>', 'write the results to this HTML file')
    .action(async (archive: string | undefined, flags: Flags) => {
      process.exitCode = await act(context, bin, archive, flags);
    });
  drill.hook('preSubcommand', passFlagsOn);
  examples(command, [
    ['test the archive of `cluster up`', 'kimberlite drill restore --cluster cluster'],
    ['fail on an objective', 'kimberlite drill restore --cluster cluster --max-recovery 15m --max-loss 10s'],
    [
      'test another archive',
      'kimberlite drill restore s3://backups/db --key-file backup.key --endpoints wss://db-0.internal:7001',
    ],
  ]);
}

/**
 * Copies flags from `drill` to its subcommand, and refuses those that the subcommand lacks. Commander assigns every
 * flag that `drill` defines to `drill`, even if it follows the subcommand's name.
 */
function passFlagsOn(drill: Command, command: Command): void {
  for (const option of drill.options) {
    const name = option.attributeName();
    if (drill.getOptionValueSource(name) !== 'cli') continue;
    if (!command.options.some(({ long }) => long === option.long))
      throw new UsageFailure(`${option.long} does not apply to \`drill ${command.name()}\`. Remove it.`);
    command.setOptionValue(name, drill.getOptionValue(name));
  }
}

async function act(context: Context, bin: string, archive: string | undefined, flags: Flags): Promise<ExitCode> {
  if (flags.tenant !== undefined && flags.workload === undefined)
    throw new UsageFailure('--tenant needs --workload. Every tenant is restored.');
  const { RestoreDrill } = await import('../restore-drill/restore-drill.ts');
  const { terminal, directory } = context;
  const { location, access } = await backupLocation(context, archive, flags);
  const endpoints = endpointsOf(context, flags);
  const settings = [
    ['CLI version', version],
    ['Archive', location],
    ['Live cluster', endpoints.urls.join(', ')],
  ] as const;
  const page = flags.report === undefined ? undefined : new ReportFile(resolve(directory, flags.report), settings);
  const machine =
    flags.machine === undefined
      ? undefined
      : { path: resolve(directory, flags.machine), loaded: await requireModule(context, flags.machine) };
  const workload =
    flags.workload === undefined ? undefined : await loadWorkload(resolve(directory, flags.workload), directory);
  const drill = new RestoreDrill({
    bin,
    location,
    access,
    endpoints,
    machine,
    invariants: workload && { workload, tenants: flags.tenant ?? [1] },
    maxRecoveryMs: flags.maxRecovery,
    maxLossMs: flags.maxLoss,
    verifies: flags.verify,
    reporter: terminalReporter(terminal),
  });
  let code: ExitCode | undefined;
  const finish = (): ExitCode => (code ??= print(context, flags, drill.findings.report(location), page));
  const exit = (): never => process.exit(1);
  const onStop = (): void => {
    line(terminal.err, 'restore: interrupted; deleting the copy');
    finish();
    void drill.interrupt().finally(exit);
  };
  const release = onSignals({ onStop, onKill: exit });
  await drill
    .run()
    .finally(() => workload?.close())
    .finally(release);
  return finish();
}

function print(context: Context, { json }: Flags, report: RestoreReport, page: ReportFile | undefined): ExitCode {
  const { out, err, colors } = context.terminal;
  const hasPassed = report.verdict === 'pass';
  if (json === true) printJson(context, report);
  else line(out, (hasPassed ? colors.green : colors.red)(describeRestore(report)));
  const problem = page?.write([sectionOf(report)]) ?? null;
  if (page) line(err, problem === null ? `The report is in ${page.path}` : `Cannot write the report: ${problem}`);
  return hasPassed && problem === null ? 0 : 1;
}
