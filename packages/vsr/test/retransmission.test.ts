import {
  type CheckpointRef,
  type Checksum,
  op as toOp,
  type Prepare,
  replicaId,
  view as toView,
} from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { defaultTiming, type Effect, type Message } from '../src/index.ts';
import { nextToAsk } from '../src/retransmission/policy.ts';
import { chain, doViewChange, ofType, replicaOfThree, slot, startUs, startView } from './replica-of-three.ts';

// On a slow connection an answer may take any time. A resend triggered only by a timer would just queue behind it.

type Node = ReturnType<typeof replicaOfThree>;

const soon = 2 * defaultTiming.repairTimeoutMs;

/** A ping that is answered by each of them at once; their clocks may be wrong. */
function pinged(node: Node, peers: readonly number[], skewUs = 0): void {
  const [ping] = ofType(node.send({ type: 'timer', timer: 'ping' }), 'ping');
  const sentAtUs = ping?.sentAtUs ?? 0;
  const realtimeUs = startUs + sentAtUs + skewUs;
  for (const from of peers) node.hear({ type: 'pong', from: replicaId(from), sentAtUs, realtimeUs });
}

const toPeer = (effects: readonly Effect[], type: Message['type'], peer: number): number =>
  effects.filter((e) => e.type === 'send-message' && e.to === peer && e.message.type === type).length;

const heartbeat = (number: number, commit: number, trimmed = 0): Message => ({
  type: 'heartbeat',
  from: replicaId(1),
  view: toView(1),
  number,
  commit: toOp(commit),
  trimmed: toOp(trimmed),
  round: 0,
  report: null,
  stable: null,
});

describe('a backup that is behind', () => {
  const behind = (prepares: readonly Prepare[], commit: number): { node: Node; effects: Effect[] } => {
    const node = replicaOfThree({ self: 2, durable: { view: 1 } });
    node.start();
    return { node, effects: node.hear(startView(1, prepares, commit)) };
  };

  test('asks each peer once, and again when a later ping has been answered', () => {
    const { node, effects } = behind(chain(1, 4), 4);
    const asked = [effects];
    for (let round = 0; round < 6; round++) {
      node.later(soon);
      asked.push(node.send({ type: 'timer', timer: 'repair' }));
    }
    pinged(node, [0]);
    node.later(1);
    asked.push(node.send({ type: 'timer', timer: 'repair' }), node.send({ type: 'timer', timer: 'repair' }));
    const counts = asked.map((each) => ofType(each, 'request-prepare').length);
    expect(counts).toEqual([4, 4, 0, 0, 0, 0, 0, 4, 0]);
  });

  // A full window of requests was lost together with its connection.
  test('asks again for the same number of prepares', () => {
    const { node, effects } = behind(chain(1, 90), 90);
    node.later(soon);
    pinged(node, [0, 1]);
    const asked = [effects, node.send({ type: 'timer', timer: 'repair' })];
    expect(asked.map((each) => ofType(each, 'request-prepare').length)).toEqual([64, 64]);
  });

  test('never has more than 32 prepares on their way from one peer, however quick the other one is', () => {
    const prepares = chain(1, 1000);
    const { node, effects } = behind(prepares, 1000);
    const slow: number[] = [];
    let most = 0;
    const take = (some: readonly Effect[]): void => {
      for (const effect of some) {
        if (effect.type !== 'send-message' || effect.message.type !== 'request-prepare') continue;
        if (effect.to === 0) give(0, effect.message.op);
        else slow.push(effect.message.op);
      }
      most = Math.max(most, slow.length);
    };
    const give = (from: number, op: number): void => {
      const [prepare] = prepares.slice(op - 1) as [Prepare];
      take(node.hear({ type: 'repair-prepare', from: replicaId(from), prepare }));
    };
    take(effects);
    for (let round = 0; round < 500; round++) {
      node.later(40);
      const next = slow.shift();
      if (next !== undefined) give(1, next);
      take(node.send({ type: 'timer', timer: 'repair' }));
    }
    expect([node.replica.applied, most]).toEqual([1000, 32]);
  });

  test('does not ask again for headers that the prepares have brought, nor ping for them for ever', () => {
    const prepares = chain(1, 40);
    const { node, effects } = behind(prepares.slice(-9), 40);
    pinged(node, [0, 1]);
    node.flushed();
    const out = [...effects, ...node.hear(heartbeat(1, 40))];
    for (const prepare of prepares.toReversed()) {
      out.push(...node.hear({ type: 'repair-prepare', from: replicaId(0), prepare }));
    }
    for (let turn = 0; turn < 10; turn++) out.push(...node.send({ type: 'timer', timer: 'go-on' }));
    node.send({ type: 'timer', timer: 'repair' });
    expect([node.replica.applied, ofType(out, 'request-headers').length]).toEqual([40, 1]);
    expect(node.send({ type: 'timer', timer: 'ping' })).toContainEqual({
      type: 'set-timer',
      timer: 'ping',
      delayMs: defaultTiming.pingMs,
    });
  });

  test('gets its checkpoint over a connection that takes six seconds per part', () => {
    const prepares = chain(1, 60);
    const checksum = 'cd'.repeat(16) as Checksum;
    const [at] = prepares.slice(47) as [Prepare];
    const ref: CheckpointRef = { header: at.header, contentBytes: 262_144, checksum };
    const { node } = behind(prepares.slice(-9), 52);
    const from = replicaId(1);
    node.flushed();
    node.hear(heartbeat(1, 52, 48));
    let stored = 0;
    for (let round = 0; round < 5 && stored === 0; round++) {
      node.hear({ type: 'checkpoint-offer', from, offers: [{ ref, stable: true }] });
      node.hear({ type: 'checkpoint-part', from, checksum, part: 1, bytes: new Uint8Array(1) });
      node.send({ type: 'checkpoint-receiving', checksum, missing: [0] });
      for (let ms = 0; ms < 6_000; ms += defaultTiming.repairTimeoutMs) {
        node.later(defaultTiming.repairTimeoutMs);
        node.send({ type: 'timer', timer: 'sync' });
      }
      const effects = node.hear({ type: 'checkpoint-part', from, checksum, part: 0, bytes: new Uint8Array(1) });
      stored += effects.filter((effect) => effect.type === 'store-checkpoint-part').length;
    }
    expect(stored).toBe(1);
  });
});

