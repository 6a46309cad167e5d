import type { KernelStateMachine } from '@kimberlite/adapter';
import { prepareBody, SegmentUnavailable } from '@kimberlite/base';
import { branchOf, type KernelState, LaterHistory, type Parsed } from '@kimberlite/kernel';
import type { MachineState } from '@kimberlite/machine/runtime';
import { CliFailure } from '@kimberlite/tooling';
import { firstVersion, type Replay, type StateMachine } from '@kimberlite/vsr';
import { cutCommands } from '@kimberlite/wire';
import { ArchiveDamage, readPrepares } from './archive/archive-files.ts';
import type { Archive } from './archive/archive.ts';
import { hasBase, type Range } from './archive/catalog.ts';
import { basesFor } from './archive/replay-archive.ts';
import { loadBase, replayLogs } from './archive/replay-range.ts';
import { stateMachineOf } from './directory/machine.ts';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { replayBackup } from './replay-backup.ts';
import { withWorkspace } from './segments/workspace.ts';

export const kernelOf = (state: unknown, { machine }: Pick<ReplayOptions, 'machine'>): KernelState =>
  machine ? (state as MachineState).kernel : (state as KernelState);

/**
 * The commands that remove a table or a tenant. They have no compact form, so their types appear in the log as text.
 */
const removals = ['DropTable', 'DeleteTenant', 'MoveTenant'];

/** Whether the bytes contain the name of a removing command. This quick test saves decoding most of a log. */
function mayRemove({ buffer, byteOffset, length }: Uint8Array): boolean {
  const bytes = Buffer.from(buffer, byteOffset, length);
  return removals.some((type) => bytes.includes(type));
}

function removedBy(command: Parsed): readonly [tenantId: number, table?: string] | undefined {
  if (command.type === 'DropTable') return [command.tenantId, command.table];
  const removesTenant = command.type === 'DeleteTenant' || (command.type === 'MoveTenant' && command.step === 'finish');
  return removesTenant ? [command.tenantId] : undefined;
}

async function mayRemoveBetween({ files }: Archive, { logs }: Range, fromOp: number, toOp: number): Promise<boolean> {
  for (const log of logs.filter(({ after, end }) => end.op > fromOp && after.op < toOp)) {
    for await (const { prepare } of readPrepares(files, log))
      if (prepare.header.op > fromOp && prepare.header.op <= toOp && mayRemove(prepareBody(prepare))) return true;
  }
  return false;
}

/**
 * Reads the part of a backup after `options.until`, to find the ids that were issued and the access that was revoked
 * there. Damage in that part does not stop a restore, because it is often why an earlier target was chosen.
 */
export class LaterHistoryReader {
  readonly history = new LaterHistory();
  /** Why the end of the backup cannot be read in full. */
  problem: string | undefined;
  /** Damage between the target and an archive's newest base. */
  earlierProblem: string | undefined;
  /** Whether the rows of a state that was reached could not be read. */
  lacksRows = false;
  private readonly options: ReplayOptions;

  constructor({ reporter, access, ...options }: ReplayOptions) {
    // Suppress warnings and state checks here, because the separate replay to the target covers both. Changes to a
    // custom machine's code do not affect revocations.
    const quiet = { reporter: { ...reporter, note: () => {} }, access: access && { ...access, warn: () => {} } };
    this.options = { ...options, ...quiet, unchecked: true };
  }

  async read(path: string): Promise<void> {
    const { access, machine } = this.options;
    const onGap = (gap: string): void => {
      this.problem = `it has a ${gap}.`;
    };
    const toEnd = { ...this.options, until: undefined, onDamage: this.noteAll, onGap };
    const noting = !machine && { stateMachine: this.notingRemovals(), beforeArchive: this.readEarlier };
    try {
      await withWorkspace(access?.spoolDir, (workspace) =>
        replayBackup(path, { ...toEnd, ...noting, workspace }).then(this.noteAll),
      );
    } catch (error) {
      // Continue without the later history only after a permanent error. Each node may be restored separately, so
      // tolerating a temporary error could give the nodes of one cluster different states.
      if (!(error instanceof CliFailure) || !['BackupDamaged', 'WrongMachine'].includes(error.report.code)) throw error;
      [this.problem] = error.message.split('\n');
    }
  }

  /**
   * Replays the log between the target and the newest base. It skips the log between two bases unless the later base
   * may lack something, because a table or tenant may have been removed or a gap precedes it.
   */
  private readonly readEarlier = async (archive: Archive): Promise<void> => {
    const ranges = archive.catalog.ranges.filter(hasBase);
    const start = ranges.flatMap((range) => basesFor(range, this.options.until).slice(0, 1)).at(-1);
    const stretches = ranges.flatMap((range) =>
      range.bases.map((base, i) => ({ range, base, toOp: range.bases[i + 1]?.op ?? Infinity })),
    );
    const { access, reporter } = this.options;
    const onProgress = (op: number): void => reporter.progress(() => `reading the ids and revocations of op ${op}`);
    const replaying = {
      files: archive.files,
      origin: archive.catalog.origin,
      stateMachine: this.notingRemovals(),
      onProgress,
    };
    for (const { range, base, toOp } of stretches.slice(0, -1)) {
      if (start === undefined || base.op < start.op) continue;
      onProgress(base.op);
      try {
        if (toOp !== Infinity && !(await mayRemoveBetween(archive, range, base.op, toOp))) continue;
        await withWorkspace(access?.spoolDir, async (workspace) => {
          const options = { workspace, ...replaying };
          const replay = await loadBase(options, base);
          await replayLogs(options, replay, range.logs, toOp).finally(() => this.noteAll(replay));
        });
      } catch (error) {
        if (!(error instanceof ArchiveDamage)) throw error;
        this.earlierProblem ??= `${error.describe()}.`;
      }
    }
  };

  private readonly noteAll = (replay: Replay): void =>
    this.readRows(() => this.history.noteAll(kernelOf(replay.state(), this.options), replay.version()));

  private readRows(read: () => void): void {
    try {
      read();
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      this.problem ??= `${error.message}.`;
      this.lacksRows = true;
    }
  }

  /**
   * Wraps the kernel so that each table or tenant is recorded in `history` just before a command removes it, even in
   * the middle of a request.
   */
  private notingRemovals(): StateMachine<unknown> {
    const kernel = stateMachineOf(null) as unknown as KernelStateMachine;
    const apply: typeof kernel.apply = (state, request) => {
      const logged = mayRemove(request.body) ? kernel.loggedOf(request, request.version ?? firstVersion) : undefined;
      const removed = logged?.ok
        ? logged.value.commands.map((each) => (each.ok ? removedBy(each.value) : undefined))
        : [];
      let before = state;
      for (const [i, removal] of removed.entries()) {
        if (removal === undefined) continue;
        const body = i > 0 && removed[i - 1] === undefined ? cutCommands(request.body, i) : null;
        if (body !== null) before = kernel.apply(branchOf(state), { ...request, body }).state;
        this.readRows(() => this.history.noteRemoval(before, ...removal));
      }
      return kernel.apply(state, request);
    };
    return { ...kernel, apply } as unknown as StateMachine<unknown>;
  }
}
