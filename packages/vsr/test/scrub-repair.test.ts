import { type CheckpointRef, type Checksum, op as toOp, replicaId } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { type Effect, step } from '../src/index.ts';
import { defaultTiming } from '../src/protocol/timing.ts';
import { alone, register, request } from './replica-alone.ts';
import { chain, messages, ofType, replicaOfThree, slot, types } from './replica-of-three.ts';
import { replicaWithDisk } from './replica-with-disk.ts';

// What a scrub found damaged comes back from peers, whether the replica still has it in memory or not.

const [one, two, three] = chain(0, 3);
if (one === undefined || two === undefined || three === undefined) throw new Error('three prepares');

function backup() {
  const slots = chain(0, 3).map((prepare) => slot(prepare, 'durable'));
  const node = replicaOfThree({ self: 1, slots });
  node.start();
  expect(node.replica.status).toBe('normal');
  return node;
}

const asked = (effects: readonly Effect[]) => ofType(effects, 'request-prepare').map(({ op }) => op as number);

test('a damaged prepare that is no longer in memory is requested by id until it arrives, and written once', () => {
  const node = backup();
  // As after very many ops: nothing up to here is in memory.
  node.replica.wal.low = 3;
  const { id } = two.header;
  expect(asked(node.send({ type: 'damage-found', op: toOp(2), id }))).toEqual([2]);
  node.later(defaultTiming.repairTimeoutMs + 1);
  const again = node.send({ type: 'timer', timer: 'repair' });
  expect(asked(again)).toEqual([2]);
  const other = { ...three, header: { ...three.header, op: toOp(2) } };
  expect(types(node.hear({ type: 'repair-prepare', from: replicaId(0), prepare: other }))).not.toContain(
    'write-to-log',
  );
  const taken = node.hear({ type: 'repair-prepare', from: replicaId(0), prepare: two });
  expect(taken).toContainEqual({ type: 'write-to-log', prepare: two });
  expect(types(node.hear({ type: 'repair-prepare', from: replicaId(2), prepare: two }))).not.toContain('write-to-log');
  node.written(two);
  expect(node.replica.repair.scrub.prepares.size).toBe(0);
});

test('a damaged prepare that the log no longer needs is dropped', () => {
  const node = backup();
  node.replica.wal.low = 3;
  node.replica.checkpointing.trimmed = 2;
  expect(asked(node.send({ type: 'damage-found', op: toOp(2), id: two.header.id }))).toEqual([]);
});

// All are found in one step, and the replica receives no messages until it has recorded the last.
test('the damage from a lost log file is recorded within 20 seconds', () => {
  const many = chain(1, 25_000);
  const { node, apply } = replicaWithDisk({ self: 2, checkpointInterval: 1_000_000 });
  apply(many);
  const begun = performance.now();
  for (const { header } of many.slice(4_000, -100)) {
    node.send({ type: 'damage-found', op: header.op, id: header.id });
    if (performance.now() - begun > 20_000) break;
  }
  expect(node.replica.repair.scrub.prepares.size + node.replica.repair.damaged.size).toBe(20_900);
});

test('a sole replica rewrites a damaged prepare that it still has in memory', () => {
  const node = alone();
  const session = register(node, 'a');
  node.send({ type: 'client-requests', requests: [request('a', session, 1)] });
  const prepare = node.replica.wal.bodies.get(2);
  if (prepare === undefined) throw new Error('an op in memory');
  const { op, id } = prepare.header;
  const clock = { monotonicUs: node.replica.now, realtimeUs: node.replica.clock.realtime };
  expect(step(node.replica, { type: 'damage-found', op, id }, clock)).toContainEqual({ type: 'write-to-log', prepare });
  node.send({ type: 'log-written', op, id });
  expect(node.replica.wal.slots.get(op)).toMatchObject({ durable: id, faulty: false });
});