describe('a primary with an unacknowledged op', () => {
  function primary(): Node {
    const [one] = chain(1, 1) as [Prepare];
    const node = replicaOfThree({ self: 1, durable: { view: 2 }, slots: [slot(one, 'durable')] });
    node.start();
    for (let i = 0; i < 2; i++) {
      node.hear(doViewChange(2, 4, 2, [one], 0));
      node.flushed();
    }
    node.send({ type: 'prepare-read', op: one.header.op, id: one.header.id, prepare: one });
    expect(node.replica).toMatchObject({ status: 'normal', head: 1, commit: 0 });
    return node;
  }
  const sentAgain = (node: Node): readonly number[] => {
    node.later(soon);
    const effects = node.send({ type: 'timer', timer: 'prepare' });
    return [0, 2].filter((peer) => toPeer(effects, 'prepare', peer) > 0);
  };
  const beat = (node: Node): number =>
    ofType(node.send({ type: 'timer', timer: 'heartbeat' }), 'heartbeat')[0]?.number ?? 0;
  const answer = (node: Node, from: number, number: number): void => {
    const said = { round: 0, commit: toOp(0), applied: toOp(0), checkpoint: null, newest: 1, report: null };
    node.hear({ type: 'heartbeat-ok', from: replicaId(from), view: toView(4), number, ...said });
  };

  test('resends it to each backup that has answered a later heartbeat', () => {
    const node = primary();
    expect(sentAgain(node)).toEqual([]);
    answer(node, 2, beat(node));
    expect([sentAgain(node), sentAgain(node)]).toEqual([[2], []]);
  });

  test('resends it to a backup that takes a second to answer, although another answers at once without an ack', () => {
    const node = primary();
    let again = 0;
    for (let i = 0; i < 100; i++) {
      const number = beat(node);
      answer(node, 0, number);
      if (number > 3) answer(node, 2, number - 3);
      if (sentAgain(node).includes(2)) again += 1;
    }
    expect(again).toBeGreaterThan(10);
  });

  test('resends it even when its clock is outvoted and it sends no heartbeats', () => {
    const node = primary();
    const ahead = 10_000_000;
    node.later(soon);
    pinged(node, [0, 2], ahead);
    expect(beat(node)).toBe(0);
    expect(sentAgain(node)).toEqual([0, 2]);
  });
});

// Of five, 1 and 2 hold an op that the new primary lacks, and 1 has died since it said so: a view change waits for
// this.
test('if the first peer that has an item does not answer, the next peer that has it is asked', () => {
  const { replica } = replicaOfThree({ self: 0 });
  replica.group = { ...replica.group, voters: [0, 1, 2, 3, 4] };
  const first = nextToAsk(replica, [1, 2, 3, 4], 0, []);
  expect([first, nextToAsk(replica, [1, 2, 3, 4], 1, [0, 1_000_000])]).toEqual([1, 2]);
});
