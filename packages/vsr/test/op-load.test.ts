import { pipelineMax, requestQueueMax } from '@kimberlite/base';
import { expect, test } from 'vitest';
import type { ClientRequest, RequestLoad } from '../src/index.ts';
import { byteMachine } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';

const bulk = (group: number, work: number): RequestLoad => ({ group, work, isBulk: true });
const ordinary = (group: number, work: number): RequestLoad => ({ group, work, isBulk: false });

/** A primary whose clients, named by a hex digit, always send requests of one load. Its disk answers on `commit`. */
function primary(loads: Readonly<Record<string, RequestLoad>>) {
  const weigh = (_: unknown, { body }: Pick<ClientRequest, 'body'>) =>
    loads[String.fromCharCode(body[0] ?? 0)] as RequestLoad;
  const node = alone({ ...byteMachine, weigh });
  const sessions = new Map(Object.keys(loads).map((client) => [client, register(node, client)]));
  const clientOf = new Map([...sessions].map(([client, session]) => [session, client]));
  const numbers = new Map<string, number>();
  node.holdWrites();
  const next = (client: string): ClientRequest => {
    numbers.set(client, (numbers.get(client) ?? 0) + 1);
    return request(client, sessions.get(client) ?? 0, numbers.get(client) ?? 0);
  };
  return {
    node,
    /** One request for each character. */
    send: (clients: string) => node.send({ type: 'client-requests', requests: [...clients].map(next) }),
    inFlight: () => node.replica.head - node.replica.commit,
    /** Commits ops one by one until none is left, and returns the clients of each op's requests. */
    commit: (): string[] => {
      const ops: string[] = [];
      for (node.replies.length = 0; node.finishWrite(); node.replies.length = 0) {
        ops.push(node.replies.map((reply) => (reply.type === 'outcome' ? clientOf.get(reply.session) : '?')).join(''));
      }
      return ops;
    },
  };
}

test('one op of bulk requests is in the pipeline at a time, and ordinary requests pass the others', () => {
  const { send, inFlight, commit } = primary({
    1: bulk(1, 1),
    2: bulk(1, 1),
    3: ordinary(1, 0.01),
    a: ordinary(2, 0.01),
  });
  for (const client of '121212') send(client);
  expect(inFlight()).toBe(1);
  send('a3');
  expect(commit()).toEqual(['1', '3a', '', '2', '', '1', '', '2', '', '1', '', '2']);
});

test('what arrives while a full bulk op is applied gets ahead of the next', () => {
  const { node, send, commit } = primary({ 1: bulk(1, 1), a: ordinary(2, 0.01) });
  send('11');
  node.finishWrite();
  send('a');
  expect(commit()).toEqual(['', 'a', '1']);
});

test('the next bulk op is prepared once that has committed, but waits for nothing later', () => {
  const { node, send, inFlight } = primary({ 1: bulk(1, 1), a: ordinary(2, 0.01) });
  send('11');
  node.finishWrite();
  send('a');
  node.finishWrite();
  expect(inFlight()).toBe(1);
  send('a');
  node.finishWrite();
  expect(inFlight()).toBe(2);
});

test('small bulk requests share ops, and need no gap between them', () => {
  const { send, commit } = primary({ 1: bulk(1, 0.01) });
  for (const client of '1111') send(client);
  expect(commit()).toEqual(['1', '111']);
});

test('a large bulk request gets an op of its own, and is not passed by small ones for long', () => {
  const { send, commit } = primary({ 1: bulk(1, 0.3), 2: bulk(1, 3) });
  send('1121111');
  expect(commit().filter(Boolean)).toEqual(['111', '2', '111']);
});

test('groups get bulk ops round-robin, however many clients they have', () => {
  const { send, commit } = primary({ 1: bulk(1, 1), 2: bulk(1, 1), 3: bulk(1, 1), 4: bulk(1, 1), a: bulk(2, 1) });
  send('12341234');
  send('aa');
  expect(commit().join('')).toBe('12a3a41234');
});

test("a small bulk request joins another group's op, and runs first", () => {
  const { send, commit } = primary({ 1: bulk(1, 1), a: bulk(2, 0.01) });
  send('111');
  send('aa');
  expect(commit()).toEqual(['1', '', 'aa1', '', '1']);
});

test("a group's ordinary requests leave the pipeline to others", () => {
  const { send, inFlight, commit } = primary({ 1: ordinary(1, 0.5), 2: ordinary(1, 0.5), a: ordinary(2, 0.01) });
  for (const client of '12'.repeat(pipelineMax)) send(client);
  expect(inFlight()).toBe(4);
  send('a');
  const ops = commit();
  expect([ops.indexOf('a'), ops.join('').length]).toEqual([4, 2 * pipelineMax + 1]);
});

test('light requests fill the pipeline', () => {
  const { send, inFlight } = primary({ 1: ordinary(1, 0.1) });
  for (const client of '1'.repeat(2 * pipelineMax)) send(client);
  expect(inFlight()).toBe(pipelineMax);
});

test('a group cannot fill the queue by opening sessions', () => {
  const clients = [...'123456789bcde'];
  const loads = Object.fromEntries(clients.map((client) => [client, ordinary(1, 0.001)]));
  const { node, send, commit } = primary({ ...loads, a: ordinary(2, 0.001) });
  send(clients.map((client) => client.repeat(500)).join('') + 'a'.repeat(requestQueueMax / 16));
  expect(commit().join('').replaceAll(/[^a]/g, '')).toHaveLength(requestQueueMax / 16);
  expect(node.replica.intake.queuedByGroup.size).toBe(0);
});

test('the next bulk op waits for a system command that follows the gap, but not for a second one', () => {
  const { node, send, inFlight } = primary({ 1: bulk(1, 1) });
  const propose = () => node.send({ type: 'system-command', body: Uint8Array.of(1) });
  send('11');
  node.finishWrite();
  propose();
  node.finishWrite();
  expect(inFlight()).toBe(1);
  propose();
  node.finishWrite();
  expect(inFlight()).toBe(2);
});

test.each([
  ['3', ['1', '3', '111']],
  ['a', ['1', 'a', '1', '', '1', '', '1']],
])('bulk ops are smaller only while another group is writing: client %s', (other, ops) => {
  const { send, commit } = primary({ 1: bulk(1, 0.3), 3: ordinary(1, 0.01), a: ordinary(2, 0.01) });
  for (const client of `1${other}111`) send(client);
  expect(commit()).toEqual(ops);
});
