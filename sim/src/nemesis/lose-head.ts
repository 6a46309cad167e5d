import { pipelineMax } from '@kimberlite/base';
import type { StartViewMessage } from '@kimberlite/vsr';
import type { ActionOf } from './action.ts';
import { destroyRecord } from './apply-disk.ts';
import type { KeptRecord } from './damage-budget.ts';
import { type ActionEffect, type FaultWorld, takeDown } from './world.ts';

// A backup loses the acknowledged end of its log, receives a start_view from before those ops, and loses its primary.
// Independent faults almost never line up this way, so one fault does all three.

const rebootUs = 1_000;
const pollUs = 5_000;
/** Other faults may block a step permanently, so the wait for each is bounded. */
const waitUsMax = 2_000_000;
/** Time for the replayed start_view to arrive and be installed by a backup that wrongly accepts it. */
const installUs = 30_000;

interface Recorded {
  readonly message: StartViewMessage;
  readonly frame: Uint8Array;
}

export function loseHead(world: FaultWorld, action: ActionOf<'lose-head'>): ActionEffect {
  const { cluster, budget } = world;
  const { replica } = action;
  // Restart the backup so that it asks for a start_view, which is recorded here and replayed later.
  if (!budget.isWeak(replica) || !takeDown(world, replica, rebootUs)) return 'nothing';
  let recorded: Recorded | null = null;
  const tap = (to: number, frame: Uint8Array): void => {
    if (to !== replica) return;
    const message = cluster.codec.decodePeerMessage(frame);
    if (message.ok && message.value.type === 'start-view') recorded = { message: message.value, frame };
  };
  cluster.network.taps.add(tap);
  const tryToStrike = (): boolean => recorded !== null && strike(world, action, recorded);
  poll(world, tryToStrike, () => cluster.network.taps.delete(tap));
  return 'waiting';
}

/** Calls `then` once `isDone` returns true or the time is up. */
function poll(world: FaultWorld, isDone: () => boolean, then: () => void, leftUs = waitUsMax): void {
  if (isDone() || leftUs <= 0) then();
  else world.later(pollUs, () => poll(world, isDone, then, leftUs - pollUs));
}

/** The durable ops that the backup has appended since that start_view, at most a pipeline of them. */
function appendedSince(
  { cluster, budget }: FaultWorld,
  replica: number,
  { view, suffix }: StartViewMessage,
): readonly KeptRecord[] {
  const state = cluster.state(replica);
  if (state?.status !== 'normal' || state.view !== view) return [];
  const kept = Math.max(suffix.at(-1)?.op ?? 0, state.head - pipelineMax);
  const records: KeptRecord[] = [];
  for (let op = kept + 1; op <= state.head; op++) {
    const record = budget.recordOf(replica, op);
    if (record !== null) records.push(record);
  }
  return records;
}

/**
 * Crashes the backup, destroys the ops that it appended since the recorded start_view, and replays that message.
 * Returns false, and does nothing, if there are no such ops yet.
 */
function strike(
  world: FaultWorld,
  { kind, replica, forUs }: ActionOf<'lose-head'>,
  { message, frame }: Recorded,
): boolean {
  const { cluster } = world;
  const records = appendedSince(world, replica, message);
  if (records.length === 0) return false;
  const primary = message.from;
  takeDown(world, replica, rebootUs, 'nothing');
  for (const record of records) destroyRecord(cluster.machineFor(replica).storage, record);
  world.struck(kind);
  // Cut the link to the primary. Otherwise the restarted backup would request a fresh start_view, and learn its true
  // log head from it.
  cluster.network.cut(replica, primary, true);
  const hasBooted = (): boolean => cluster.state(replica) !== undefined;
  poll(world, hasBooted, () => {
    cluster.network.send(primary, replica, frame);
    world.later(installUs, () => {
      takeDown(world, primary, forUs);
      cluster.network.cut(replica, primary, false);
    });
  });
  return true;
}