// No peer has the prepare, but the state is intact. After a checkpoint, the log is needed only from there on.
test('a sole replica checkpoints past a damaged prepare that is no longer in memory', () => {
  const node = alone();
  const session = register(node, 'a');
  for (let number = 1; number <= 100; number++) {
    node.send({ type: 'client-requests', requests: [request('a', session, number, number)] });
  }
  const entry = node.replica.wal.entries.get(20);
  if (entry === undefined) throw new Error('an op of the log');
  expect(node.replica.wal.bodies.has(20)).toBe(false);
  node.send({ type: 'damage-found', op: toOp(20), id: entry.id });
  expect(node.replica.durable.checkpoints.map(({ header }) => header.op)).toEqual([102]);
  node.send({ type: 'damage-found', op: toOp(30), id: (node.replica.wal.entries.get(30) ?? entry).id });
  expect(node.replica.durable.checkpoints).toHaveLength(1);
  node.send({ type: 'client-requests', requests: [request('a', session, 101, 101)] });
  expect(node.replica).toMatchObject({ serving: true, commit: 103 });
});

const ref: CheckpointRef = { header: two.header, contentBytes: 600_000, checksum: 'cd'.repeat(16) as Checksum };
const manifest = 3;

function withCheckpoint() {
  const node = backup();
  node.replica.durable = { ...node.replica.durable, checkpoint: toOp(2), checkpoints: [ref] };
  node.replica.checkpoint = 2;
  node.replica.checkpointing.refs = [ref];
  return node;
}
const parts = (effects: readonly Effect[]) => ofType(effects, 'request-checkpoint-part').map(({ part }) => part);
const part = (number: number, bytes: Uint8Array | null, from = 0) => ({
  type: 'checkpoint-part' as const,
  from: replicaId(from),
  checksum: ref.checksum,
  part: number,
  bytes,
});

test('the damaged parts of a checkpoint are fetched, one after another; then it is offered again', () => {
  const node = withCheckpoint();
  expect(parts(node.send({ type: 'checkpoint-damaged', ref }))).toEqual([manifest]);
  expect(messages(node.hear({ type: 'request-checkpoint', from: replicaId(2) }))).toEqual([]);
  // A peer without it: the next one is asked.
  expect(parts(node.hear(part(manifest, null)))).toEqual([manifest]);
  expect(types(node.hear(part(manifest, new Uint8Array(80), 2)))).toEqual(['receive-checkpoint']);
  const { checksum } = ref;
  expect(parts(node.send({ type: 'checkpoint-receiving', checksum, missing: [0, 2] }))).toEqual([0]);
  expect(types(node.hear(part(0, new Uint8Array(9))))).toEqual(['store-checkpoint-part']);
  expect(parts(node.send({ type: 'checkpoint-part-stored', checksum, part: 0, stored: true }))).toEqual([2]);
  node.later(defaultTiming.repairTimeoutMs + 1);
  expect(parts(node.send({ type: 'timer', timer: 'sync' }))).toEqual([2]);
  node.hear(part(2, new Uint8Array(9)));
  node.send({ type: 'checkpoint-part-stored', checksum, part: 2, stored: true });
  expect(node.replica.repair.scrub.checkpoint).toBeNull();
  expect(node.replica.checkpointing.damaged.size).toBe(0);
  expect(ofType(node.hear({ type: 'request-checkpoint', from: replicaId(2) }), 'checkpoint-offer')).toHaveLength(1);
});

test('a damaged checkpoint that no peer has is left for the next checkpoint to replace', () => {
  const node = withCheckpoint();
  node.send({ type: 'checkpoint-damaged', ref });
  for (let i = 0; i < 20; i++) node.hear(part(manifest, null, i % 2 === 0 ? 0 : 2));
  expect(node.replica.repair.scrub.checkpoint).toBeNull();
  expect(node.replica.checkpointing.damaged.has(ref.checksum)).toBe(true);
});
