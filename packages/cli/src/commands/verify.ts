import {
  type ArchiveVerdict,
  describeGap,
  describeRange,
  verifyArchive,
  verifyDirectory,
  type VerifyDocument,
  warnOfOmittedOps,
  withBackup,
} from '@kimberlite/backup';
import { formatView } from '@kimberlite/base';
import type { Command } from 'commander';
import { type BackupFlags, backupLocation, withBackupSource } from '../backup-location.ts';
import { type Context, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { machineFrom, machineOption } from '../machine-option.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line, type Terminal } from '../terminal.ts';

export function addVerify(program: Command, context: Context): void {
  const command = withBackupSource(withJson(program.command('verify')))
    .summary('check a data directory for damage')
    .description(
      "Check every byte of a data directory, then replay the log from the oldest checkpoint with the node's state machine.\n" +
        'The replay must reproduce later checkpoints exactly. The state hash matches `kimberlite status` at the same op.\n' +
        'An archive is replayed from each of its bases. Its gaps are listed, but do not count as problems.\n' +
        'The command is read-only, and the node may be running. The exit code is 1 if a problem is found.',
    )
    .argument('[dir]', 'check this data directory, backup or archive, or an s3:// URL')
    .option(
      '--op <n>',
      'replay only up to this op, to compare with an earlier state hash',
      wholeNumber('--op', 0, 2 ** 48),
    )
    .option(...machineOption)
    .action(
      async (path: string | undefined, options: BackupFlags & { json?: boolean; op?: number; machine?: string }) => {
        const machine = await machineFrom(context, options.machine);
        const { location, access } = await backupLocation(context, path, options);
        const reporter = terminalReporter(context.terminal);
        const settings = { toOp: options.op, machine, reporter, spoolDir: access.spoolDir };
        const { ok } = await withBackup<{ readonly ok: boolean }>(location, access, {
          async archive(open) {
            const verdict = await verifyArchive(open, settings);
            if (options.json === true) printJson(context, verdict);
            else printArchiveVerdict(context.terminal, verdict);
            return verdict;
          },
          async directory(directory) {
            const { document } = await verifyDirectory(directory, settings);
            if (options.json === true) printJson(context, document);
            else printVerdict(context.terminal, document);
            warnOfOmittedOps(reporter, document.omittedOps);
            return document;
          },
        });
        process.exitCode = ok ? 0 : 1;
      },
    );
  examples(command, [
    ['check a node of the local dev cluster', 'kimberlite verify .kimberlite/node-0'],
    ['compare with the running node', `kimberlite verify .kimberlite/node-0 --json | jq '[.stateHashOp, .stateHash]'`],
  ]);
}

const shownMax = 50;

function printVerdict(terminal: Terminal, d: VerifyDocument): void {
  const { colors } = terminal;
  const beside = d.running ? ' (a node is running on it)' : '';
  line(terminal.out, `replica ${d.replica} of cluster ${d.cluster}, ${formatView(d.view)}${beside}`);
  line(terminal.out, `replayed to op ${d.stateHashOp} (position ${d.position}), state hash ${d.stateHash}`);
  if (d.unfinished > 0)
    line(
      terminal.out,
      `${d.unfinished} fragment(s) of an unacknowledged write at the end of the log; the next start clears them`,
    );
  for (const { file, offset, op, kind, message } of d.problems.slice(0, shownMax)) {
    const where = file === '' ? '' : ` ${file} at ${offset}`;
    line(terminal.out, `${colors.red('✗')} ${kind}${where}${op === undefined ? '' : ` (op ${op})`}: ${message}`);
  }
  if (d.problems.length > shownMax) line(terminal.out, `… and ${d.problems.length - shownMax} more (--json lists all)`);
  if (d.ok) line(terminal.out, colors.green('✓ No damage found.'));
  else
    line(
      terminal.out,
      colors.red(
        `${d.problems.length} problem(s). A running node's scrubber repairs damage, fetching prepares and checkpoints from other replicas.`,
      ),
    );
}

function printArchiveVerdict({ out, colors }: Terminal, verdict: ArchiveVerdict): void {
  const { cluster, running, stateHash, stateHashOp, position, tornBytes, ranges, gaps, problems } = verdict;
  line(out, `archive of cluster ${cluster}${running ? ' (an archiver is running on it)' : ''}`);
  for (const range of ranges) line(out, describeRange(range));
  if (stateHash !== '') line(out, `replayed to op ${stateHashOp} (position ${position}), state hash ${stateHash}`);
  if (tornBytes > 0 && !running)
    line(out, `${tornBytes} bytes of an unfinished write at the end; an archiver clears them`);
  for (const gap of gaps) line(out, colors.yellow(`! ${describeGap(gap)}: no restore can reach the states in between`));
  for (const { file, offset, message } of problems) line(out, `${colors.red('✗')} ${file} at ${offset}: ${message}`);
  if (verdict.ok) line(out, colors.green('✓ No damage found.'));
  else
    line(
      out,
      colors.red(`${problems.length} problem(s). Restores that need the damaged data fail; take a new backup.`),
    );
}
