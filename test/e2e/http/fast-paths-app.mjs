// The module of fast-paths.test.ts.
import { isProxy } from 'node:util/types';
import { action, defineFunctions, mutation, route, z } from '@kimberlite/functions';

export default defineFunctions({
  add: mutation(z.int(), ({ tx }, id) => {
    tx.table('numbers').insert({ id });
    return id;
  }),
  addTwice: action(z.int(), async ({ call }, id) => (await call('add', 2 * id)).result),
  addRoute: route('POST /add', async ({ call }, request) =>
    Response.json({
      added: (await call('add', await request.json())).result,
      standIns: {
        request: isProxy(Request) || Object.getPrototypeOf(request) !== Request.prototype,
        response: isProxy(Response),
      },
    }),
  ),
});
