import { describeMismatch, type LoadedMachine, readStateMarks, StartError } from '@kimberlite/node';
import { marksInLog, type ReplayedLog, replayLog, type ReplayLogOptions } from '@kimberlite/replay';
import { fail } from '@kimberlite/tooling';
import { ReplayMismatch } from '@kimberlite/vsr';
import { explainWrongMachine, useOriginalCode } from './machine.ts';

interface Source {
  readonly path: string;
  /** Null stands for the table kernel. */
  readonly machine: LoadedMachine | null;
  /** Skips the comparison with the directory's state marks. */
  readonly unchecked?: boolean | undefined;
}

/** Like `replayLog`, but fails if a custom machine does not reproduce the states that the node has marked. */
export async function replayChecked(
  { path, machine, unchecked = false }: Source,
  options: ReplayLogOptions<unknown>,
): Promise<ReplayedLog> {
  if (machine === null) return replayLog(options);
  if (unchecked) return replayUnchecked(options).catch(explainWrongMachine);
  const recorded = marksOf(path);
  try {
    const replayed = await replayWithMarks(options, marksInLog(options.reader, options.durable, recorded));
    const hint = "if the machine's code has changed, use the code that the cluster ran";
    const checkpoints = replayed.checkpoints.map((verdict) =>
      verdict.isDifferent === true ? { ...verdict, message: `${verdict.message}; ${hint}` } : verdict,
    );
    return { ...replayed, checkpoints };
  } catch (error) {
    if (!(error instanceof ReplayMismatch)) return explainWrongMachine(error);
    throw fail('WrongMachine', describeMismatch(error, recorded, machine), useOriginalCode);
  }
}

/** Replays as little as possible, because the checkpoints hold what the cluster really had. */
async function replayUnchecked(options: ReplayLogOptions<unknown>): Promise<ReplayedLog> {
  const replayed = await replayLog({ fromNewest: options.until === undefined, ...options });
  return { ...replayed, checkpoints: replayed.checkpoints.filter(({ isDifferent }) => isDifferent !== true) };
}

function marksOf(path: string): ReturnType<typeof readStateMarks> {
  try {
    return readStateMarks(path);
  } catch (error) {
    throw error instanceof StartError ? fail('NotReadable', error.message) : error;
  }
}

async function replayWithMarks(
  { until, ...options }: ReplayLogOptions<unknown>,
  stateMarks: ReturnType<typeof marksInLog>,
): Promise<ReplayedLog> {
  const replayed = await replayLog(until === undefined ? { stateMarks, ...options } : { until, ...options });
  // A replay that ends early is checked against the next mark, which a second replay must reach.
  const next = stateMarks.find(({ op }) => op >= replayed.op) ?? stateMarks.at(-1);
  if (next === undefined || replayed.stopped !== null || (until === undefined && next.op <= replayed.op))
    return replayed;
  await replayLog({ ...options, stateMarks, to: next.op }).catch((error) => {
    // Only a mismatch counts. Other errors may just mean that the module lacks a version that only later ops need.
    if (error instanceof ReplayMismatch) throw error;
  });
  return replayed;
}
