import { expect, test } from 'vitest';
import { LongQueries } from '../src/clients/long-queries.ts';

test('every 100 ms, a connected client with a running query gets a keep-alive, and a disconnected one loses its queries', () => {
  const done: unknown[] = [];
  const queries = new LongQueries({
    keepAlive: (client) => client === 'here' && done.push(`keep-alive ${client}`) > 0,
    post: (event) => done.push(event),
  });
  const reading = { answering: { running: { clients: () => ['here', 'gone'] } } };
  for (const now of [0, 99_999, 100_000]) queries.check({ now, reading } as never);
  const round = ['keep-alive here', { type: 'queries-cancelled', client: 'gone' }];
  expect(done).toEqual([...round, ...round]);
});
