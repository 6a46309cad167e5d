import { type CheckpointRef, op as toOp, type Prepare, replicaId, view as toView } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { Effect, Event, Message } from '../src/index.ts';
import { chain, ofType, startView } from './replica-of-three.ts';
import { replicaWithDisk } from './replica-with-disk.ts';

// A backup whose next op is gone from the others' logs, and disks that are slow or full.

const checkpointInterval = 48;
const prepares = chain(1, 240);

/** Another backup, with a checkpoint at op 96. */
function holder() {
  const theirs = replicaWithDisk({ self: 2, checkpointInterval });
  for (const end of [48, 96]) theirs.apply(prepares.slice(end - 48, end));
  const ref = theirs.refs.at(-1) as CheckpointRef;
  expect(ref.header.op).toBe(96);
  return { ...theirs, ref };
}

const heartbeat = (number: number, commit: number): Message => ({
  type: 'heartbeat',
  from: replicaId(1),
  view: toView(1),
  number,
  commit: toOp(commit),
  trimmed: toOp(96),
  round: 0,
  report: null,
  stable: null,
});

// Its log is full, so the checkpoint that it writes from memory is never named, yet takes up the disk space.
test('a backup with a full disk deletes its own checkpoint to fetch the one that it needs', () => {
  const { disk, ref } = holder();
  const from = replicaId(2);
  const heard = (message: Message): Event => ({ type: 'message', message });
  const elsewhere = (effect: Effect): Event | null => {
    if (effect.type === 'broadcast' && effect.message.type === 'request-checkpoint')
      return heard({ type: 'checkpoint-offer', from, offers: [{ ref, stable: true }] });
    if (effect.type !== 'send-message' || effect.message.type !== 'request-checkpoint-part') return null;
    const { checksum, part } = effect.message;
    return heard({ type: 'checkpoint-part', from, checksum, part, bytes: disk.read(ref, part) });
  };
  const backup = replicaWithDisk({ self: 0, checkpointInterval, elsewhere, logEnds: 20, checkpointsMax: 1 });
  const { node, settle } = backup;
  backup.apply(prepares.slice(0, 60));
  expect(backup.refs).toHaveLength(1);
  settle(node.send({ type: 'disk-full', full: true }));
  settle(node.hear(startView(1, prepares.slice(141, 150), 150)));
  for (let number = 10; number < 30; number++) {
    node.later(200);
    settle(node.hear(heartbeat(number, 150)));
    settle(node.hear({ type: 'pong', from, sentAtUs: node.replica.now, realtimeUs: 0 }));
    settle(node.send({ type: 'timer', timer: 'sync' }));
  }
  expect(node.replica.applied).toBeGreaterThanOrEqual(96);
});

// Allocating or rereading a file of several GiB takes longer than peers keep a checkpoint that is not requested.
test('a checkpoint is still available after the backup that fetches it has freed disk space', () => {
  const theirs = holder();
  const { ref } = theirs;
  const asks: Message[] = [];
  const elsewhere = (effect: Effect): null => {
    if ('message' in effect && effect.message.type.startsWith('request-checkpoint')) asks.push(effect.message);
    return null;
  };
  const { node, settle } = replicaWithDisk({ self: 0, checkpointInterval, elsewhere, checkpointsMax: 0 });
  const ask = (): void => {
    for (const message of asks.splice(0)) {
      for (const effect of theirs.node.hear(message)) {
        if (effect.type !== 'read-checkpoint-part') continue;
        const bytes = theirs.disk.read(ref, effect.part);
        node.hear({ type: 'checkpoint-part', from: replicaId(2), checksum: ref.checksum, part: effect.part, bytes });
      }
    }
  };
  settle(node.hear(startView(1, prepares.slice(91, 100), 100)));
  settle(node.hear(heartbeat(1, 100)));
  settle(node.hear({ type: 'checkpoint-offer', from: replicaId(2), offers: [{ ref, stable: true }] }));
  ask();
  expect(node.replica.stateSync.syncing?.phase).toBe('opening');
  for (let second = 0; second < 12; second++) {
    for (const each of [node, theirs.node]) each.later(1_000);
    settle(node.send({ type: 'timer', timer: 'sync' }));
    ask();
  }
  for (const end of [144, 192, 240]) theirs.apply(prepares.slice(end - 48, end));
  expect(theirs.disk.has(ref)).toBe(true);
});

