import {
  type CheckpointRef,
  type Checksum,
  type ClientId,
  concatBytes,
  FixedWriter,
  makePrepare,
  op as toOp,
  type Prepare,
  replicaId,
  requestNumber,
  rootHeader,
  type SessionNumber,
  sessionNumber,
  sha256Hasher,
  view as toView,
} from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { discardWriting } from '../src/checkpoint/capture.ts';
import { ContentDecoder, encodeContent } from '../src/checkpoint/content.ts';
import {
  type CheckpointMark,
  type ClientRequest,
  createReplay,
  createReplica,
  type Effect,
  encodeBatch,
  type Event,
  replicaStatus,
  step,
  foundingGroup,
  systemClient,
} from '../src/index.ts';
import { seal, sealedOutcome } from '../src/sessions/seals.ts';
import type { SessionEntry } from '../src/sessions/state.ts';
import { systemRequest } from '../src/protocol/system-op.ts';
import { defaultTiming } from '../src/protocol/timing.ts';
import { byteMachine, type ByteState, bytesOf } from './byte-machine.ts';
import { chain, cluster, prepareOf, replicaOfThree, slot, types } from './replica-of-three.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

const interval = 4;

/** The cluster's own request, which needs no session. */
const systemCommand = (text: string): ClientRequest =>
  systemRequest(sha256Hasher, { type: 'command', body: bytesOf(text) });

/** A backup of view 1 that has received, written and applied that many ops, and the disk for its checkpoints. */
function grownBackup(ops: number, requests?: ReadonlyMap<number, readonly ClientRequest[]>) {
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, checkpointInterval: interval });
  const prepares = chain(1, ops + 1, undefined, requests);
  const disk = new TestCheckpoints();
  node.start();
  const written: Effect[] = [];
  const hear = (from: number, to: number, durable = true): void => {
    for (const prepare of prepares.slice(from, to)) {
      written.push(...node.hear(prepareOf(1, prepare, prepare.header.op)));
      if (durable) node.written(prepare);
    }
  };
  return { node, prepares, disk, written, hear };
}

const writesOf = (effects: readonly Effect[]): readonly (Effect & { type: 'write-checkpoint' })[] =>
  effects.filter((effect): effect is Effect & { type: 'write-checkpoint' } => effect.type === 'write-checkpoint');

