import { op as toOp, type Prepare, replicaId, view as toView } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { Effect, Event, Message } from '../src/index.ts';
import { chain, doViewChange, ofType, replicaOfThree, slot, types } from './replica-of-three.ts';
import { replicaWithDisk } from './replica-with-disk.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// Waits that would otherwise never end, and work that is no longer needed.

// Replica 2 is down. Replica 0 fetched a checkpoint at op 1 from it before: it acknowledges what lies above, and says
// in its next heartbeat-ok that op 1 is committed.
test('an op with a quorum of acks commits once a backup reports the op below it as committed', () => {
  const prepares = chain(0, 2);
  const [, two] = prepares as [Prepare, Prepare];
  const node = replicaOfThree({ self: 1, slots: prepares.map((p) => slot(p, 'durable')) });
  node.start();
  node.hear(doViewChange(0, 1, 0, prepares, 0));
  node.flushed();
  node.hear(doViewChange(0, 1, 0, prepares, 0));
  node.flushed();
  for (const prepare of prepares) {
    const { op, id } = prepare.header;
    node.send({ type: 'prepare-read', op, id, prepare });
  }
  expect([node.replica.status, node.replica.head, node.replica.commit]).toEqual(['normal', 2, 0]);
  const view = toView(1);
  const from = replicaId(0);
  node.hear({
    type: 'prepare-ok',
    from,
    view,
    op: toOp(2),
    id: two.header.id,
    round: 0,
    checkpoint: toOp(1),
    report: null,
  });
  const ok = (number: number): Message => ({
    type: 'heartbeat-ok',
    from,
    view,
    number,
    round: 0,
    commit: toOp(1),
    applied: toOp(1),
    checkpoint: null,
    report: null,
    newest: 1,
  });
  node.hear(ok(1));
  // A minute goes by, in which replica 0 answers every heartbeat.
  for (let i = 2; i < 1500; i++) {
    node.later(40);
    node.send({ type: 'timer', timer: 'heartbeat' });
    node.send({ type: 'timer', timer: 'prepare' });
    node.send({ type: 'timer', timer: 'abdicate' });
    node.send({ type: 'timer', timer: 'repair' });
    node.hear(ok(i));
  }
  expect([node.replica.view, node.replica.commit]).toEqual([1, 2]);
});

test('a fetch that no peer answered ends once its op has left memory', () => {
  const many = chain(1, 8_600);
  const { node, settle, apply } = replicaWithDisk({ self: 2, checkpointInterval: 16_384 });
  apply(many.slice(0, 300));
  const [damaged] = many.slice(199) as [Prepare];
  const { op, id } = damaged.header;
  settle(node.send({ type: 'damage-found', op, id }));
  expect(node.replica.repair.fetches.has(op)).toBe(true);
  apply(many.slice(300));
  expect([node.replica.wal.low > op, node.replica.repair.damaged.size]).toEqual([true, 0]);
  // Some copy comes at last.
  settle(node.hear({ type: 'repair-prepare', from: replicaId(0), prepare: damaged }));
  node.later(1000);
  settle(node.send({ type: 'timer', timer: 'repair' }));
  node.later(1000);
  const out = node.send({ type: 'timer', timer: 'repair' });
  expect([node.replica.repair.fetches.size, types(out)]).toEqual([0, []]);
});

test('a checkpoint that is written after a boot into a view change does not end that view change', () => {
  const prepares = chain(1, 8);
  const node = replicaOfThree({
    self: 0,
    durable: { view: 2, logView: 1, commit: 8 },
    slots: prepares.map((p) => slot(p, 'durable')),
    checkpointInterval: 4,
  });
  const disk = new TestCheckpoints();
  const all: Effect[] = [];
  const settle = (effects: readonly Effect[]): void => {
    for (const effect of effects) {
      all.push(effect);
      let event: Event | null = null;
      if (effect.type === 'flush-to-disk') event = { type: 'superblock-written', sequence: effect.sequence };
      if (effect.type === 'read-from-log')
        event = { type: 'prepare-read', op: effect.op, id: effect.id, prepare: prepares[effect.op - 1] ?? null };
      if (effect.type === 'write-checkpoint')
        event = { type: 'checkpoint-written', op: effect.header.op, ref: disk.write(effect.header, effect.content) };
      if (effect.type === 'set-timer' && effect.timer === 'view-change' && effect.delayMs === 0)
        event = { type: 'timer', timer: 'view-change' };
      if (event !== null) settle(node.send(event));
    }
  };
  settle(node.start());
  expect(node.replica.applied).toBe(8);
  expect(
    all
      .filter((e) => e.type === 'set-timer' && e.timer === 'view-change')
      .map((e) => (e as { delayMs: number }).delayMs > 0),
  ).not.toContain(false);
  expect(ofType(all, 'start-view-change')).toEqual([]);
});
