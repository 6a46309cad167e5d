import {
  checkpointRows,
  type CommandFilter,
  commandTypeOf,
  describeGap,
  describeRange,
  durationText,
  findCommands,
  inspectArchive,
  type OpenArchive,
  opDocument,
  superblockDocument,
  timeText,
  walRows,
  withBackup,
} from '@kimberlite/backup';
import { epochOf, escapeControls, formatView, unreachable, viewInEpoch } from '@kimberlite/base';
import { counted, fail, UsageFailure } from '@kimberlite/tooling';
import { toJson } from '@kimberlite/wire';
import type { Command } from 'commander';
import { type BackupFlags, type BackupLocation, backupLocation, withBackupSource } from '../backup-location.ts';
import { type Context, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { machineFrom, machineOption } from '../machine-option.ts';
import { table } from '../rows-table.ts';
import { parseMoment } from '../target-flags.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';

interface Flags extends CommandFilter, BackupFlags {
  readonly machine?: string;
  readonly json?: boolean;
  readonly last?: string;
}

type DirectorySubject =
  | { readonly type: 'wal'; readonly last: number }
  | { readonly type: 'superblock' | 'checkpoint' }
  | { readonly type: 'op'; readonly op: number };
type Subject = DirectorySubject | { readonly type: 'archive' } | { readonly type: 'commands' };

export function addInspect(program: Command, context: Context): void {
  const command = withBackupSource(withJson(program.command('inspect')))
    .summary('show the contents of a data directory')
    .description(
      "Show the contents of a node's data directory. `wal` lists the ops in the log, `superblock` shows the durable replica\n" +
        'state, `op N` shows one prepare with its commands, and `checkpoint` lists the checkpoints.\n' +
        '`archive` shows what a network backup can restore. `commands` replays a data directory, backup or archive and lists\n' +
        'its commands with their positions.\n' +
        'The command is read-only, and the node may be running.',
    )
    .usage('[options] wal|superblock|checkpoint|op N|archive|commands <dir>')
    .argument('<what>', 'select wal, superblock, checkpoint, op, archive or commands')
    .argument('[rest...]', 'give the op number (only for op), then the directory or s3:// URL')
    .option('--last <n>', 'show only the last n ops or commands (default: 50; all ops with --json)')
    .option('--type <type>', 'list only commands of this type, such as DeleteTenant, and transactions that hold one')
    .option('--tenant <n>', 'list only commands for this tenant', wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER))
    .option('--since <position|time>', 'list only commands from here on, which shortens the replay', (text) =>
      parseMoment(text, '--since'),
    )
    .option(...machineOption)
    .action(async (what: string, rest: string[], flags: Flags) =>
      show(
        context,
        parseSubject(what, rest, flags),
        await backupLocation(context, rest[what === 'op' ? 1 : 0], flags),
        flags,
      ),
    );
  examples(command, [
    ["list the ops in a node's log", 'kimberlite inspect wal .kimberlite/node-0'],
    ['show the commands of op 12', 'kimberlite inspect op 12 .kimberlite/node-0'],
    ['show the view, log view and commit number', 'kimberlite inspect superblock .kimberlite/node-0'],
    ['find a deletion in an archive', 'kimberlite inspect commands archive --type DeleteTenant'],
  ]);
}

function parseSubject(what: string, rest: readonly string[], flags: Flags): Subject {
  const wanted = what === 'op' ? 2 : 1;
  if (rest.length !== wanted && (flags.cluster === undefined || rest.length !== wanted - 1)) {
    throw new UsageFailure(
      `Wrong number of arguments. Example: kimberlite inspect ${what}${what === 'op' ? ' 12' : ''} .kimberlite/node-0`,
    );
  }
  if (what !== 'commands' && (flags.type ?? flags.tenant ?? flags.since ?? flags.machine) !== undefined) {
    throw new UsageFailure('--type, --tenant, --since and --machine apply only to `inspect commands`.');
  }
  switch (what) {
    case 'wal':
      return {
        type: 'wal',
        last: natural('--last', flags.last ?? (flags.json === true ? String(2 ** 48) : '50')),
      };
    case 'superblock':
    case 'checkpoint':
    case 'archive':
    case 'commands':
      return { type: what };
    case 'op':
      return { type: 'op', op: natural('The op', rest[0] ?? '') };
    default:
      throw new UsageFailure(
        `Cannot inspect "${what}". Choose wal, superblock, checkpoint, op N, archive or commands.`,
      );
  }
}

function natural(what: string, text: string): number {
  if (/^[1-9]\d{0,15}$/.test(text)) return Number(text);
  throw new UsageFailure(`${what} must be a positive integer, not "${text}".`);
}

async function show(context: Context, subject: Subject, source: BackupLocation, flags: Flags): Promise<void> {
  const { location, access } = source;
  if (subject.type === 'commands') return showCommands(context, source, flags);
  if (subject.type !== 'wal' && flags.last !== undefined)
    line(context.terminal.err, 'warning: --last is ignored; it applies to `inspect wal` and `inspect commands`.');
  return withBackup(location, access, {
    async archive(open) {
      if (subject.type === 'archive') return showArchive(context, open, flags);
      throw new UsageFailure(`${location} is a network backup. Use \`inspect archive\` or \`inspect commands\`.`);
    },
    async directory(path) {
      if (subject.type !== 'archive') return showDirectory(context, subject, path, flags);
      throw fail('NoSuchDirectory', `${location} is not a network backup: it has no archive.json.`);
    },
  });
}

