import {
  type CheckpointRef,
  makePrepare,
  op as toOp,
  type Prepare,
  replicaId,
  sha256Hasher,
  timestamp,
  view as toView,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import {
  createReplica,
  type Effect,
  encodeBatch,
  type Event,
  foundingGroup,
  type Group,
  initialDurableState,
  type Message,
  step,
  viewsPerEpoch,
} from '../src/index.ts';
import { systemRequest } from '../src/protocol/system-op.ts';
import { byteMachine } from './byte-machine.ts';
import { chain, cluster, slot, startUs } from './replica-of-three.ts';
import { replicaWithDisk } from './replica-with-disk.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// One voter and one standby, as a cluster is on its way from one replica to three.
const group: Group = { ...foundingGroup(1), epoch: 1, voters: [0], standbys: [1] };
const before = chain(0, 99);
const last = before.at(-1) as Prepare;
const boundary = makePrepare(
  {
    cluster,
    op: 100,
    view: 1,
    parent: last.header.id,
    timestamp: timestamp(last.header.timestamp + 10),
    body: encodeBatch([systemRequest(sha256Hasher, { type: 'reconfigure', group })]),
  },
  sha256Hasher,
);
const prepares = [...before, boundary];
const rotten = (prepares[4] as Prepare).header;

function soleVoter(
  undecided: readonly number[] = [],
  meanwhile: readonly Event[] = [],
  rottenState: 'durable' | 'faulty' = 'durable',
) {
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 1,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'n',
    stateMachine: byteMachine,
    durable: {
      ...initialDurableState(),
      view: toView(viewsPerEpoch + 1),
      logView: toView(viewsPerEpoch),
      commit: toOp(100),
      suffix: [{ op: boundary.header.op, id: boundary.header.id, header: boundary.header }],
      membership: { group, boundary: boundary.header },
    },
    recovered: {
      slots: prepares.map((prepare) => slot(prepare, prepare.header.op === rotten.op ? rottenState : 'durable')),
      head: toOp(100),
      headCertain: undecided.length === 0,
      undecided: undecided.map(toOp),
    },
  });
  let nowUs = 1_000_000;
  const sent: Message[] = [];
  const answer = (effect: Effect): Event | null => {
    if ('message' in effect) sent.push(effect.message);
    if (effect.type === 'flush-to-disk') return { type: 'superblock-written', sequence: effect.sequence };
    if (effect.type === 'write-to-log' && effect.prepare.header.id === rotten.id)
      return { type: 'log-written', op: rotten.op, id: rotten.id };
    if (effect.type === 'send-message' && effect.message.type === 'request-prepare' && replica.applied < 100) {
      const prepare = prepares[effect.message.op - 1] as Prepare;
      return { type: 'message', message: { type: 'repair-prepare', from: replicaId(1), prepare } };
    }
    if (effect.type !== 'read-from-log') return null;
    const { op, id } = effect;
    const isRotten = op === rotten.op && replica.applied === 100;
    return { type: 'prepare-read', op, id, prepare: isRotten ? null : (prepares[op - 1] ?? null) };
  };
  const send = (event: Event): void => {
    nowUs += 1000;
    for (const effect of step(replica, event, { monotonicUs: nowUs, realtimeUs: startUs + nowUs })) {
      const next = answer(effect);
      if (next !== null) send(next);
    }
  };
  send({ type: 'start' });
  for (const event of meanwhile) {
    expect(replica.applied).toBeLessThan(100);
    send(event);
  }
  for (let i = 0; i < 50; i++) send({ type: 'timer', timer: 'go-on' });
  expect(replica).toMatchObject({ status: 'normal', applied: 100, serving: true });
  return { replica, send, sent };
}

test('a standby that asks for a corrupt op does not stop the only voter, which has applied it', () => {
  const { replica, send } = soleVoter();
  const { op, id } = rotten;
  send({ type: 'message', message: { type: 'request-prepare', from: replicaId(1), op, id } });
  expect(replica.intake.serving).toBe(true);
});

test('the only voter asks its standby for what it finds damaged', () => {
  const { send, sent } = soleVoter();
  const { op, id } = rotten;
  send({ type: 'damage-found', op, id });
  expect(sent).toContainEqual(expect.objectContaining({ type: 'request-prepare', op }));
});

test('at startup, the only voter waits for a damaged op that its standby has instead of refusing to start', () => {
  const { replica } = soleVoter([], [], 'faulty');
  expect(replica.wal.slots.get(rotten.op)).toMatchObject({ durable: rotten.id, faulty: false });
});