describe('checkpoints of a backup', () => {
  test('one is written at every fourth op, and counts once the superblock names it', () => {
    const { node, disk, written, hear } = grownBackup(6);
    hear(0, 6);
    const [write, ...rest] = writesOf(written);
    if (write === undefined) throw new Error('a checkpoint');
    expect([write.header.op, rest.length]).toEqual([4, 0]);
    const ref = disk.write(write.header, write.content);
    const effects = node.send({ type: 'checkpoint-written', op: write.header.op, ref });
    expect(effects).toMatchObject([{ type: 'flush-to-disk', state: { checkpoint: 4, checkpoints: [ref] } }]);
    expect(node.replica.durable.checkpoint).toBe(0);
    node.flushed();
    expect(node.replica.durable.checkpoint).toBe(4);
  });

  test('the superblock does not name a checkpoint beyond the end of the log', () => {
    const { node, prepares, disk, written, hear } = grownBackup(6);
    hear(0, 3);
    hear(3, 5, false);
    const [write] = writesOf(written);
    const last = prepares[3];
    if (write === undefined || last === undefined) throw new Error('a checkpoint');
    const ref = disk.write(write.header, write.content);
    expect(types(node.send({ type: 'checkpoint-written', op: write.header.op, ref }))).not.toContain('flush-to-disk');
    expect(types(node.written(last))).toContain('flush-to-disk');
  });

  test('a checkpoint is retried after the disk was full', () => {
    const { node, written, hear } = grownBackup(6);
    hear(0, 6);
    const [write] = writesOf(written);
    if (write === undefined) throw new Error('a checkpoint');
    const effects = node.send({ type: 'checkpoint-written', op: write.header.op, ref: null });
    expect(effects).toMatchObject([{ type: 'set-timer', timer: 'checkpoint' }]);
    node.later(2 * defaultTiming.checkpointRetryMs);
    expect(writesOf(node.send({ type: 'timer', timer: 'checkpoint' }))).toMatchObject([{ header: { op: 4 } }]);
  });

  test('the log is trimmed only below a second checkpoint, and only where a quorum has one', () => {
    const { node, disk, written, hear } = grownBackup(17);
    const marks: CheckpointMark[] = [];
    const finish = (): readonly Effect[] => {
      const write = writesOf(written.splice(0))[0];
      if (write === undefined) throw new Error('a checkpoint');
      const ref = disk.write(write.header, write.content);
      marks.push({ op: write.header.op, checksum: ref.checksum });
      node.send({ type: 'checkpoint-written', op: write.header.op, ref });
      return node.flushed();
    };
    const trims = (effects: readonly Effect[]): readonly Effect[] => effects.filter(({ type }) => type === 'trim-log');
    const heartbeat = (number: number, stable: CheckpointMark | null): readonly Effect[] => {
      const { commit } = node.replica;
      const said = { number, commit: node.replica.durable.commit, round: 0, report: null, stable };
      expect(commit).toBeGreaterThanOrEqual(said.commit);
      const trimmed = node.replica.durable.checkpoint;
      node.hear({ type: 'heartbeat', from: replicaId(1), view: toView(1), ...said, trimmed });
      return node.flushed();
    };
    hear(0, 5);
    expect(trims(finish())).toEqual([]);
    expect(trims(heartbeat(1, marks[0] ?? null))).toEqual([]);
    hear(5, 9);
    expect(trims(finish())).toMatchObject([{ op: 5 }]);
    hear(9, 12);
    expect(trims(finish())).toEqual([]);
    // The one that a quorum has stays, until a quorum has a newer one.
    const kept = () => node.replica.durable.checkpoints.map(({ header }) => header.op);
    expect(kept()).toEqual([12, 4]);
    expect(trims(heartbeat(2, marks[2] ?? null))).toEqual([]);
    hear(12, 17);
    expect(trims(finish())).toMatchObject([{ op: 13 }]);
    expect(kept()).toEqual([16, 12]);
  });

  test('a checkpoint named by a pending superblock write is kept, even if two newer ones exist', () => {
    const { node, disk, written, hear } = grownBackup(22);
    const finish = (): readonly Effect[] => {
      const write = writesOf(written.splice(0))[0];
      if (write === undefined) throw new Error('a checkpoint');
      return node.send({
        type: 'checkpoint-written',
        op: write.header.op,
        ref: disk.write(write.header, write.content),
      });
    };
    const named = (refs: readonly CheckpointRef[] = []): readonly number[] => refs.map(({ header }) => header.op);
    hear(0, 5);
    finish();
    node.flushed();
    for (const head of [9, 13, 17]) {
      hear(head - 4, head);
      finish();
    }
    const { replica } = node;
    expect([named(replica.superblock.flushing?.state.checkpoints), named(replica.checkpointing.refs)]).toEqual([
      [8, 4],
      [16, 12],
    ]);
    // Its state was wrong. The pending checkpoint is removed once written, along with all that are no longer needed.
    hear(17, 21);
    discardWriting(replica);
    const trim = finish().find((effect) => effect.type === 'trim-log');
    expect(named(trim?.keep).toSorted((a, b) => a - b)).toEqual([4, 8, 12, 16]);
  });
});

test('a compaction waits for a quorum, then keeps only the newest checkpoint and trims the log below it', () => {
  const { node, disk, written, hear } = grownBackup(12, new Map([[10, [systemCommand('compact')]]]));
  const finish = (): CheckpointMark => {
    const write = writesOf(written.splice(0))[0];
    if (write === undefined) throw new Error('a checkpoint');
    const ref = disk.write(write.header, write.content);
    node.send({ type: 'checkpoint-written', op: write.header.op, ref });
    node.flushed();
    return { op: write.header.op, checksum: ref.checksum };
  };
  const heartbeat = (number: number, stable: CheckpointMark): readonly Effect[] => {
    const said = { number, commit: node.replica.durable.commit, round: 0, report: null, stable };
    return node.hear({ type: 'heartbeat', from: replicaId(1), view: toView(1), ...said, trimmed: toOp(0) });
  };
  const trims = (effects: readonly Effect[]): readonly Effect[] => effects.filter(({ type }) => type === 'trim-log');
  const named = (): readonly number[] => node.replica.durable.checkpoints.map(({ header }) => header.op);
  hear(0, 5);
  const first = finish();
  hear(5, 9);
  const second = finish();
  heartbeat(1, first);
  expect(trims(node.flushed())).toMatchObject([{ op: 5 }]);
  hear(9, 11);
  // Only the first has a quorum: this replica may be the only one with the second.
  expect([named(), node.replica.checkpointing.compaction]).toEqual([[8, 4], 'wanted']);
  heartbeat(2, second);
  expect(trims(node.flushed())).toEqual([]);
  expect(trims(node.flushed())).toMatchObject([{ op: 9, keep: [{ header: { op: 8 } }] }]);
  expect([named(), node.replica.checkpointing.compaction]).toEqual([[8], 'none']);
});

