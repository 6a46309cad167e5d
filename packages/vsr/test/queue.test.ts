import {
  prepareBodyBytesMax,
  queryQueueBytesMax,
  requestBodyBytesMax,
  requestNumber,
  requestQueueBytesMax,
  requestQueueMax,
  requestsPerPrepareMax,
  sessionTableBytesMax,
} from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { requestBytes } from '../src/protocol/batch.ts';
import { takeFairBatch } from '../src/requests/fair-queue.ts';
import type { ClientQuery, ClientRequest } from '../src/index.ts';
import { byteMachine } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';

/** One body for all outcomes, so that the test itself needs little memory. */
const large = new Uint8Array(1_048_576);

const gapClients = ['1', '2', '3', '4', '5', '6', '7', '8', '9'];

test('requests whose predecessor never arrives do not block the queue for other clients', () => {
  const node = alone();
  const sessions = gapClients.map((client) => register(node, client));
  const honest = register(node, 'a');
  // Number 1 is missing everywhere, as if it had been refused and its client were gone.
  const waiting = gapClients.flatMap((client, i) =>
    Array.from({ length: 500 }, (_, n) => request(client, sessions[i] ?? 0, n + 2)),
  );
  expect(waiting.length).toBeGreaterThan(requestQueueMax);
  node.send({ type: 'client-requests', requests: waiting });
  expect(node.replies.some((reply) => reply.type === 'refused' && reply.refusal.reason === 'overloaded')).toBe(true);
  node.send({ type: 'client-requests', requests: waiting.slice(0, requestQueueMax) });
  node.send({ type: 'client-requests', requests: [request('a', honest, 1)] });
  expect(node.replies.at(-1)).toMatchObject({ type: 'outcome', session: honest, number: 1 });
});

test('a higher floor releases the requests that waited below it', () => {
  const node = alone();
  const session = register(node, '1');
  node.send({ type: 'client-requests', requests: [request('1', session, 3), request('1', session, 4)] });
  expect(node.replica.intake.queuedCount).toBe(2);
  node.send({ type: 'client-requests', requests: [request('1', session, 5, 5)] });
  expect(node.replies.at(-1)).toMatchObject({ type: 'outcome', number: 5 });
  expect(node.replica.intake.queuedCount).toBe(0);
  expect(node.replica.intake.queuedBytes).toBe(0);
});

// The caller gave up on the refused predecessor. Its successor must not wait for it until its own timeout.
test('a waiting request is admitted once its floor shows that its predecessor will not come', () => {
  const node = alone();
  const session = register(node, '1');
  node.send({ type: 'client-requests', requests: [request('1', session, 2)] });
  node.send({ type: 'client-requests', requests: [request('1', session, 2)] });
  expect(node.replies.at(-1)).toMatchObject({ type: 'registered' });
  node.send({ type: 'client-requests', requests: [request('1', session, 2, 2)] });
  expect(node.replies.at(-1)).toMatchObject({ type: 'outcome', number: 2 });
  expect(node.replica.intake.queuedCount).toBe(0);
});

test('unfetched outcomes affect only their own session, and their memory is bounded', () => {
  const node = alone({ ...byteMachine, apply: (state, r) => ({ ...byteMachine.apply(state, r), reply: large }) });
  const hog = register(node, '1');
  const honest = register(node, '2');
  node.send({ type: 'client-requests', requests: [request('2', honest, 1)] });
  const enough = Math.ceil(sessionTableBytesMax / large.length);
  for (let number = 1; number <= enough; number++) {
    node.send({ type: 'client-requests', requests: [request('1', hog, number)] });
    expect(node.replica.clientTable.outcomeBytes).toBeLessThanOrEqual(sessionTableBytesMax);
  }
  node.send({ type: 'client-requests', requests: [request('1', hog, enough + 1)] });
  // The client first learns that this transmission had no effect.
  expect(node.replies.slice(-2)).toMatchObject([
    { type: 'refused', session: hog, number: enough + 1 },
    { type: 'evicted', session: hog },
  ]);
  node.send({ type: 'client-requests', requests: [request('2', honest, 1)] });
  expect(node.replies.at(-1)).toMatchObject({ type: 'outcome', session: honest, number: 1 });
});

