import { preload, readPreloaded } from '@kimberlite/client/functions';
import { defineFunctions, query, route, z } from '@kimberlite/functions';
import { expect, it, onTestFinished } from 'vitest';
import { startDatabase } from '../src/index.ts';

it('a route preloads with the rights of its caller, not its own', async () => {
  const functions = defineFunctions({
    title: query(z.object({}), () => 'Forum', { public: true }),
    hash: query(z.object({}), () => 'secret', { role: 'internal' }),
    page: route('GET /', async ({ call }) => new Response(await preload(call, [['title'], ['hash']])), {
      public: true,
    }),
  });
  const db = await startDatabase({ functions });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'forum' });
  const results = readPreloaded(await (await fetch(db.url)).text());
  expect(results.query('title').value).toBe('Forum');
  expect(results.query('hash')).toMatchObject({ status: 'failed', value: undefined });
});
