// The module that nodes load for web-run.mjs.
import { defineFunctions, mutation, query, route, z } from '@kimberlite/functions';

export default defineFunctions({
  list: query(
    z.object({ author: z.int() }),
    ({ tx }, { author }) =>
      tx.table('posts').query({ where: { author }, orderBy: [{ column: 'id', direction: 'desc' }], limit: 20 }).rows,
  ),
  add: mutation(z.object({ author: z.int(), body: z.string() }), ({ tx }, post) => tx.table('posts').insert(post).row),
  listRoute: route('POST /list', async ({ call }, request) => Response.json(await call('list', await request.json()))),
  addRoute: route('POST /add', async ({ call }, request) =>
    Response.json((await call('add', await request.json())).result),
  ),
});