test('one client cannot fill the queue, so the next client is still admitted', () => {
  const node = alone({ ...byteMachine, apply: (state) => ({ state, reply: new Uint8Array(0), effects: [] }) });
  const hog = register(node, '1');
  const honest = register(node, 'a');
  const sized = (number: number, bytes: number) => ({ ...request('1', hog, number), body: new Uint8Array(bytes) });
  // These requests would fill the queue to the last byte if they were admitted.
  const headBytes = requestBytes({ body: new Uint8Array(0) });
  const flood = Array.from({ length: 31 }, (_, n) => sized(n + 1, requestBodyBytesMax));
  flood.push(sized(32, requestQueueBytesMax - 31 * (requestBodyBytesMax + headBytes) - headBytes));
  node.replies.length = 0;
  node.send({ type: 'client-requests', requests: [...flood, request('a', honest, 1)] });
  expect(node.replies.filter(({ type }) => type === 'refused').length).toBeGreaterThan(0);
  expect(node.replies.find((reply) => 'session' in reply && reply.session === honest)).toMatchObject({
    type: 'outcome',
    number: 1,
  });
});

test('a single request gets into the next prepare, however much other clients have queued', () => {
  const node = alone();
  const floods = ['1', '2', '3', '4', '5', '6', '7'].map((client) => ({ client, session: register(node, client) }));
  const honest = register(node, 'a');
  const flood = floods.flatMap(({ client, session }) =>
    Array.from({ length: 500 }, (_, n) => request(client, session, n + 1)),
  );
  node.replies.length = 0;
  node.send({ type: 'client-requests', requests: [...flood, request('a', honest, 1)] });
  const outcomes = node.replies.filter((reply) => reply.type === 'outcome');
  expect(outcomes).toHaveLength(flood.length + 1);
  expect(outcomes.find(({ session }) => session === honest)?.op).toBe(Math.min(...outcomes.map(({ op }) => op)));
});

describe('what fits into one prepare', () => {
  const sized = (client: string, number: number, bytes: number): ClientRequest => ({
    ...request(client, 1, number),
    body: new Uint8Array(bytes),
  });
  const many = (client: string, count: number, bytes: number): ClientRequest[] =>
    Array.from({ length: count }, (_, i) => sized(client, i + 1, bytes));
  const names = (requests: readonly ClientRequest[]): readonly string[] =>
    requests.map(({ client, number }) => `${client[0]}${number}`);

  test('all requests, in arrival order, while there is capacity', () => {
    const queue = [sized('1', 1, 10), sized('2', 1, 10), sized('1', 2, 10)];
    expect(takeFairBatch(queue)).toEqual({ batch: queue, rest: [] });
  });

  test('a client that floods does not hold up one that asks for little', () => {
    const turn = takeFairBatch([...many('1', 4_000, 10), ...many('2', 2, 10)]);
    expect(turn.batch).toHaveLength(requestsPerPrepareMax);
    expect(names(turn.batch.filter(({ client }) => client.startsWith('2')))).toEqual(['21', '22']);
    expect(turn.batch.length + turn.rest.length).toBe(4_002);
  });

  test('clients are served round-robin when not even one request of each fits, each in its own order', () => {
    const half = prepareBodyBytesMax / 2 - 1_000;
    let queue = ['1', '2', '3', '4', '5'].flatMap((client) => many(client, 2, half));
    const turns: (readonly string[])[] = [];
    while (queue.length > 0) {
      const { batch, rest } = takeFairBatch(queue);
      turns.push(names(batch));
      queue = rest;
    }
    expect(turns).toEqual([
      ['11', '21'],
      ['31', '41'],
      ['51', '12'],
      ['22', '32'],
      ['42', '52'],
    ]);
  });

  test('a request of the maximum size gets its own prepare', () => {
    const largest = [sized('1', 1, requestBodyBytesMax), sized('2', 1, requestBodyBytesMax)];
    expect(names(takeFairBatch(largest).batch)).toEqual(['11']);
  });
});

// The maximum number of waiting queries would take eight gigabytes at this size.
test('large queries wait only up to the byte limit, and small ones still fit beside them', () => {
  const node = alone();
  const asked = (number: number, body: Uint8Array): ClientQuery => {
    const { client, session } = request('1', 0, 0);
    const level = { type: 'at-least', position: 1_000_000 } as const;
    return { client, session, query: number, after: requestNumber(0), level, body };
  };
  node.send({ type: 'client-queries', queries: Array.from({ length: 100 }, (_, i) => asked(i, large)) });
  expect(node.replies).toHaveLength(100 - queryQueueBytesMax / large.length);
  expect(node.replies[0]).toMatchObject({ type: 'query-refused', refusal: { reason: 'overloaded' } });
  const before = node.replies.length;
  node.send({ type: 'client-queries', queries: [asked(100, new Uint8Array(100))] });
  expect(node.replies).toHaveLength(before);
});
