import { describeMismatch, type LoadedMachine, readStateMarks, StartError } from '@kimberlite/node';
import { marksInLog, type ReplayedLog, replayLog, type ReplayLogOptions } from '@kimberlite/replay';
import { fail } from '@kimberlite/tooling';
import { ReplayMismatch } from '@kimberlite/vsr';
import { explainWrongMachine, useOriginalCode } from './machine.ts';

interface Source {
  readonly path: string;
  /** The custom state machine to replay with, or null for the built-in table kernel. */
  readonly machine: LoadedMachine | null;
  /** Skips the comparison with the state hashes that the node recorded in its `state-marks` file. */
  readonly unchecked?: boolean | undefined;
}

/** Like `replayLog`, but fails if a custom machine does not reproduce the state hashes that the node recorded. */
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

/**
 * Replays without comparing states. The machine's code may have changed, so a replay to the end starts at the newest
 * checkpoint, which holds a state that the cluster really had.
 */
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
  // A replay that ends early may stop between two state marks (recorded state hashes). To check it, replay a second
  // time up to the next mark.
  const next = stateMarks.find(({ op }) => op >= replayed.op) ?? stateMarks.at(-1);
  if (next === undefined || replayed.stopped !== null || (until === undefined && next.op <= replayed.op))
    return replayed;
  await replayLog({ ...options, stateMarks, to: next.op }).catch((error) => {
    // Only a mismatch counts. Other errors may just mean that the module lacks a version that only later ops need.
    if (error instanceof ReplayMismatch) throw error;
  });
  return replayed;
}
