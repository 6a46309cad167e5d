import { isRecord, type Outcome } from '@kimberlite/kernel';
import type { LoadedMachine } from '@kimberlite/node';
import type { Until } from '@kimberlite/replay';
import type { Reporter } from '@kimberlite/tooling';
import type { AppliedRequest, StateMachine } from '@kimberlite/vsr';
import { decodeCommands, decodeOutcomes } from '@kimberlite/wire';
import { type Archive, describeGap, expectMachineOf, gapRows, withArchive } from './archive/archive.ts';
import { lastLog } from './archive/catalog.ts';
import { basesFor, explainDamage } from './archive/replay-archive.ts';
import { loadBase, replayLogs } from './archive/replay-range.ts';
import { replayDirectory } from './directory/replay-directory.ts';
import { stateMachineOf } from './directory/machine.ts';
import { withBackup } from './open-backup.ts';
import { withWorkspace, type Workspace } from './segments/workspace.ts';
import type { StoreAccess } from './objects/location.ts';

export interface CommandFilter {
  /**
   * A command's type, or the name of a machine's command. A transaction also has the types of its parts. Case is
   * ignored.
   */
  readonly type?: string;
  readonly tenant?: number;
  readonly since?: Until;
}

export interface FindOptions extends CommandFilter {
  /** How many matches to keep. */
  readonly last: number;
  readonly access?: StoreAccess;
  readonly machine: LoadedMachine | null;
  readonly reporter: Reporter;
}

type Fields = Readonly<Record<string, unknown>>;

export interface FoundCommand {
  readonly position: number;
  readonly op: number;
  readonly timestamp: number;
  /** `ok`, `skipped`, or the code of the rejection. */
  readonly outcome: string;
  readonly command: Fields;
}

export const commandTypeOf = (command: Fields): string => String(command[command['type'] === 'Call' ? 'name' : 'type']);

/**
 * Whether the command, or a part of its transaction, has this type. That covers mutations, which are logged as
 * transactions.
 */
function hasType(command: Fields, type: string): boolean {
  const parts = command['type'] === 'Transaction' && Array.isArray(command['commands']) ? command['commands'] : [];
  return [command, ...parts].some((each) => isRecord(each) && commandTypeOf(each).toLowerCase() === type);
}

function describe(outcome: Outcome): string {
  if (!outcome.ok) return outcome.error.code;
  return outcome.result !== undefined && 'skipped' in outcome.result && outcome.result.skipped ? 'skipped' : 'ok';
}

/**
 * Collects the last commands that match a filter during a replay. Reading the log alone would not give their positions,
 * because a retried request is logged again but takes no position.
 */
class Matches {
  count = 0;
  private found: FoundCommand[] = [];
  private readonly options: FindOptions;
  /** The last position seen. A replay that starts again repeats earlier positions, which are skipped. */
  private position = 0;

  constructor(options: FindOptions) {
    this.options = options;
  }

  get last(): readonly FoundCommand[] {
    return this.found.slice(-this.options.last);
  }

  /** Wraps a state machine so that every request that it applies is checked for matching commands. */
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
    const { type, tenant, since, last } = this.options;
    // Skip requests from before `since`.
    if (since?.type === 'timestamp' && timestamp < since.timestamp) return;
    const commands = decodeCommands(body);
    const outcomes = decodeOutcomes(reply);
    if (!commands.ok || !outcomes.ok) return;
    for (const [i, outcome] of outcomes.value.entries()) {
      const command = commands.value[i];
      const { position } = outcome;
      // Skip a command that repeats an idempotency key, because its outcome has the position of the original command.
      if (!isRecord(command) || position <= this.position || (outcome.ok && outcome.isReplay)) continue;
      this.position = position;
      if (type !== undefined && !hasType(command, type.toLowerCase())) continue;
      if (tenant !== undefined && Number(command['tenantId']) !== tenant) continue;
      if (since?.type === 'position' && position < since.position) continue;
      this.count += 1;
      this.found.push({ position, op, timestamp, outcome: describe(outcome), command });
    }
    if (this.found.length > 2 * last) this.found = this.found.slice(-last);
  }
}

interface Search {
  readonly workspace: Workspace;
  readonly since: Until | undefined;
  readonly machine: LoadedMachine | null;
  readonly stateMachine: StateMachine<unknown>;
  readonly reporter: Reporter;
}

async function searchArchive(
  { path, files, catalog }: Archive,
  { since, machine, stateMachine, reporter, workspace }: Search,
): Promise<void> {
  expectMachineOf(path, catalog.origin, machine);
  const earlier = since?.type === 'timestamp' ? { ...since, timestamp: since.timestamp - 1 } : since;
  const starts = catalog.ranges.map((range) => (earlier === undefined ? undefined : basesFor(range, earlier)[0]));
  const first = starts.findLastIndex((start) => start !== undefined);
  for (const [i, range] of catalog.ranges.entries()) {
    const base = starts[i] ?? range.bases[0];
    if (i < first || base === undefined) continue;
    const onProgress = (op: number): void => reporter.progress(() => `replaying op ${op} of ${lastLog(range).end.op}`);
    const options = { files, workspace, origin: catalog.origin, stateMachine, onProgress };
    await loadBase(options, base)
      .then((replay) => replayLogs(options, replay, range.logs))
      .catch(explainDamage)
      .finally(reporter.endProgress);
    await workspace.close();
  }
  for (const gap of gapRows(catalog)) reporter.note(`Warning: the archive has a ${describeGap(gap)}.`);
}

export interface FoundCommands {
  readonly count: number;
  /** The last of the matches, in order. */
  readonly last: readonly FoundCommand[];
}

/** Replays a data directory or archive, and collects the commands that match. */
export async function findCommands(path: string, options: FindOptions): Promise<FoundCommands> {
  const { since, machine, reporter } = options;
  const matches = new Matches(options);
  const stateMachine = matches.observing(stateMachineOf(machine));
  await withWorkspace(options.access?.spoolDir, (workspace) =>
    withBackup<unknown>(path, options.access, {
      archive: (open) =>
        withArchive(open, (archive) => searchArchive(archive, { since, machine, stateMachine, reporter, workspace })),
      directory: (directory) => replayDirectory(directory, { machine, reporter, workspace }, stateMachine),
    }),
  );
  return { count: matches.count, last: matches.last };
}
