import { escapeControls } from '@kimberlite/base';
import { isRecord, type Outcome } from '@kimberlite/kernel';
import type { LoadedMachine } from '@kimberlite/node';
import type { Until } from '@kimberlite/replay';
import { counted } from '@kimberlite/tooling';
import type { AppliedRequest, StateMachine } from '@kimberlite/vsr';
import { decodeCommands, decodeOutcomes, toJson } from '@kimberlite/wire';
import { type Archive, describeGap, expectMachineOf, gapRows, timeText, withArchive } from '../backup/archive.ts';
import { isArchive, lastLog } from '../backup/catalog.ts';
import { basesFor, explainDamage } from '../backup/replay-archive.ts';
import { loadBase, replayLogs } from '../backup/replay-range.ts';
import { type Context, printJson } from '../context.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { machineFrom, stateMachineOf } from '../machine-option.ts';
import { table } from '../rows-table.ts';
import { line, type Terminal } from '../terminal.ts';
import { replayDirectory } from './whole-replay.ts';

export interface CommandFilter {
  /** A command's type, or the name of a machine's command. Case is ignored. */
  readonly type?: string;
  readonly tenant?: number;
  readonly since?: Until;
}

interface Flags extends CommandFilter {
  readonly last: number;
  readonly json?: boolean;
  readonly machine?: string;
}

type Fields = Readonly<Record<string, unknown>>;

interface Found {
  readonly position: number;
  readonly op: number;
  readonly timestamp: number;
  /** `ok`, `skipped`, or the code of the rejection. */
  readonly outcome: string;
  readonly command: Fields;
}

const typeOf = (command: Fields): string => String(command[command['type'] === 'Call' ? 'name' : 'type']);

function describe(outcome: Outcome): string {
  if (!outcome.ok) return outcome.error.code;
  return outcome.result !== undefined && 'skipped' in outcome.result && outcome.result.skipped ? 'skipped' : 'ok';
}

/** The last commands that match a filter. Only a replay gives positions, because a retried request takes none. */
class Matches {
  count = 0;
  private found: Found[] = [];
  private readonly flags: Flags;
  /** A replay that starts again repeats the positions up to this one. */
  private position = 0;

  constructor(flags: Flags) {
    this.flags = flags;
  }

  get last(): readonly Found[] {
    return this.found.slice(-this.flags.last);
  }

  /** The same machine, which also collects what it applies. */
  observing(machine: StateMachine<unknown>): StateMachine<unknown> {
    return {
      ...machine,
      apply: (state, request) => {
        const applied = machine.apply(state, request);
        this.collect(request, applied.reply);
        return applied;
      },
    };
  }

  private collect({ op, timestamp, body }: AppliedRequest, reply: Uint8Array): void {
    const { type, tenant, since, last } = this.flags;
    // A time stands for its whole millisecond.
    if (since?.type === 'timestamp' && timestamp < since.timestamp - 999) return;
    const commands = decodeCommands(body);
    const outcomes = decodeOutcomes(reply);
    if (!commands.ok || !outcomes.ok) return;
    for (const [i, outcome] of outcomes.value.entries()) {
      const command = commands.value[i];
      const { position } = outcome;
      // A command that its idempotency id repeats has the position of the first.
      if (!isRecord(command) || position <= this.position || (outcome.ok && outcome.isReplay)) continue;
      this.position = position;
      if (type !== undefined && typeOf(command).toLowerCase() !== type.toLowerCase()) continue;
      if (tenant !== undefined && Number(command['tenantId']) !== tenant) continue;
      if (since?.type === 'position' && position < since.position) continue;
      this.count += 1;
      this.found.push({ position, op, timestamp, outcome: describe(outcome), command });
    }
    if (this.found.length > 2 * last) this.found = this.found.slice(-last);
  }
}

interface Search {
  readonly since: Until | undefined;
  readonly machine: LoadedMachine | null;
  readonly stateMachine: StateMachine<unknown>;
  readonly terminal: Terminal;
}

async function searchArchive(
  { path, catalog }: Archive,
  { since, machine, stateMachine, terminal }: Search,
): Promise<void> {
  expectMachineOf(path, catalog.origin, machine);
  const earlier = since?.type === 'timestamp' ? { ...since, timestamp: since.timestamp - 1000 } : since;
  const starts = catalog.ranges.map((range) => (earlier === undefined ? undefined : basesFor(range, earlier)[0]));
  const first = starts.findLastIndex((start) => start !== undefined);
  const progress = terminalReporter(terminal);
  for (const [i, range] of catalog.ranges.entries()) {
    const base = starts[i] ?? range.bases[0];
    if (i < first || base === undefined) continue;
    const onProgress = (op: number): void => progress.progress(() => `replaying op ${op} of ${lastLog(range).end.op}`);
    const options = { path, origin: catalog.origin, stateMachine, onProgress };
    await loadBase(options, base)
      .then((replay) => replayLogs(options, replay, range.logs))
      .catch(explainDamage)
      .finally(progress.endProgress);
  }
  for (const gap of gapRows(catalog)) line(terminal.err, `Warning: the archive has a ${describeGap(gap)}.`);
}

const cell = (value: unknown): string => escapeControls(String(value ?? ''));

/** Replays a data directory or archive, and prints the commands that match. */
export async function showCommands(context: Context, path: string, flags: Flags): Promise<void> {
  const { terminal } = context;
  const machine = await machineFrom(context, flags.machine);
  const matches = new Matches(flags);
  const stateMachine = matches.observing(stateMachineOf(machine));
  if (isArchive(path))
    await withArchive(path, (archive) =>
      searchArchive(archive, { since: flags.since, machine, stateMachine, terminal }),
    );
  else await replayDirectory(path, { machine, expect: () => {}, terminal }, stateMachine);
  const { last, count } = matches;
  if (flags.json === true) {
    return printJson(context, { matches: count, rows: last.map((row) => ({ ...row, command: toJson(row.command) })) });
  }
  const cells = last.map(({ position, op, timestamp, outcome, command }) =>
    [position, timeText(timestamp), op, typeOf(command), command['tenantId'], command['table'], outcome].map(cell),
  );
  if (count > 0)
    line(terminal.out, table(terminal, ['position', 'time', 'op', 'type', 'tenant', 'table', 'outcome'], cells));
  line(
    terminal.err,
    terminal.colors.dim(`${counted(count, 'command')}${last.length < count ? `, the last ${last.length} shown` : ''}`),
  );
}
