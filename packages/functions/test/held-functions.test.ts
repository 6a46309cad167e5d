import { encodeValue } from '@kimberlite/client/internal';
import { decodeQueryAnswer, encodeQueryCall } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { defineFunctions, mutation, query, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

// A node holds a function while a peer may be dying in it.

function holding() {
  const ran = [];
  const app = defineFunctions({
    write: mutation(z.any(), () => ran.push('write')),
    read: query(z.any(), () => ran.push('read')),
    later: mutation(z.any(), ({ tx }) => void tx.schedule('timer', { afterMs: 1 }, 'write', null)),
  });
  const primary = new Primary(app, []);
  const held = new Set(['write', 'read']);
  primary.runner.beforeRun = (name) => (held.has(name) ? { isHeld: true } : null);
  return { primary, ran, release: () => held.clear() };
}

test('a held mutation can be sent again with its key', () => {
  const { primary, release } = holding();
  const send = () => primary.send([call('write', null, { idempotencyId: 'key' })]);
  expect(send()).toMatchObject([{ retryable: true }]);
  release();
  expect(send()).toEqual([1]);
});

test('a held timer runs once afterwards', () => {
  const { primary, ran, release } = holding();
  primary.send([call('later')]);
  for (let i = 0; i < 20; i++) primary.commit(primary.dueAfter(15));
  expect(ran).toEqual([]);
  release();
  primary.commit(primary.dueAfter(15));
  expect([ran, primary.rows('$timers')]).toMatchObject([['write'], [{ state: 'done', failures: 0 }]]);
});

test.each([
  ['read', null],
  ['_batch', [['read', 'null']]],
])('the query %s waits while it is held', (name, input) => {
  const { primary, ran, release } = holding();
  const body = encodeQueryCall({ tenantId: 1, name, input: encodeValue(input) });
  const running = primary.machine.startQuery(primary.state, body, { state: primary.state, examined: () => {} });
  expect([running.advance(), running.advance(), ran]).toEqual([null, null, []]);
  release();
  expect([decodeQueryAnswer(running.advance()).value.ok, ran]).toEqual([true, ['read']]);
});
