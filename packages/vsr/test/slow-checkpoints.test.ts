import { op as toOp, replicaId, view as toView } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { checkpointsLag } from '../src/checkpoint/state.ts';
import type { CheckpointMark, Effect } from '../src/index.ts';
import { chain, prepareOf, replicaOfThree } from './replica-of-three.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// A replica that takes longer for a checkpoint than the others do for several.

const interval = 4;
const prepares = chain(1, 400);

/** A backup of view 1 whose checkpoints end when the test says so. */
function backup(self: number) {
  const node = replicaOfThree({ self, durable: { view: 1 }, checkpointInterval: interval });
  const disk = new TestCheckpoints();
  let writing: (Effect & { type: 'write-checkpoint' }) | null = null;
  const take = (effects: readonly Effect[]): void => {
    for (const effect of effects) if (effect.type === 'write-checkpoint') writing = effect;
  };
  node.start();
  let number = 0;
  return {
    node,
    apply: (op: number): void => {
      const prepare = prepares[op - 1];
      if (prepare === undefined) throw new Error(`op ${op}`);
      take(node.hear(prepareOf(1, prepare, op)));
      take(node.written(prepare));
    },
    finish: (): CheckpointMark => {
      if (writing === null) throw new Error('a checkpoint is being written');
      const { header, content } = writing;
      writing = null;
      const ref = disk.write(header, content);
      take(node.send({ type: 'checkpoint-written', op: header.op, ref }));
      node.flushed();
      node.flushed();
      return { op: header.op, checksum: ref.checksum };
    },
    heartbeat: (stable: CheckpointMark): void => {
      const said = { number: ++number, commit: toOp(1), round: 0, report: null, stable, trimmed: toOp(0) };
      node.hear({ type: 'heartbeat', from: replicaId(1), view: toView(1), ...said });
      node.flushed();
    },
  };
}

test('the log is trimmed even if the checkpoints of the replica always finish too late', () => {
  const [quick, slow] = [backup(2), backup(0)];
  let stable: CheckpointMark | null = null;
  let longest = 0;
  for (let op = 1; op <= 400; op++) {
    quick.apply(op);
    slow.apply(op);
    if (op % interval !== 0) continue;
    stable = quick.finish();
    // At first it keeps up.
    if (op === interval) slow.finish();
    slow.heartbeat(stable);
    if (op > interval && (op / interval) % 3 === 0) slow.finish();
    longest = Math.max(longest, op - slow.node.replica.checkpointing.trimmed);
  }
  expect(longest).toBeLessThan(20 * interval);
});

test('a replica that passes a checkpoint which a quorum already has does not wait for its own', () => {
  const [quick, slow] = [backup(2), backup(0)];
  const marks: CheckpointMark[] = [];
  for (let op = 1; op <= 3 * interval; op++) {
    quick.apply(op);
    if (op % interval === 0) marks.push(quick.finish());
  }
  const [first, , third] = marks;
  if (first === undefined || third === undefined) throw new Error('three checkpoints');
  for (let op = 1; op <= interval; op++) slow.apply(op);
  slow.finish();
  slow.heartbeat(first);
  // Said once. As the primary of the next view, which hears of no newer one before it prepares, it would stand still.
  slow.heartbeat(third);
  for (let op = interval + 1; op <= 3 * interval + 1; op++) slow.apply(op);
  expect(checkpointsLag(slow.node.replica)).toBe(false);
});
