import { assert, isInForce, type SegmentSteps, SegmentUnavailable } from '@kimberlite/base';
import { encodeSegmentedContent } from '../checkpoint/content.ts';
import type { Capture } from '../checkpoint/state.ts';
import type { SegmentedStates } from '../protocol/segmented-states.ts';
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
  r.out.push({
    type: 'write-checkpoint',
    header: capture.header,
    segments: segmentsOf(states, capture.state, encoding),
    content: contentOf(capture, encoding),
  });
}

function* segmentsOf<S>(states: SegmentedStates<S>, state: S, encoding: Encoding<S>): SegmentSteps<void> {
  try {
    encoding.stored = yield* states.store(state);
  } catch (error) {
    if (error instanceof SegmentUnavailable) encoding.lost = error.segment;
    throw error;
  }
  // Abandon the write, or it could replace an intact checkpoint of the same op.
  if (encoding.stored.damage !== undefined) throw new SegmentUnavailable(encoding.stored.root, 'lost');
}

function* contentOf<S>(capture: Capture<S>, encoding: Encoding<S>): Generator<Uint8Array> {
  assert(encoding.stored !== null, 'the segments of a checkpoint are drawn before its content');
  yield* encodeSegmentedContent(capture, encoding.stored.root);
}
