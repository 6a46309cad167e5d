import type { SpaceOutlook } from '../protocol/event.ts';
import type { Replica } from '../replica.ts';

// A checkpoint writes whole leaves, so a few changed bytes can need thousands of times their size on disk. Each replica
// keeps a high estimate of what its checkpoints must write: the checkpoint bytes. They are local, and count from the
// boot.

export interface SpaceState {
  /** The checkpoint bytes up to the last capture. */
  capturedBytes: number;
  /** The estimate for the ops since then. It may exceed the size of the state. */
  openBytes: number;
  /** `capturedBytes` at the latest captures, oldest first. */
  captures: readonly { readonly op: number; readonly bytes: number }[];
  /** These three fields hold the host's latest `SpaceReport`. An op that changes data sets `outlook` to `freeing`. */
  limitBytes: number;
  outlook: SpaceOutlook;
  isLogInTheWay: boolean;
  /** While an op waits for disk space, the value that `checkpointBytes` would have after it. Otherwise null. */
  wantedBytes: number | null;
  /**
   * The client whose request waits for disk space. It goes first after the wait, or smaller writes would take the freed
   * space each time.
   */
  waitingClient: string | null;
  /**
   * The bytes that were available to an op at the last refusal, after space had been freed, and the state's size then.
   * Until `untilUs`, an op that needs more is refused without waiting, unless the state has shrunk by the difference.
   */
  refused: { readonly bytes: number; readonly stateBytes: number; readonly untilUs: number } | null;
  /** No scheduled command is proposed before this time, because the last could not fit. */
  dueAfterUs: number;
}

export const createSpaceState = (): SpaceState => ({
  capturedBytes: 0,
  openBytes: 0,
  captures: [],
  limitBytes: Number.POSITIVE_INFINITY,
  outlook: 'freeing',
  isLogInTheWay: false,
  wantedBytes: null,
  waitingClient: null,
  refused: null,
  dueAfterUs: 0,
});

/** How many captured checkpoints are remembered. Fewer than this can be waiting, in progress and stored at once. */
const capturesMax = 8;

/** The most that one checkpoint of this state can write. */
export const wholeStateBytes = <S>(r: Replica<S>, state: S = r.state): number =>
  r.segments.states?.storedBytes?.(state) ?? r.machine.sizeBytes?.(state) ?? 0;

/**
 * A high estimate of the total that checkpoints must write for the changes since the boot. With `addedBytes` and
 * `state`, it includes further work that costs that much and leads to that state.
 */
export const checkpointBytes = <S>(r: Replica<S>, addedBytes = 0, state: S = r.state): number =>
  r.space.capturedBytes + Math.min(r.space.openBytes + addedBytes, wholeStateBytes(r, state));

/** The part of `checkpointBytes` that this replica has already written to its disk. */
export function storedCheckpointBytes<S>({ space, segments }: Replica<S>): number {
  const baseOp = segments.base?.ref.header.op ?? 0;
  return space.captures.findLast(({ op }) => op <= baseOp)?.bytes ?? 0;
}

export const rewrittenSoFar = <S>(r: Replica<S>): number => r.segments.states?.rewrittenBytes?.() ?? 0;

export function countApplied<S>({ space }: Replica<S>, bytes: number): void {
  if (bytes === 0) return;
  space.openBytes += bytes;
  space.outlook = 'freeing';
}

export function countCapture<S>(r: Replica<S>, op: number): void {
  const { space } = r;
  const stored = { op: 0, bytes: storedCheckpointBytes(r) };
  space.capturedBytes = checkpointBytes(r);
  space.openBytes = 0;
  // Drop the entries from `op` on, because after a rebuild replay captures those ops again.
  const earlier = space.captures.filter((capture) => capture.op > 0 && capture.op < op).slice(-capturesMax);
  space.captures = [stored, ...earlier, { op, bytes: space.capturedBytes }];
}
