import { checkpointParts, type CheckpointRef, type Checksum } from '@kimberlite/base';
import { holdChosen, holdOffered } from '../checkpoint/holds.ts';
import { send } from '../core/send.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import type {
  RequestCheckpointMessage,
  RequestCheckpointPartMessage,
  RequestSegmentsMessage,
} from '../protocol/message.ts';
import type { Replica } from '../replica.ts';

export function onRequestCheckpoint<S>(r: Replica<S>, m: RequestCheckpointMessage): void {
  const { damaged, stable } = r.checkpointing;
  const refs = mayHaveDiverged(r) ? [] : r.durable.checkpoints.filter(({ checksum }) => !damaged.has(checksum));
  holdOffered(r, m.from, refs);
  const offers = refs.map((ref) => ({ ref, stable: stable !== null && isStable(ref, stable) }));
  if (offers.length > 0) send(r, m.from, { type: 'checkpoint-offer', from: r.self, offers });
}

/** Whether `ref` is the stable checkpoint. The replica does not remember whether older ones were stable. */
const isStable = (ref: CheckpointRef, stable: { readonly op: number; readonly checksum: Checksum }): boolean =>
  ref.header.op === stable.op && ref.checksum === stable.checksum;

export function onRequestCheckpointPart<S>(r: Replica<S>, m: RequestCheckpointPartMessage): void {
  const ref = mayHaveDiverged(r) ? null : holdChosen(r, m.from, m.checksum);
  const isPart = ref !== null && m.part <= checkpointParts(ref.contentBytes);
  if (!isPart) {
    return send(r, m.from, { type: 'checkpoint-part', from: r.self, checksum: m.checksum, part: m.part, bytes: null });
  }
  r.out.push({ type: 'read-checkpoint-part', ref, part: m.part, to: m.from });
}

/** Serves segments to a peer. Even a diverged replica may, because a segment's name is the hash of its bytes. */
export function onRequestSegments<S>(r: Replica<S>, { from, names }: RequestSegmentsMessage): void {
  if (r.segments.port === null) send(r, from, { type: 'segments', from: r.self, segments: [], lacking: names });
  else r.out.push({ type: 'send-segments', to: from, names });
}
