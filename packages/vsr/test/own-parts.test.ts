import {
  type CheckpointRef,
  op as toOp,
  type Prepare,
  replicaId,
  sha256Hasher,
  view as toView,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import { createReplica, type Effect, type Event, initialDurableState, type Message, step } from '../src/index.ts';
import { byteMachine } from './byte-machine.ts';
import { chain, cluster, doViewChange, slot, startUs } from './replica-of-three.ts';
import { replicaWithDisk } from './replica-with-disk.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// Replica 2 is down. Replicas 0 and 1 have checkpoints that are damaged in different parts, so neither offers one.
// Replica 1 restarts and assembles its own from both. Meanwhile it is the primary, and its last op reaches its disk.
test('a primary that reassembled its checkpoint acknowledges the ops that became durable meanwhile', () => {
  const prepares = chain(1, 50);
  const other = replicaWithDisk({ self: 0, checkpointInterval: 48 });
  other.apply(prepares.slice(0, 48));
  const ref = other.refs[0] as CheckpointRef;
  const own = new TestCheckpoints();
  own.stored.set(ref.checksum, { ...(other.disk.stored.get(ref.checksum) as never as object), parts: [null] } as never);
  const [at49, at50] = prepares.slice(48) as [Prepare, Prepare];
  const replica = createReplica({
    cluster,
    replica: replicaId(1),
    replicaCount: 3,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'n',
    stateMachine: byteMachine,
    durable: {
      ...initialDurableState(48),
      view: toView(3),
      logView: toView(3),
      commit: toOp(48),
      checkpoint: toOp(48),
      checkpoints: [ref],
      stable: { op: toOp(48), checksum: ref.checksum },
      suffix: [{ op: at49.header.op, id: at49.header.id, header: at49.header }],
    },
    recovered: { slots: [slot(at49, 'durable')], head: toOp(49), headCertain: true },
  });
  let nowUs = 1_000_000;
  const from = replicaId(0);
  const heard = (message: Message): Event => ({ type: 'message', message });
  let slow: Event | null = null;
  const answer = (effect: Effect): Event | null => {
    if (effect.type === 'flush-to-disk') return { type: 'superblock-written', sequence: effect.sequence };
    if (effect.type === 'write-to-log') {
      const { op, id } = effect.prepare.header;
      slow = { type: 'log-written', op, id };
      return null;
    }
    if (effect.type === 'read-from-log') {
      const prepare = prepares[effect.op - 1] ?? null;
      return { type: 'prepare-read', op: effect.op, id: effect.id, prepare };
    }
    if (effect.type === 'send-message' && effect.message.type === 'request-prepare')
      return heard({ type: 'repair-prepare', from, prepare: prepares[effect.message.op - 1] as Prepare });
    if (effect.type === 'send-message' && effect.message.type === 'request-checkpoint-part') {
      const { checksum, part } = effect.message;
      if (effect.to !== 0) return null;
      return heard({ type: 'checkpoint-part', from, checksum, part, bytes: other.disk.read(ref, part) });
    }
    if (effect.type === 'receive-checkpoint')
      return { type: 'checkpoint-receiving', checksum: ref.checksum, missing: own.receive(ref, effect.manifest) };
    if (effect.type === 'store-checkpoint-part') {
      const { part, bytes } = effect;
      const stored = own.store(ref, part, bytes);
      return { type: 'checkpoint-part-stored', checksum: ref.checksum, part, stored };
    }
    if (effect.type === 'read-checkpoint-part')
      return { type: 'checkpoint-part-read', ref, part: effect.part, to: null, bytes: own.read(ref, effect.part) };
    return null;
  };
  const held: Event[] = [];
  let holds = true;
  const send = (event: Event): void => {
    for (const effect of step(replica, event, { monotonicUs: nowUs, realtimeUs: startUs + nowUs })) {
      const next = answer(effect);
      if (next === null) continue;
      // The disk is slow with the checkpoint at first.
      if (holds && next.type === 'checkpoint-part-read') held.push(next);
      else send(next);
    }
  };
  send({ type: 'start' });
  const suffix = [at49, at50];
  for (let i = 0; i < 2; i++) send(heard(doViewChange(0, 4, 3, suffix, 48)));
  expect([replica.status, replica.view, replica.head, replica.commit]).toEqual(['normal', 4, 50, 48]);
  holds = false;
  for (const event of held) send(event);
  expect(replica.stateSync.syncing?.phase).toBe('asking');
  if (slow === null) throw new Error('op 50 is written');
  send(slow);
  const alive = (ms: number): void => {
    nowUs += ms * 1000;
    send(heard({ type: 'pong', from, sentAtUs: nowUs, realtimeUs: startUs + nowUs }));
    const ok = {
      view: toView(replica.view),
      round: 0,
      commit: toOp(48),
      applied: toOp(48),
      checkpoint: null,
      report: null,
      newest: 1,
    };
    send(heard({ type: 'heartbeat-ok', from, number: replica.detector.heartbeatNumber, ...ok }));
  };
  for (let i = 0; i < 10; i++) {
    alive(150);
    send({ type: 'timer', timer: 'heartbeat' });
    send({ type: 'timer', timer: 'sync' });
  }
  expect([replica.stateSync.syncing, replica.execution.stateLoaded, replica.view]).toEqual([null, true, 4]);
  for (const { header } of suffix) {
    send(
      heard({
        type: 'prepare-ok',
        from,
        view: toView(4),
        op: header.op,
        id: header.id,
        round: 0,
        checkpoint: toOp(0),
        report: null,
      }),
    );
  }
  for (let i = 0; i < 500; i++) {
    alive(40);
    for (const timer of ['heartbeat', 'prepare', 'abdicate', 'repair'] as const) send({ type: 'timer', timer });
  }
  expect([replica.view, replica.commit]).toEqual([4, 50]);
});