test('a damaged prepare is no longer requested once the log does not need it', () => {
  const many = chain(1, 900);
  const { node, settle, apply } = replicaWithDisk({ self: 2, checkpointInterval: 128 });
  apply(many.slice(0, 300));
  const [damaged] = many.slice(199) as [Prepare];
  const { op, id } = damaged.header;
  settle(node.send({ type: 'damage-found', op, id }));
  expect(node.replica.repair.fetches.has(op)).toBe(true);
  for (const end of [600, 900]) apply(many.slice(end - 300, end));
  expect(node.replica.checkpointing.trimmed).toBeGreaterThan(op);
  expect(node.replica.repair.fetches.size).toBe(0);
});

test('many damaged prepares that are no longer in memory are all requested, a few per peer at a time', () => {
  const many = chain(1, 10_000);
  const { node, apply } = replicaWithDisk({ self: 2, checkpointInterval: 16_384 });
  apply(many);
  const damaged = many.slice(0, 1_500);
  const asked: Effect[] = [];
  for (const { header } of damaged) {
    asked.push(...node.send({ type: 'damage-found', op: toOp(header.op), id: header.id }));
  }
  expect(ofType(asked, 'request-prepare')).toHaveLength(16);
  const given = new Set<number>();
  while (asked.length > 0) {
    for (const { op } of ofType(asked.splice(0), 'request-prepare')) {
      given.add(op);
      const [prepare] = many.slice(op - 1) as [Prepare];
      asked.push(...node.hear({ type: 'repair-prepare', from: replicaId(op % 2), prepare }));
    }
  }
  expect([given.size, node.replica.repair.scrub.prepares.size]).toEqual([1_500, 0]);
});

// By then its peers offer two newer checkpoints, but they finish a transfer that they have begun.
test('a checkpoint that peers replace while disk space is being freed is still fetched', () => {
  const theirs = holder();
  const { ref } = theirs;
  const asks: Message[] = [];
  const elsewhere = (effect: Effect): null => {
    if ('message' in effect && effect.message.type.startsWith('request-checkpoint')) asks.push(effect.message);
    return null;
  };
  const { node, settle } = replicaWithDisk({ self: 0, checkpointInterval, elsewhere });
  const ask = (): void => {
    for (const message of asks.splice(0)) {
      for (const effect of theirs.node.hear(message)) {
        if (effect.type === 'send-message') node.hear(effect.message).forEach(elsewhere);
        if (effect.type !== 'read-checkpoint-part') continue;
        const bytes = theirs.disk.read(ref, effect.part);
        node.hear({ type: 'checkpoint-part', from: replicaId(2), checksum: ref.checksum, part: effect.part, bytes });
      }
    }
  };
  settle(node.hear(startView(1, prepares.slice(91, 100), 100)));
  settle(node.hear(heartbeat(1, 100)));
  ask();
  ask();
  expect(node.replica.stateSync.syncing?.phase).toBe('opening');
  for (const end of [144, 192, 240]) theirs.apply(prepares.slice(end - 48, end));
  for (let second = 0; second < 12; second++) {
    for (const each of [node, theirs.node]) each.later(1_000);
    settle(node.send({ type: 'timer', timer: 'sync' }));
    ask();
  }
  settle(node.send({ type: 'checkpoint-receiving', checksum: ref.checksum, missing: [0] }));
  expect(node.replica.stateSync.syncing).toMatchObject({ phase: 'fetching', target: ref });
});
