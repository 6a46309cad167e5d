import { type ClientId, pipelineMax, replicaId, requestNumber, sessionNumber, sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { refuseAnswers } from '../src/reads/answers.ts';
import { encodeContent } from '../src/checkpoint/content.ts';
import { type ClientQuery, createReplica, type Effect, type Event, type StateMachine, step } from '../src/index.ts';
import { byteMachine, type ByteState, bytesOf, textOf } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';
import { chain, cluster, prepareOf, replicaOfThree, slot } from './replica-of-three.ts';
import { TestCheckpoints } from './test-checkpoints.ts';

// A returning replica has seconds of work to do, and receives no messages while a step runs.

const goesOn = (effects: readonly Effect[]): boolean =>
  effects.some((effect) => effect.type === 'set-timer' && effect.timer === 'go-on' && effect.delayMs === 0);

test('a lagging replica applies one pipeline of ops per step, and continues by itself', () => {
  const prepares = chain(1, 2 * pipelineMax + 3);
  const slots = prepares.map((prepare) => slot(prepare, 'durable'));
  const node = replicaOfThree({ self: 0, durable: { view: 1, commit: prepares.length }, slots });
  node.start();
  const read = (index: number): readonly Effect[] => {
    const prepare = prepares[index];
    if (prepare === undefined) throw new Error('a prepare');
    const { op, id } = prepare.header;
    return node.send({ type: 'prepare-read', op, id, prepare });
  };
  // The first comes last, as from a disk that answers in any order.
  for (let i = prepares.length - 1; i > 0; i--) read(i);
  expect(node.replica.applied).toBe(0);
  expect(goesOn(read(0))).toBe(true);
  expect(node.replica.applied).toBe(pipelineMax);
  expect(goesOn(node.send({ type: 'timer', timer: 'go-on' }))).toBe(true);
  expect(goesOn(node.send({ type: 'timer', timer: 'go-on' }))).toBe(false);
  expect(node.replica.applied).toBe(prepares.length);
});

/** Reports every piece as expensive. */
const laborious: StateMachine<ByteState> = {
  ...byteMachine,
  decoder: () => {
    const decoder = byteMachine.decoder();
    let entries = 0;
    const push: typeof decoder.push = (bytes) => {
      entries += 10_000;
      return decoder.push(bytes);
    };
    return { ...decoder, push, entries: () => entries };
  },
};

test('a large checkpoint part is decoded over several steps', () => {
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, checkpointInterval: 4 });
  const disk = new TestCheckpoints();
  node.start();
  const prepares = chain(1, 5);
  const effects = prepares.flatMap((prepare) => {
    const heard = node.hear(prepareOf(1, prepare, prepare.header.op));
    node.written(prepare);
    return heard;
  });
  const write = effects.find((effect) => effect.type === 'write-checkpoint');
  if (write?.type !== 'write-checkpoint') throw new Error('a checkpoint');
  const request = { op: 1, timestamp: 1, client: '', session: 1, checksum: '', body: bytesOf('x'.repeat(50_000)) };
  const { state } = byteMachine.apply(byteMachine.initial(), request as never);
  const schedule = { op: write.header.op, bytes: 0 };
  const content = { state, sessions: new Map(), schedule, living: [], membership: null, inForce: 1 };
  const ref = disk.write(write.header, encodeContent(content, byteMachine));
  node.send({ type: 'checkpoint-written', op: write.header.op, ref });
  node.flushed();
  const replica = createReplica({
    cluster,
    replica: replicaId(0),
    replicaCount: 3,
    hasher: sha256Hasher,
    seed: 1,
    nonce: 'm',
    stateMachine: laborious,
    durable: node.replica.durable,
    recovered: { slots: [], head: write.header.op, headCertain: true },
  });
  const send = (event: Event): Effect[] => step(replica, event, { monotonicUs: 1, realtimeUs: 1_700_000_000_000_000 });
  send({ type: 'start' });
  let turns = 1;
  let last = send({ type: 'checkpoint-part-read', ref, part: 0, to: null, bytes: disk.read(ref, 0) });
  for (; goesOn(last); turns++) last = send({ type: 'timer', timer: 'go-on' });
  expect(turns).toBe(4);
  expect(replica.execution.stateLoaded).toBe(true);
  expect(byteMachine.stateHash(replica.state)).toBe(byteMachine.stateHash(state));
});

