import {
  type CheckpointRef,
  type Checksum,
  makePrepare,
  op as toOp,
  pipelineMax,
  replicaId,
  sha256Hasher,
  view as toView,
} from '@kimberlite/base';
import { expect, test, vi } from 'vitest';
import { createCheckpointing } from '../src/checkpoint/state.ts';
import { isVouchedFor } from '../src/checkpoint/stability.ts';
import { type DurableState, type Effect, encodeBatch, type Event, type Message } from '../src/index.ts';
import { replicaWithDisk } from './replica-with-disk.ts';
import { chain, cluster, ofType, prepareOf, replicaOfThree, slot, startUs, startView } from './replica-of-three.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// A backup whose next op is gone from the others' logs.

const prepares = chain(1, 60);

/** The checkpoint that another replica wrote at op 48. */
function checkpointOf(disk: TestCheckpoints) {
  const node = replicaOfThree({ self: 2, durable: { view: 1 }, checkpointInterval: 48 });
  node.start();
  for (const prepare of prepares.slice(0, 48)) {
    for (const effect of node.hear(prepareOf(1, prepare, prepare.header.op))) {
      if (effect.type === 'write-checkpoint') return disk.write(effect.header, effect.content);
    }
  }
  throw new Error('a checkpoint');
}

/**
 * Where its log begins, as it knows itself and would after a restart, once it has fetched a checkpoint from the
 * primary.
 */
function trimmedAfterFetching(stable: boolean) {
  const [theirs, own] = [new TestCheckpoints(), new TestCheckpoints()];
  const ref = checkpointOf(theirs);
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, checkpointInterval: 48 });
  const named: DurableState[] = [];
  const from = replicaId(1);
  const heard = (message: Message): Event => ({ type: 'message', message });
  const answer = (effect: Effect): Event | null => {
    if (effect.type === 'flush-to-disk') {
      if (effect.state.checkpoint === 48) named.push(effect.state);
      return { type: 'superblock-written', sequence: effect.sequence };
    }
    if (effect.type === 'broadcast' && effect.message.type === 'request-checkpoint')
      return heard({ type: 'checkpoint-offer', from, offers: [{ ref, stable }] });
    if (effect.type === 'send-message' && effect.message.type === 'request-checkpoint-part') {
      const { checksum, part } = effect.message;
      return heard({ type: 'checkpoint-part', from, checksum, part, bytes: theirs.read(ref, part) });
    }
    if (effect.type === 'receive-checkpoint')
      return { type: 'checkpoint-receiving', checksum: ref.checksum, missing: own.receive(ref, effect.manifest) };
    if (effect.type === 'store-checkpoint-part') {
      const { part, bytes } = effect;
      return { type: 'checkpoint-part-stored', checksum: ref.checksum, part, stored: own.store(ref, part, bytes) };
    }
    if (effect.type === 'read-checkpoint-part')
      return { type: 'checkpoint-part-read', ref, part: effect.part, to: null, bytes: own.read(ref, effect.part) };
    return null;
  };
  const settle = (effects: readonly Effect[]): void => {
    for (const effect of effects) {
      const event = answer(effect);
      if (event !== null) settle(node.send(event));
    }
  };
  settle(node.start());
  settle(node.hear(startView(1, prepares.slice(-1 - pipelineMax), 52)));
  const said = { number: 1, commit: toOp(52), round: 0, report: null, stable: null, trimmed: toOp(48) };
  settle(node.hear({ type: 'heartbeat', from, view: toView(1), ...said }));
  // No second replica confirms the checkpoint, so it is requested repeatedly before it is accepted.
  for (let round = 0; !stable && round < 8; round++) settle(node.send({ type: 'timer', timer: 'sync' }));
  const [first] = named;
  if (first === undefined) throw new Error('a superblock that names it');
  const restarted = createCheckpointing({
    interval: 48,
    refs: first.checkpoints,
    stable: first.stable,
    // Nothing of the log came to its disk.
    recovered: { missingTo: toOp(48) },
  });
  return { running: node.replica.checkpointing.trimmed, restarted: restarted.trimmed };
}

