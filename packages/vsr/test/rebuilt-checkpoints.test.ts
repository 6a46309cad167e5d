import { type CheckpointRef, sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { ClientRequest, Effect, Event } from '../src/index.ts';
import { systemRequest } from '../src/protocol/system-op.ts';
import { chain, prepareOf, replicaOfThree } from './replica-of-three.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// A checkpoint that a replica rewrites while rebuilding its state must equal the original.

const fence: ClientRequest = systemRequest(sha256Hasher, { type: 'fence', replica: 2, incarnation: 1 });

test('a rebuilt checkpoint does not include a fence from a later op', () => {
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, checkpointInterval: 4 });
  const prepares = chain(1, 10, undefined, new Map([[10, [fence]]]));
  const disk = new TestCheckpoints();
  const written: CheckpointRef[] = [];
  const answers = (effect: Effect): readonly Event[] => {
    if (effect.type === 'flush-to-disk') return [{ type: 'superblock-written', sequence: effect.sequence }];
    if (effect.type === 'set-timer' && effect.delayMs === 0) return [{ type: 'timer', timer: effect.timer }];
    if (effect.type === 'read-checkpoint-part') {
      const { ref, part, to } = effect;
      return [{ type: 'checkpoint-part-read', ref, part, to, bytes: disk.read(ref, part) }];
    }
    if (effect.type !== 'write-checkpoint') return [];
    const ref = disk.write(effect.header, effect.content);
    written.push(ref);
    return [{ type: 'checkpoint-written', op: effect.header.op, ref }];
  };
  const settle = (effects: readonly Effect[]): void => {
    for (const event of effects.flatMap(answers)) settle(node.send(event));
  };
  settle(node.start());
  for (const prepare of prepares) {
    settle(node.hear(prepareOf(1, prepare, prepare.header.op)));
    settle(node.written(prepare));
  }
  const [first, second] = written;
  if (first === undefined || second === undefined) throw new Error('two checkpoints');
  expect(node.replica.members.living).toEqual([0, 0, 1, 0, 0, 0]);
  // Only the first is known to be what others have.
  node.replica.checkpointing.stable = { op: first.header.op, checksum: first.checksum };
  node.replica.audit.auditor = { next: () => ({ type: 'damaged', where: 'the state' }) };
  for (let look = 0; look < 2; look++) settle(node.send({ type: 'timer', timer: 'audit' }));
  expect(node.replica.applied).toBe(10);
  expect(written).toEqual([first, second, second]);
});