test('until its checkpoint is read, a replica reports no state hash for it and refuses queries', () => {
  const { node, disk, written, hear } = grownBackup(6);
  hear(0, 6);
  const [write] = writesOf(written);
  if (write === undefined) throw new Error('a checkpoint');
  const ref = disk.write(write.header, write.content);
  node.send({ type: 'checkpoint-written', op: write.header.op, ref });
  node.flushed();
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 3,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'm',
    stateMachine: byteMachine,
    durable: node.replica.durable,
    recovered: { slots: [], head: write.header.op, headCertain: true },
  });
  const clock = { monotonicUs: 1, realtimeUs: 1_700_000_000_000_000 };
  const effects = step(replica, { type: 'start' }, clock);
  expect(effects).toContainEqual({ type: 'read-checkpoint-part', ref, part: 0, to: null });
  expect(replicaStatus(replica)).toMatchObject({ status: 'recovering', stateHashOp: 0 });
  const query = { client: 'c'.repeat(32) as ClientId, session: sessionNumber(1), query: 1, after: requestNumber(0) };
  const asked = {
    type: 'client-queries' as const,
    queries: [{ ...query, level: { type: 'local' as const }, body: bytesOf('') }],
  };
  expect(step(replica, asked, clock)).toMatchObject([
    { reply: { type: 'query-refused', refusal: { reason: 'recovering' } } },
  ]);
  step(replica, { type: 'checkpoint-part-read', ref, part: 0, to: null, bytes: disk.read(ref, 0) }, clock);
  expect(replicaStatus(replica)).toMatchObject({ stateHashOp: 4 });
});

describe('the only checkpoint cannot be read, and no peer offers one', () => {
  /** Boots such a replica and lets it ask for a while; `read` is what its disk gives of the log. */
  function bootDamaged(read: (prepare: Prepare | undefined) => Prepare | null) {
    const { node, prepares, disk, written, hear } = grownBackup(6);
    hear(0, 6);
    const [write] = writesOf(written);
    if (write === undefined) throw new Error('a checkpoint');
    const ref = disk.write(write.header, write.content);
    node.send({ type: 'checkpoint-written', op: write.header.op, ref });
    node.flushed();
    const replica = createReplica({
      cluster,
      replica: replicaId(0),
      replicaCount: 3,
      hasher: sha256Hasher,
      seed: 1,
      nonce: 'm',
      stateMachine: byteMachine,
      durable: node.replica.durable,
      recovered: {
        slots: prepares.slice(4, 6).map((prepare) => slot(prepare, 'durable')),
        head: toOp(6),
        headCertain: true,
      },
    });
    let monotonicUs = 1;
    const effects: Effect[] = [];
    const send = (event: Event): void => {
      const fresh = step(replica, event, { monotonicUs, realtimeUs: 1_700_000_000_000_000 + monotonicUs });
      effects.push(...fresh);
      for (const effect of fresh) {
        if (effect.type !== 'read-from-log') continue;
        const { op, id } = effect;
        send({ type: 'prepare-read', op, id, prepare: read(prepares[op - 1]) });
      }
    };
    send({ type: 'start' });
    send({ type: 'checkpoint-part-read', ref, part: 0, to: null, bytes: null });
    expect(replicaStatus(replica)).toMatchObject({ status: 'recovering', applied: 4 });
    for (let round = 0; round < 5; round++) {
      monotonicUs += 2 * defaultTiming.repairTimeoutMs * 1000;
      send({ type: 'timer', timer: 'sync' });
    }
    return { replica, effects, ref, disk };
  }

  test('the replica rebuilds its state from the first op, and rewrites the checkpoint', () => {
    const { replica, effects, ref, disk } = bootDamaged((prepare) => prepare ?? null);
    expect(replicaStatus(replica)).toMatchObject({ status: 'normal', applied: 4 });
    expect(writesOf(effects).map(({ header, content }) => disk.write(header, content))).toEqual([ref]);
  });

  test('the replica keeps asking if its log does not reach back to the first op', () => {
    const { replica } = bootDamaged((prepare) => (prepare === undefined || prepare.header.op < 2 ? null : prepare));
    expect(replicaStatus(replica)).toMatchObject({ status: 'recovering' });
    expect(replica.stateSync.syncing).toMatchObject({ phase: 'asking', rounds: 5 });
  });
});

