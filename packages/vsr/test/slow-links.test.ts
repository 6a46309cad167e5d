import { type Prepare, replicaId } from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { type Effect, noteArrival, type TimerName } from '../src/index.ts';
import { chain, doViewChange, ofType, replicaOfThree, slot, startView, vote } from './replica-of-three.ts';

type Node = ReturnType<typeof replicaOfThree>;

function largeOps(count: number, bytes: number): readonly Prepare[] {
  const request = {
    client: '1'.repeat(32),
    session: 1,
    number: 1,
    floor: 1,
    checksum: '2'.repeat(32),
    body: new Uint8Array(bytes),
  };
  return chain(1, count, undefined, new Map(Array.from({ length: count }, (_, i) => [i + 1, [request]])));
}

const arrive = ({ replica }: Node, from: number, afterMs = 100) =>
  noteArrival(replica, from, replica.now + afterMs * 1000);

/** Fires a timer every 100 ms, each time after `before`. */
const run = (node: Node, timer: TimerName, ms: number, before = (): unknown => null): Effect[] =>
  Array.from({ length: ms / 100 }).flatMap(() => {
    node.later(100);
    before();
    return node.send({ type: 'timer', timer });
  });

describe('a backup', () => {
  function backup(missing: readonly Prepare[] = []) {
    const node = replicaOfThree({ self: 2, durable: { view: 1 } });
    node.start();
    return { node, effects: node.hear(startView(1, missing, missing.length)) };
  }

  test('answers and waits for a primary whose heartbeat is queued after data', () => {
    const { node } = backup();
    node.hear({
      type: 'heartbeat',
      from: 1,
      view: 1,
      number: 7,
      commit: 0,
      trimmed: 0,
      round: 3,
      report: null,
      stable: null,
    });
    for (const unrelated of [arrive(node, 1, 40), arrive(node, 0)])
      expect(unrelated).toEqual({ messages: [], timeout: null });
    expect(arrive(node, 1)).toMatchObject({
      messages: [{ to: 1, message: { type: 'heartbeat-ok', number: 7, round: 3 } }],
      timeout: 'heartbeat-timeout',
    });
  });

  test('requests 4 MiB from each peer at once', () => {
    expect(ofType(backup(largeOps(10, 1_048_576)).effects, 'request-prepare')).toHaveLength(8);
  });

  test('asks another peer for a prepare only once its bytes stop arriving', () => {
    const { node } = backup(chain(1, 2));
    const whileArriving = run(node, 'repair', 2_000, () => [0, 1].map((peer) => arrive(node, peer)));
    expect(ofType(whileArriving, 'request-prepare')).toHaveLength(0);
    expect(ofType(run(node, 'repair', 200), 'request-prepare')).toHaveLength(2);
  });
});

test('a view change waits only for data from or to its primary', () => {
  const timeouts = [1, 2].map((self) => {
    const node = replicaOfThree({ self });
    node.start();
    node.hear(vote(0, 1));
    return [0, 3 - self].map((from) => arrive(node, from).timeout);
  });
  expect(timeouts).toEqual([
    ['view-change', 'view-change'],
    [null, 'view-change'],
  ]);
});

describe('a primary with a large uncommitted op', () => {
  const [one] = largeOps(1, 100_000) as [Prepare];
  const { op, id } = one.header;
  function primary(): Node {
    const node = replicaOfThree({ self: 1, durable: { view: 2 }, slots: [slot(one, 'durable')] });
    node.start();
    for (let i = 0; i < 2; i++) {
      node.hear(doViewChange(2, 4, 2, [one], 0));
      node.flushed();
    }
    node.send({ type: 'prepare-read', op, id, prepare: one });
    return node;
  }
  const answer = (node: Node, number = node.replica.detector.heartbeatNumber) =>
    node.hear({
      type: 'heartbeat-ok',
      from: 2,
      view: 4,
      number,
      round: 0,
      commit: 0,
      applied: 0,
      checkpoint: null,
      newest: 1,
      report: null,
    });

  test('gives the backup time to store it after it has arrived', () => {
    const node = primary();
    run(node, 'heartbeat', 100);
    run(node, 'prepare', 2_000);
    answer(node);
    expect([300, 300].map((ms) => ofType(run(node, 'prepare', ms), 'prepare').length)).toEqual([0, 1]);
  });

  test('does not resend it while a requested copy is in transit', () => {
    const node = primary();
    run(node, 'heartbeat', 100);
    answer(node);
    node.hear({ type: 'request-prepare', from: replicaId(2), op, id });
    expect(ofType(run(node, 'prepare', 2_000), 'prepare')).toHaveLength(0);
  });

  test("abdicates only once a backup's data stops arriving", () => {
    const node = primary();
    answer(node);
    run(node, 'abdicate', 3_000, () => arrive(node, 2));
    expect(node.replica.detector.silent).toBe(false);
    // Replica 0 has not been in this view.
    run(node, 'abdicate', 600, () => arrive(node, 0));
    expect(node.replica.detector.silent).toBe(true);
  });

  test('keeps its view while late answers arrive', () => {
    const node = primary();
    expect(
      ofType(
        run(node, 'heartbeat', 15_000, () => answer(node, 1)),
        'start-view-change',
      ),
    ).toHaveLength(0);
  });

  test('keeps a read waiting for its round while a backup answers', () => {
    const node = primary();
    const query = {
      client: '3'.repeat(32),
      session: 0,
      query: 1,
      after: 0,
      level: { type: 'linearizable' },
      body: new Uint8Array(1),
    };
    node.send({ type: 'client-queries', queries: [query] });
    run(node, 'read-round', 5_000, () => answer(node));
    expect(node.replica.reading.queries.size).toBe(1);
    run(node, 'read-round', 1_100);
    expect(node.replica.reading.queries.size).toBe(0);
  });

  test('does not take its own slow op for isolation', () => {
    const node = primary();
    answer(node);
    node.later(8_000);
    const acknowledge = () => node.hear({ type: 'prepare-ok', from: 2, view: 4, op: 0, id, round: 0, report: null });
    const votes = (ms: number) => ofType(run(node, 'heartbeat', ms, acknowledge), 'start-view-change').length > 0;
    expect([1_000, 2_000].map(votes)).toEqual([false, true]);
  });
});
