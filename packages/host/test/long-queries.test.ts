import { expect, test } from 'vitest';
import { LongQueries } from '../src/clients/long-queries.ts';

test('every 100 ms, a connected client with a running query is reassured, and a disconnected one loses its queries', () => {
  const done: unknown[] = [];
  const queries = new LongQueries({
    reassure: (client) => client === 'here' && done.push(`reassured ${client}`) > 0,
    post: (event) => done.push(event),
  });
  const reading = { answering: { running: { clients: () => ['here', 'gone'] } } };
  for (const now of [0, 99_999, 100_000]) queries.look({ now, reading } as never);
  const round = ['reassured here', { type: 'queries-cancelled', client: 'gone' }];
  expect(done).toEqual([...round, ...round]);
});