function showDirectory(context: Context, subject: DirectorySubject, path: string, flags: Flags): Promise<void> {
  switch (subject.type) {
    case 'wal':
      return showWal(context, path, subject.last, flags);
    case 'superblock':
      return showSuperblock(context, path, flags);
    case 'op':
      return showOp(context, path, subject.op, flags);
    case 'checkpoint':
      return showCheckpoints(context, path, flags);
    default:
      return unreachable(subject);
  }
}

async function showArchive(context: Context, open: OpenArchive, flags: Flags): Promise<void> {
  const document = await inspectArchive(open);
  if (flags.json === true) return printJson(context, document);
  const { cluster, machine, retainMs, ranges, gaps, bases, baseBytes, logBytes } = document;
  const { out, colors } = context.terminal;
  line(out, `cluster    ${cluster}${machine === null ? '' : `, machine ${escapeControls(machine)}`}`);
  if (retainMs !== null) line(out, `retention  ${durationText(retainMs)}`);
  for (const range of ranges) line(out, `range      ${describeRange(range)}`);
  for (const gap of gaps) line(out, colors.yellow(`missing    ${describeGap(gap)}`));
  for (const { op, position, bytes, verified } of bases) {
    line(out, `base       op ${op}, position ${position}, ${bytes} bytes, verified ${verified}`);
  }
  line(out, `all bases  ${baseBytes} bytes`);
  line(out, `log        ${logBytes} bytes`);
}

const cell = (value: unknown): string => escapeControls(String(value ?? ''));

async function showCommands(context: Context, { location, access }: BackupLocation, flags: Flags): Promise<void> {
  const { terminal } = context;
  const { last, count } = await findCommands(location, {
    ...flags,
    access,
    last: natural('--last', flags.last ?? '50'),
    machine: await machineFrom(context, flags.machine),
    reporter: terminalReporter(terminal),
  });
  if (flags.json === true) {
    return printJson(context, { matches: count, rows: last.map((row) => ({ ...row, command: toJson(row.command) })) });
  }
  const cells = last.map(({ position, op, timestamp, outcome, command }) =>
    [position, timeText(timestamp), op, commandTypeOf(command), command['tenantId'], command['table'], outcome].map(
      cell,
    ),
  );
  if (count > 0)
    line(terminal.out, table(terminal, ['position', 'time', 'op', 'type', 'tenant', 'table', 'outcome'], cells));
  line(
    terminal.err,
    terminal.colors.dim(`${counted(count, 'command')}${last.length < count ? `, the last ${last.length} shown` : ''}`),
  );
}

async function showCheckpoints(context: Context, path: string, flags: Flags): Promise<void> {
  const rows = await checkpointRows(path);
  if (flags.json === true) return printJson(context, { checkpoints: rows });
  const { terminal } = context;
  if (rows.length === 0) return line(terminal.out, 'No checkpoints.');
  const cells = rows.map((row) => [
    String(row.op),
    row.checksum ?? '',
    String(row.contentBytes ?? ''),
    String(row.parts ?? ''),
    row.intact ? 'intact' : terminal.colors.red('damaged'),
  ]);
  line(terminal.out, table(terminal, ['op', 'checksum', 'bytes', 'parts', 'state'], cells));
  for (const { offset, message } of rows.flatMap(({ problems }) => problems)) {
    line(terminal.err, `${terminal.colors.red('✗')} at ${offset}: ${message}`);
  }
}

async function showWal(context: Context, path: string, last: number, flags: Flags): Promise<void> {
  const rows = await walRows(path);
  const shown = rows.slice(-last);
  if (flags.json === true) return printJson(context, { ops: rows.length, rows: shown });
  const { terminal } = context;
  const cells = shown.map((row) => [
    String(row.op),
    ...(row.view === undefined ? ['', ''] : [epochOf(row.view), viewInEpoch(row.view)].map(String)),
    row.timestamp === undefined ? terminal.colors.red('damaged') : new Date(row.timestamp / 1000).toISOString(),
    String(row.bytes ?? ''),
    (row.id ?? '').slice(0, 12),
    (row.parent ?? '').slice(0, 12),
    row.segment === undefined ? '' : `${row.segment}:${row.offset ?? 0}`,
  ]);
  line(
    terminal.out,
    table(terminal, ['op', 'epoch', 'view', 'time', 'bytes', 'id', 'parent', 'segment:offset'], cells),
  );
  line(
    terminal.err,
    terminal.colors.dim(`${rows.length} op(s)${shown.length < rows.length ? `, the last ${shown.length} shown` : ''}`),
  );
}

async function showSuperblock(context: Context, path: string, flags: Flags): Promise<void> {
  const document = await superblockDocument(path);
  if (flags.json === true) return printJson(context, document);
  const { cluster, replica, sequence, view, logView, commit, checkpoint, suffix, copies } = document;
  const { out } = context.terminal;
  line(out, `cluster     ${cluster}`);
  line(out, `replica     ${replica}`);
  line(out, `epoch       ${epochOf(view)}`);
  line(out, `view        ${viewInEpoch(view)}   (log installed in ${formatView(logView)})`);
  line(out, `commit      ${commit}   (lower bound, from the last superblock write)`);
  line(out, `checkpoint  ${checkpoint === 0 ? 'none' : checkpoint}`);
  line(out, `sequence    ${sequence}`);
  line(out, `suffix      ${suffix.map(({ op, id }) => `${op}:${id === null ? 'blank' : id.slice(0, 8)}`).join(' ')}`);
  for (const [number, copy] of copies.entries()) line(out, `copy ${number}      ${JSON.stringify(copy)}`);
}

async function showOp(context: Context, path: string, op: number, flags: Flags): Promise<void> {
  const document = await opDocument(path, op);
  if (flags.json === true) return printJson(context, document);
  line(context.terminal.out, JSON.stringify(document, null, 2));
}
