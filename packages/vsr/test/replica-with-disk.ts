import { type CheckpointRef, op as toOp, type Prepare, replicaId, view as toView } from '@kimberlite/base';
import type { Effect, Event } from '../src/index.ts';
import { prepareOf, replicaOfThree } from './replica-of-three.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

/** A backup of view 1 whose disk answers at once while it has space. `elsewhere` handles the other effects. */
export function replicaWithDisk(options: {
  readonly self: number;
  readonly checkpointInterval: number;
  readonly elsewhere?: (effect: Effect) => Event | null;
  /** The last op that fits in the log. */
  readonly logEnds?: number;
  /** How many checkpoints fit on the disk. */
  readonly checkpointsMax?: number;
}) {
  const { self, checkpointInterval, elsewhere = () => null, logEnds = Infinity, checkpointsMax = Infinity } = options;
  const node = replicaOfThree({ self, durable: { view: 1 }, checkpointInterval });
  const disk = new TestCheckpoints();
  const refs: CheckpointRef[] = [];
  const hasRoom = (): boolean => disk.stored.size < checkpointsMax;

  const answer = (effect: Effect): Event | null => {
    switch (effect.type) {
      case 'write-to-log': {
        const { op, id } = effect.prepare.header;
        return op <= logEnds ? { type: 'log-written', op, id } : null;
      }
      case 'flush-to-disk':
        return { type: 'superblock-written', sequence: effect.sequence };
      case 'trim-log':
        disk.trim(effect.keep);
        return null;
      case 'write-checkpoint': {
        const ref = hasRoom() ? disk.write(effect.header, effect.content) : null;
        if (ref !== null) refs.push(ref);
        return { type: 'checkpoint-written', op: effect.header.op, ref };
      }
      case 'receive-checkpoint': {
        const { ref, manifest } = effect;
        return {
          type: 'checkpoint-receiving',
          checksum: ref.checksum,
          missing: hasRoom() ? disk.receive(ref, manifest) : null,
        };
      }
      case 'store-checkpoint-part': {
        const { ref, part, bytes } = effect;
        return { type: 'checkpoint-part-stored', checksum: ref.checksum, part, stored: disk.store(ref, part, bytes) };
      }
      case 'read-checkpoint-part':
        if (effect.to !== null) return elsewhere(effect);
        return { ...effect, type: 'checkpoint-part-read', bytes: disk.read(effect.ref, effect.part) };
      default:
        return elsewhere(effect);
    }
  };
  const settle = (effects: readonly Effect[]): void => {
    for (const effect of effects) {
      const event = answer(effect);
      if (event !== null) settle(node.send(event));
    }
  };

  settle(node.start());
  let number = 0;
  return {
    node,
    disk,
    /** Checkpoints that it has written. */
    refs,
    settle,
    /** Delivers and commits the prepares, and reports that a quorum has its newest checkpoint. */
    apply: (prepares: readonly Prepare[]): void => {
      for (const prepare of prepares) settle(node.hear(prepareOf(1, prepare, prepare.header.op)));
      const newest = refs.at(-1);
      const stable = newest === undefined ? null : { op: newest.header.op, checksum: newest.checksum };
      const commit = toOp(prepares.at(-1)?.header.op ?? 0);
      const said = { number: ++number, commit, round: 0, report: null, stable, trimmed: toOp(0) };
      settle(node.hear({ type: 'heartbeat', from: replicaId(1), view: toView(1), ...said }));
    },
  };
}
