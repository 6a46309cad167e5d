import { join } from 'node:path';
import type { Result } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { type Disk, type LogError, type LogReader, openLogReader } from '@kimberlite/log';
import { createCustomStateMachine, WrongMachineError } from '@kimberlite/machine/runtime';
import { nodeCrc32, nodeHasher } from '@kimberlite/node-base/checksums';
import { StartError } from '@kimberlite/node-base/start-error';
import { marksInLog, replayLog } from '@kimberlite/replay';
import { decodeDurableState, ReplayMismatch } from '@kimberlite/vsr';
import type { LoadedMachine } from './load-machine.ts';
import { type CodeVersions, type RecordedMark, stateMarksFile } from './state-mark-file.ts';

const names = { module: "the module's hash", zod: 'zod', node: 'Node', kimberlite: 'Kimberlite' } as const;

function changesBetween(before: CodeVersions, now: CodeVersions): string {
  const changed = (Object.keys(names) as (keyof CodeVersions)[]).filter((key) => before[key] !== now[key]);
  return changed.map((key) => `${names[key]} was ${before[key]} and is ${now[key]}`).join('; ');
}

/**
 * Describes how a replay differs from a mark (the hashes recorded after an op), and which code has changed since that
 * mark.
 */
export function describeMismatch(
  { mark, differs }: ReplayMismatch,
  marks: readonly RecordedMark[],
  { machine, code }: LoadedMachine,
): string {
  const what = differs === 'state' ? 'another state' : 'other results';
  const changes = changesBetween(marks.find(({ id }) => id === mark.id)?.code ?? code, code);
  const cause =
    changes === ''
      ? 'The module file, zod and Node are unchanged, so a file that it imports has changed, or apply depends on something outside the state'
      : `Since then, ${changes}`;
  return `Machine "${machine.name}" would change the past: replaying the log up to op ${mark.op} gives ${what} than it first did. ${cause}.`;
}

/** The error message with which a node refuses a state machine module that replays the log differently. */
export function explainMismatch(
  mismatch: ReplayMismatch,
  marks: readonly RecordedMark[],
  machine: LoadedMachine,
  directory: string,
): string {
  return (
    `${describeMismatch(mismatch, marks, machine)} Start with the previous code again. To change what commands do, keep ` +
    'the old definition and add a higher version with upgrade.from; in development, use dev --fresh. To accept the ' +
    `changed past instead, or if this node alone had run other code, delete ${join(directory, stateMarksFile)}.`
  );
}

export interface ReplayCheck {
  readonly directory: string;
  readonly disk: Disk;
  readonly machine: LoadedMachine;
  readonly marks: readonly RecordedMark[];
  readonly logger: Logger;
}

/**
 * Replays the log without writing anything, before the replica starts. Rejects with a `StartError` if the replay does
 * not reproduce the recorded state hashes (`marks`). A damaged log is no error here: the replica may repair it, and
 * then compares the hashes itself.
 */
export async function checkReplay({ directory, disk, machine, marks, logger }: ReplayCheck): Promise<void> {
  const inspect = { disk, hasher: nodeHasher, crc32: nodeCrc32 };
  const opened = await new Promise<Result<LogReader, LogError>>((done) => openLogReader(inspect, done));
  const decoded = opened.ok ? decodeDurableState(opened.value.superblock.payload) : opened;
  if (!opened.ok || !decoded.ok || decoded.value.quarantined > 0) return;
  const [reader, durable] = [opened.value, decoded.value];
  const stateMarks = marksInLog(reader, durable, marks);
  const to = Math.max(durable.checkpoint, stateMarks.at(-1)?.op ?? 0);
  const stateMachine = createCustomStateMachine(machine);
  try {
    const { op } = await replayLog({ inspect, reader, durable, to, stateMachine, stateMarks, fromNewest: true });
    const changes = changesBetween(marks.at(-1)?.code ?? machine.code, machine.code);
    if (changes === '' || op < to) return;
    logger.write('info', `the replay up to op ${op} gives the same state, although ${changes}`, {});
  } catch (error) {
    if (error instanceof ReplayMismatch) throw new StartError(explainMismatch(error, marks, machine, directory));
    throw error instanceof WrongMachineError ? new StartError(error.message) : error;
  }
}