describe('the content of a checkpoint', () => {
  const entry = (session: number, bodies: readonly string[]): SessionEntry => {
    const made: SessionEntry = {
      session: session as SessionNumber,
      floor: 2,
      lastOp: session + 1,
      executed: 1 + bodies.length,
      outcomes: new Map(
        bodies.map((body, i) => [
          i + 2,
          sealedOutcome({ checksum: 'ab'.repeat(16) as Checksum, op: session, timestamp: 7, body: bytesOf(body) }),
        ]),
      ),
      outcomeBytes: bodies.reduce((sum, body) => sum + body.length + 256, 0),
      seal: 0,
    };
    seal(made);
    return made;
  };
  const clients = ['b'.repeat(32), 'a'.repeat(32)] as ClientId[];
  let state: ByteState = byteMachine.initial();
  for (let op = 1; op <= 5; op++) {
    const request = { op, timestamp: op, client: clients[0], session: 1, checksum: '', body: bytesOf(`put ${op}`) };
    state = byteMachine.apply(state, request as never).state;
  }
  const fields = { cluster: 'c0'.repeat(16), op: 3, view: 1, parent: 'ab'.repeat(16), timestamp: 1 };
  const { header } = makePrepare({ ...fields, body: new Uint8Array(0) }, sha256Hasher);
  const content = {
    state,
    sessions: new Map([
      [clients[0] as ClientId, entry(3, ['x', 'y'.repeat(70_000)])],
      [clients[1] as ClientId, entry(4, [])],
    ]),
    schedule: { op: 4, bytes: 99 },
    living: [0, 2, 0, 0, 0, 0],
    membership: { group: { ...foundingGroup(3), epoch: 2, standbys: [4] }, boundary: header },
    inForce: 1,
  };
  const bytes = concatBytes([...encodeContent(content, byteMachine)]);

  test('round-trips through pieces of any size, and does not depend on the order of the sessions', () => {
    for (const size of [1000, 4096, 262_144]) {
      const decoder = new ContentDecoder(byteMachine);
      for (let at = 0; at < bytes.length; at += size) {
        expect(decoder.push(bytes.slice(at, at + size))).toEqual({ ok: true, value: undefined });
      }
      expect(decoder.finish()).toEqual({ ok: true, value: content });
    }
    const turned = { ...content, sessions: new Map([...content.sessions].reverse()) };
    expect(sha256Hasher(concatBytes([...encodeContent(turned, byteMachine)]))).toBe(sha256Hasher(bytes));
  });

  test('decoding truncated or malformed content returns an error and never throws', () => {
    const read = (piece: Uint8Array): boolean => {
      const decoder = new ContentDecoder(byteMachine);
      return decoder.push(piece).ok && decoder.finish().ok;
    };
    for (let end = 0; end < 400; end++) expect(read(bytes.slice(0, end))).toBe(false);
    for (let at = 0; at < 300; at++) read(bytes.slice(0, 4000).map((byte, i) => (i === at ? byte ^ 0x55 : byte)));
    expect(read(new Uint8Array(500).fill(255))).toBe(false);
  });
});

test('a trimmed op that cannot be read is not marked as damaged', () => {
  const { node, prepares, hear } = grownBackup(12);
  hear(0, 12);
  node.replica.checkpointing.trimmed = 6;
  const [gone, kept] = [prepares[5], prepares[6]];
  if (gone === undefined || kept === undefined) throw new Error('ops 6 and 7');
  for (const { header } of [gone, kept]) {
    node.replica.wal.slots.set(header.op, { durable: header.id, writing: null, faulty: false });
    node.send({ type: 'prepare-read', op: header.op, id: header.id, prepare: null });
  }
  expect([...node.replica.repair.damaged]).toEqual([7]);
});

test('a fence in the log does not stop a replay', () => {
  const replay = createReplay({ cluster, hasher: sha256Hasher, stateMachine: byteMachine });
  const body = new FixedWriter(6).u8(1).u8(0).u32(3).bytes;
  const numbers = { session: sessionNumber(0), number: requestNumber(0), floor: requestNumber(0) };
  const fence = { client: systemClient, ...numbers, checksum: sha256Hasher(body), body };
  const parent = rootHeader(cluster, sha256Hasher).id;
  const fields = { cluster, op: 1, view: 1, parent, timestamp: 5, body: encodeBatch([fence]) };
  expect(replay.apply(makePrepare(fields, sha256Hasher))).toEqual({ ok: true, value: undefined });
});
