import { setImmediate as nextIteration } from 'node:timers/promises';
import type { ClusterId } from '@kimberlite/base';
import { type backupProtocol, nodeHasher } from '@kimberlite/node';
import { stopAt, type Until } from '@kimberlite/replay';
import { createReplay, type Replay, type Restoring, type StateMachine } from '@kimberlite/vsr';
import { explainWrongMachine } from '../directory/machine.ts';
import { runInSlices, sliceMs } from '../segments/run-in-slices.ts';
import type { Workspace } from '../segments/workspace.ts';
import { ArchiveDamage, type ArchiveFiles, readBase, readPrepares } from './archive-files.ts';
import { ArchivePacks } from './archive-packs.ts';
import { baseFileName, type BaseFiles, type LogFile, logFileName, type State } from './catalog.ts';

export interface Replaying {
  readonly files: ArchiveFiles;
  readonly workspace: Workspace;
  readonly origin: backupProtocol.Origin;
  readonly stateMachine: StateMachine<unknown>;
  readonly until?: Until | undefined;
  /** Skips the comparison of a custom machine's replayed state with the state hashes that the cluster recorded. */
  readonly unchecked?: boolean | undefined;
  /** Called after each op and each part of a base. It may throw to end the replay. */
  readonly onProgress?: (op: number) => void;
}

/** Opens a base's packs. Throws `ArchiveDamage` only for a segment that this base needs. */
export async function openPacks(
  { files, workspace, onProgress }: Replaying,
  { op, segments }: BaseFiles,
  onDamage?: (damage: ArchiveDamage) => void,
): Promise<ArchivePacks> {
  const onSlice = (): void => onProgress?.(op);
  const packs = await new ArchivePacks(workspace).open(files, segments?.packs ?? [], onSlice);
  for (const damage of packs.damage.values()) onDamage?.(damage);
  if (segments !== undefined) await runInSlices(packs.usage(op, segments.root), onSlice);
  return packs;
}

/** Starts a replay at a base, whose packs may be open already. Throws `ArchiveDamage`. */
export async function loadBase(options: Replaying, base: BaseFiles, packs?: ArchivePacks): Promise<Replay> {
  const { files, workspace, origin, stateMachine, until, onProgress } = options;
  const { segments } = packs ?? (await openPacks(options, base));
  const replay = createReplay({
    cluster: origin.cluster as ClusterId,
    hasher: nodeHasher,
    stateMachine: until?.type === 'position' ? stopAt(stateMachine, until.position) : stateMachine,
    checkpointInterval: origin.checkpointInterval,
    foundedIn: origin.foundedIn,
    ...workspace.storage((name) => segments.find(name)),
  });
  const expectOk = (result: ReturnType<Restoring['finish']> | undefined): void => {
    if (result?.ok === false) throw new ArchiveDamage(baseFileName(base), 0, `it cannot be loaded: ${result.error}`);
  };
  let restoring: Restoring | undefined;
  try {
    await readBase(files, base, (ref) => {
      restoring = replay.restore(ref);
      return (part) => {
        expectOk(restoring?.push(part));
        onProgress?.(base.op);
      };
    });
    expectOk(restoring && (await runInSlices(restoring.finishInSteps(), () => onProgress?.(base.op))));
  } catch (error) {
    explainWrongMachine(error);
  }
  return replay;
}

/** A custom machine does not reproduce a state of the cluster from intact files, so its code has changed. */
export class ChangedMachine extends ArchiveDamage {}

/** Throws `ArchiveDamage` if the replay is at the op of `state` and differs from it. */
export function expectState({ origin, unchecked }: Replaying, replay: Replay, state: State | null, file: string): void {
  if (state?.op !== replay.op() || replay.stateHash() === state.stateHash) return;
  if (origin.machine !== null) {
    if (unchecked === true) return;
    const problem = `replaying the log up to op ${state.op} gives another state than the cluster had`;
    throw new ChangedMachine(file, 0, `Machine "${origin.machine}" would change the past: ${problem}`);
  }
  const hashes = `${replay.stateHash()}, but the cluster had ${state.stateHash}`;
  throw new ArchiveDamage(file, 0, `the replay's state hash at op ${state.op} is ${hashes}`);
}

/**
 * Continues a replay through a range's log files, up to `toOp` or `until`, and compares it with the states that the
 * cluster reported. Throws `ArchiveDamage`.
 */
export async function replayLogs(
  options: Replaying,
  replay: Replay,
  logs: readonly LogFile[],
  toOp = Number.POSITIVE_INFINITY,
): Promise<void> {
  const { files, until, onProgress } = options;
  const isAtPosition = (): boolean => until?.type === 'position' && replay.position() >= until.position;
  const isDone = (): boolean => replay.op() >= toOp || isAtPosition();
  let sliceEndMs = 0;
  const replayFile = async (log: LogFile): Promise<'more' | 'done'> => {
    for await (const { prepare, offset } of readPrepares(files, log)) {
      // Yield to the event loop regularly, so that the archiver's other tasks run. Awaiting reads is not enough,
      // because an object store returns megabytes at once.
      if (performance.now() >= sliceEndMs) {
        await nextIteration();
        sliceEndMs = performance.now() + sliceMs;
      }
      if (prepare.header.op <= replay.op()) continue;
      if (until?.type === 'timestamp' && prepare.header.timestamp > until.timestamp) return 'done';
      let applied = replay.apply(prepare);
      if (applied.ok) applied = await runInSlices(replay.settle(), () => onProgress?.(replay.op()));
      if (!applied.ok) throw new ArchiveDamage(logFileName(log), offset, applied.error);
      // Skip the comparison at the target position. The replay may have stopped in the middle of an op, while the
      // recorded state follows the whole op.
      if (!isAtPosition()) expectState(options, replay, log.state, logFileName(log));
      onProgress?.(replay.op());
      if (isDone()) return 'done';
    }
    if (replay.id() === log.end.id) return 'more';
    throw new ArchiveDamage(logFileName(log), 0, `it does not end with op ${log.end.op} of this archive`);
  };
  for (const log of logs) {
    expectState(options, replay, log.state, logFileName(log));
    if (isDone()) return;
    if (log.end.op > replay.op() && (await replayFile(log).catch(explainWrongMachine)) === 'done') return;
  }
}