test('a replica killed right after fetching a checkpoint knows where its log begins', () => {
  expect(trimmedAfterFetching(true)).toEqual({ running: 48, restarted: 48 });
});

test('it also knows where its log begins if only the primary had that checkpoint', () => {
  expect(trimmedAfterFetching(false)).toEqual({ running: 48, restarted: 48 });
});

/**
 * Its primary has all of the log but what it cannot read, and the third is away. How often it asks for a checkpoint,
 * once it is told of one at that op.
 */
function asksForCheckpoint(op: number, isHeard = true): number {
  const node = replicaOfThree({ self: 0, durable: { view: 1 } });
  const from = replicaId(1);
  const checkpoint = { op: toOp(op), checksum: 'ab'.repeat(16) as Checksum };
  node.start();
  node.hear(startView(1, prepares.slice(-1 - pipelineMax), 52));
  if (op > 0) node.hear({ type: 'ping', from, sentAtUs: 0, reports: [], checkpoint });
  let asked = 0;
  for (let number = 1; number <= 150; number++) {
    node.later(40);
    if (isHeard) node.hear({ type: 'pong', from, sentAtUs: node.replica.now, realtimeUs: startUs });
    const said = { number, commit: toOp(52), round: 0, report: null, stable: null, trimmed: toOp(0) };
    const out = [
      ...node.send({ type: 'timer', timer: 'repair' }),
      ...node.hear({ type: 'heartbeat', from, view: toView(1), ...said }),
      ...(number % 4 === 0 ? node.send({ type: 'timer', timer: 'sync' }) : []),
    ];
    asked += ofType(out, 'request-checkpoint').length;
  }
  return asked;
}

test('a backup whose next op no replica can read continues from a later checkpoint', () => {
  // Often enough to take one that the primary has alone.
  expect(asksForCheckpoint(48)).toBeGreaterThan(6);
  expect(asksForCheckpoint(0)).toBe(0);
  // Its requests are lost.
  expect(asksForCheckpoint(48, false)).toBe(0);
});

// Five replicas, two of them standbys. Both offer a checkpoint that no voter has.
test('standbys are in no checkpoint quorum', () => {
  const theirs = replicaWithDisk({ self: 2, checkpointInterval: 48 });
  theirs.apply(prepares.slice(0, 48));
  const ref = theirs.refs[0] as CheckpointRef;
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, checkpointInterval: 48 });
  node.start();
  node.replica.group = { ...node.replica.group, standbys: [3, 4] };
  node.hear(startView(1, prepares.slice(-9), 52));
  const said = { number: 1, commit: toOp(52), round: 0, report: null, stable: null, trimmed: toOp(48) };
  node.hear({ type: 'heartbeat', from: replicaId(1), view: toView(1), ...said });
  expect(node.replica.stateSync.syncing?.phase).toBe('asking');
  for (const from of [3, 4])
    node.hear({ type: 'checkpoint-offer', from: replicaId(from), offers: [{ ref, stable: false }] });
  expect(node.replica.stateSync.syncing).toMatchObject({ phase: 'asking', vouched: false });

  // Nor do they say which of its own a replica can go back to: they may have got theirs from it.
  const checkpoint = { op: ref.header.op, checksum: ref.checksum };
  const vouches = (from: number): boolean => {
    node.hear({ type: 'ping', from: replicaId(from), sentAtUs: 0, reports: [], checkpoint });
    return isVouchedFor(node.replica, ref);
  };
  expect([vouches(3), vouches(4), vouches(2)]).toEqual([false, false, true]);
});

test('a replica restarted before it has any state does not iterate over all the ops that it lacks', () => {
  const before = { cluster, op: 1_000_000, view: 1, parent: 'cd'.repeat(16), timestamp: 1, body: encodeBatch([]) };
  const suffix = chain(1, 1 + pipelineMax, makePrepare(before, sha256Hasher).header);
  const slots = suffix.map((prepare) => slot(prepare, 'missing'));
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, suffix, slots });
  const dropped = vi.spyOn(node.replica.wal.entries, 'delete');
  node.start();
  expect([node.replica.status, node.replica.head]).toEqual(['normal', before.op + 1 + pipelineMax]);
  expect(dropped.mock.calls.length).toBeLessThan(100);
});
