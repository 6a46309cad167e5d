import { expect, test } from 'vitest';
import { Bench } from './scripted-server.ts';

test('a refresh holds back new calls and reconnects only after the replies in flight', () => {
  let credential = { reveal: () => ({}), identityChanges: 0 };
  const credentials = { current: () => credential, request: () => null, accepted() {}, refused() {} };
  const bench = new Bench({}, undefined, { credentials });
  const old = bench.open();
  bench.ask();
  bench.flush();
  credential = { ...credential };
  bench.command('later');
  bench.tick(50);
  expect([bench.link('ws://0'), bench.requests]).toEqual([old, []]);
  bench.answer(bench.queries[0]);
  bench.welcome('ws://0');
  expect(bench.take()).toMatchObject({ connection: old + 1, session: 10 });
  expect(bench.queries).toHaveLength(1);
});