/** Reports every query as expensive. */
const slow: StateMachine<ByteState> = {
  ...byteMachine,
  query: (state, body, present) => {
    present?.examined(10_000);
    return byteMachine.query(state, body, present);
  },
};

const ask = (client: string, number: number, level: ClientQuery['level'] = { type: 'linearizable' }): ClientQuery => ({
  client: client.repeat(32) as ClientId,
  session: sessionNumber(0),
  query: number,
  after: requestNumber(0),
  level,
  body: bytesOf(''),
});

test('expensive queries are answered one per step, round-robin by client, each from the state at its time', () => {
  const node = alone(slow);
  const session = register(node, 'c');
  node.replies.length = 0;
  const queries = [ask('a', 1), ask('a', 2), ask('a', 3), ask('b', 4), ask('b', 5)];
  node.send({ type: 'client-queries', queries });
  expect(node.replies).toMatchObject([{ type: 'answer', query: 1 }]);
  // Sent again meanwhile: it is answered once all the same.
  node.send({ type: 'client-queries', queries: [ask('a', 3)] });
  node.send({ type: 'client-requests', requests: [request('c', session, 1)] });
  for (let turns = 0; node.replica.armed.has('answer'); turns++) {
    expect(turns).toBeLessThan(4);
    node.send({ type: 'timer', timer: 'answer' });
  }
  const answers = node.replies.filter((reply) => reply.type === 'answer');
  expect(answers.map(({ query }) => query)).toEqual([1, 2, 4, 3, 5]);
  expect(new Set(answers.map(({ op }) => op)).size).toBe(1);
  expect(new Set(answers.map(({ body }) => textOf(body)))).toEqual(new Set(['0 ']));
});

test('a query that waited too long is refused, and a local read reports how stale its answer has become', () => {
  const node = alone(slow);
  const queries = [1, 2, 3].map((number) => ask('a', number, { type: 'local' }));
  node.send({ type: 'client-queries', queries });
  node.later(500);
  node.send({ type: 'timer', timer: 'answer' });
  node.later(2_000);
  node.send({ type: 'timer', timer: 'answer' });
  expect(node.replies).toMatchObject([
    { type: 'answer', query: 1, staleForUs: 0 },
    { type: 'answer', query: 2, staleForUs: 501_000 },
    { type: 'query-refused', query: 3, refusal: { reason: 'overloaded' } },
  ]);
  expect(node.replica.armed.has('answer')).toBe(false);
});

test('waiting queries are refused when the state may have diverged, and are never answered later', () => {
  const node = alone(slow);
  const queries = [1, 2, 3].map((number) => ask('a', number));
  node.send({ type: 'client-queries', queries });
  refuseAnswers(node.replica, 'quarantined');
  const refused = node.replica.out.map((effect) => (effect.type === 'notify-client' ? effect.reply : null));
  expect(refused).toMatchObject([2, 3].map((query) => ({ type: 'query-refused', query })));
  node.send({ type: 'timer', timer: 'answer' });
  expect(node.replies).toMatchObject([{ type: 'answer', query: 1 }]);
});

test('a delayed answer uses the latest readable time from when its query took effect', () => {
  const latest: number[] = [];
  const node = alone({
    ...slow,
    query: (state, body, present) => {
      latest.push(present?.latestUs() ?? 0);
      return slow.query(state, body, present);
    },
  });
  node.send({ type: 'client-queries', queries: [ask('a', 1), ask('a', 2)] });
  node.later(1_500);
  node.send({ type: 'timer', timer: 'answer' });
  expect(latest).toHaveLength(2);
  expect(latest[1]).toBe(latest[0]);
});
