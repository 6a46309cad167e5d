import { expect, test } from 'vitest';
import { channel, mutation, query, reject, z } from '../src/index.ts';
import { put } from './live-cluster.ts';
import { chat } from './rooms.ts';

function viewer({ cluster }, subject) {
  const user = cluster.user(subject, { version: 7 });
  user.join(0, 'topic', { room: 1 }, { credit: 64 });
  cluster.hosts.run(100);
  return { ...user, shown: () => user.rounds().flat() };
}

test('viewers whom the guard allows share the runs of the handler, and a write runs no guard', () => {
  const room = chat();
  const names = Array.from({ length: 50 }, (_, i) => `user ${i}`);
  room.cluster.write(...names.map((name) => put(name, 1)));
  const viewers = names.map((name) => viewer(room, name));
  Object.assign(room.counts, { guard: 0, handler: 0 });
  for (const n of [1, 2, 3]) room.cluster.write(put('topic', n));
  expect(viewers.map(({ shown }) => shown())).toEqual(names.map(() => [0, 1, 2, 3]));
  expect(room.counts).toEqual({ guard: 0, handler: 6 });
});

test('a removed viewer gets no result of the removal or later, and one that is added again does', () => {
  const room = chat();
  room.cluster.write(put('ann', 1), put('bob', 1), put('cy', 1));
  const [ann, bob] = ['ann', 'bob', 'cy'].map((name) => viewer(room, name));
  room.counts.guard = 0;
  room.cluster.write({ type: 'Transaction', tenantId: 1, commands: [put('topic', 1), put('ann', 2)] });
  room.cluster.write(put('topic', 2));
  room.cluster.write(put('ann', 1));
  expect(ann.shown()).toEqual([0, 'FunctionRejected', 2]);
  expect(bob.shown()).toEqual([0, 1, 2]);
  expect(room.counts.guard).toBe(2);
});

test('a stranger neither runs the handler nor takes its shared result', () => {
  const room = chat();
  room.cluster.write(put('ann', 1), put('bob', 1), put('topic', 7));
  for (const name of ['ann', 'bob']) viewer(room, name);
  room.counts.handler = 0;
  expect(viewer(room, 'eve').shown()).toEqual(['FunctionRejected']);
  expect(room.counts.handler).toBe(0);
});

test('a deploy can add, change and remove the guard of an open query', () => {
  const room = chat();
  const eve = viewer(room, 'eve');
  for (const options of [{}, { guard: room.isMember }, { guard: () => undefined }]) {
    room.load({ topic: query(z.any(), () => 5, options) });
    room.hosts.run(1_500);
  }
  expect(eve.shown()).toEqual(['FunctionRejected', 5, 'FunctionRejected', 5]);
});

test.for([[false], [true], [null], [{}]])('a guard that returns %j fails the call', ([verdict]) => {
  const room = chat();
  room.load({ topic: query(z.any(), () => 5, { guard: () => verdict }) });
  expect(viewer(room, 'eve').shown()).toEqual(['FunctionFailed']);
});

test('the handler of a definition enforces the guard before any middleware, for a caller that knows no guards', () => {
  const order = [];
  const guard = (_, input) => (order.push('guard'), input === 'no' ? reject('No') : undefined);
  for (const define of [query, mutation]) {
    const { handler } = define.use(() => void order.push('use'))(z.any(), () => 1, { guard });
    expect([handler({}, 'no').code, handler({}, 'yes')]).toEqual(['No', 1]);
    expect(order.splice(0)).toEqual(['guard', 'guard', 'use']);
  }
});

test('a guard that is undefined or async is refused', () => {
  expect(() => query(z.any(), () => 1, { guard: undefined })).toThrow('query: the guard must be a function.');
  expect(() => channel(z.any(), { message: z.any(), guard: async () => {} })).toThrow('must be synchronous');
});