test('an op that is found damaged while the log is replayed, and is in memory, is written once more', () => {
  const { op, id } = boundary.header;
  expect(soleVoter([], [{ type: 'damage-found', op, id }]).replica.applied).toBe(100);
});

test('damaged slots far past the head are harmless, but one right after it may hide a prepare', () => {
  expect(soleVoter([102, 103]).replica.intake.serving).toBe(true);
  expect(() => soleVoter([101])).toThrow(/slot of op 101 is damaged and may have held a prepare/);
});

test('the error for an unrecoverable voter advises a restore from the directory of the standby', () => {
  expect(() => soleVoter([101])).toThrow(/"kimberlite restore" to start .* from the directory of standby replica 1/);
});

// Its own checkpoint is unreadable and the log below is gone, or it has a damaged op that its standby has trimmed.
test.each([48, 0])('the only voter goes on from the checkpoint of its standby (own one at op %i)', (checkpoint) => {
  const from = replicaId(1);
  const log = chain(1, 60);
  const standby = replicaWithDisk({ self: 2, checkpointInterval: 48 });
  standby.apply(log.slice(0, 48));
  const ref = standby.refs[0] as CheckpointRef;
  const own = new TestCheckpoints();
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 1,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'n',
    stateMachine: byteMachine,
    durable: {
      ...initialDurableState(48),
      view: toView(1),
      logView: toView(1),
      commit: toOp(48),
      checkpoint: toOp(checkpoint),
      checkpoints: checkpoint === 0 ? [] : [ref],
      stable: checkpoint === 0 ? null : { op: toOp(48), checksum: ref.checksum },
    },
    recovered: {
      slots: log.slice(checkpoint).map((prepare) => slot(prepare, prepare.header.op === 5 ? 'faulty' : 'durable')),
      head: toOp(60),
      headCertain: true,
    },
  });
  replica.group = { ...replica.group, standbys: [1] };
  const heard = (message: Message): Event => ({ type: 'message', message });
  const answer = (effect: Effect): Event | null => {
    if (effect.type === 'flush-to-disk') return { type: 'superblock-written', sequence: effect.sequence };
    if (effect.type === 'read-from-log') {
      const { op, id } = effect;
      return { type: 'prepare-read', op, id, prepare: op > checkpoint ? (log[op - 1] ?? null) : null };
    }
    if (effect.type === 'read-checkpoint-part')
      return { ...effect, type: 'checkpoint-part-read', bytes: own.read(ref, effect.part) };
    if (effect.type === 'broadcast' && effect.message.type === 'request-checkpoint')
      return heard({ type: 'checkpoint-offer', from, offers: [{ ref, stable: true }] });
    if (effect.type === 'send-message' && effect.message.type === 'request-checkpoint-part') {
      const { checksum, part } = effect.message;
      // It takes its time: a primary of several would have given up its view by then.
      return late > 80
        ? heard({ type: 'checkpoint-part', from, checksum, part, bytes: standby.disk.read(ref, part) })
        : null;
    }
    if (effect.type === 'receive-checkpoint')
      return { type: 'checkpoint-receiving', checksum: ref.checksum, missing: own.receive(ref, effect.manifest) };
    if (effect.type !== 'store-checkpoint-part') return null;
    const { part, bytes } = effect;
    return { type: 'checkpoint-part-stored', checksum: ref.checksum, part, stored: own.store(ref, part, bytes) };
  };
  let late = 0;
  const send = (event: Event): void => {
    const nowUs = 1_000_000 + late * 40_000;
    for (const effect of step(replica, event, { monotonicUs: nowUs, realtimeUs: startUs + nowUs })) {
      const next = answer(effect);
      if (next !== null) send(next);
    }
  };
  send({ type: 'start' });
  const mark = { op: ref.header.op, checksum: ref.checksum };
  send(heard({ type: 'ping', from, sentAtUs: 0, reports: [], checkpoint: mark }));
  for (; late < 200; late++) {
    send(heard({ type: 'pong', from, sentAtUs: replica.now, realtimeUs: startUs + replica.now }));
    for (const timer of ['heartbeat', 'sync', 'view-change', 'repair', 'go-on'] as const)
      send({ type: 'timer', timer });
  }
  expect(replica).toMatchObject({ status: 'normal', applied: 60, serving: true });
});
