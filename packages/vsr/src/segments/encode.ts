import { assert, isInForce, type SegmentSteps, SegmentUnavailable } from '@kimberlite/base';
import { encodeSegmentedContent } from '../checkpoint/content.ts';
import type { Capture } from '../checkpoint/state.ts';
import type { StoredState } from '../protocol/segmented-states.ts';
import type { Replica } from '../replica.ts';
import type { Encoding } from './state.ts';

/** Whether this replica's checkpoints are in segments under that protocol version. */
export const writesSegments = <S>(r: Replica<S>, inForce: number): boolean =>
  r.segments.states !== null && isInForce('segments', inForce);

/** Asks the disk to write a capture's segments, and then the checkpoint that names their root. */
export function writeSegmented<S>(r: Replica<S>, capture: Capture<S>): void {
  const { states } = r.segments;
  assert(states !== null, 'a replica that writes segments has a cache');
  const encoding: Encoding<S> = { stored: null, lost: null };
  r.segments.encoding = encoding;
  const isCompared = r.group.voters.length >= 3;
  r.out.push({
    type: 'write-checkpoint',
    header: capture.header,
    segments: segmentsOf(states.store(capture.state, isCompared), encoding, () => isDiscarded(r, capture)),
    content: contentOf(capture, encoding),
  });
}

/**
 * Whether the checkpoint that is being written must be dropped. That includes one captured before the replica's state
 * was replaced, because the existing segments that it refers to may have been deleted.
 */
export const isDiscarded = <S>(r: Replica<S>, writing: Capture<S>): boolean =>
  r.checkpointing.isDiscarded || writing.generation < r.segments.firstGeneration;

function* segmentsOf<S>(
  steps: SegmentSteps<StoredState<S>>,
  encoding: Encoding<S>,
  isUnwanted: () => boolean,
): SegmentSteps<void> {
  try {
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      // Abandon a checkpoint that is no longer wanted. Finishing it could mean writing the whole state, while the next
      // checkpoint waits.
      if (step.value !== null && isUnwanted()) throw new SegmentUnavailable(step.value.name, 'lost');
      yield step.value;
    }
    encoding.stored = step.value;
  } catch (error) {
    if (error instanceof SegmentUnavailable) encoding.lost = error.segment;
    throw error;
  }
  // If encoding found memory corruption, abandon the write. It could otherwise replace an intact checkpoint of the same
  // op.
  if (encoding.stored.damage !== undefined) throw new SegmentUnavailable(encoding.stored.root, 'lost');
}

function* contentOf<S>(capture: Capture<S>, encoding: Encoding<S>): Generator<Uint8Array> {
  assert(encoding.stored !== null, 'the segments of a checkpoint are drawn before its content');
  yield* encodeSegmentedContent(capture, encoding.stored.root);
}
