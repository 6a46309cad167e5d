// The module of actions.mjs.
import { setTimeout as sleep } from 'node:timers/promises';
import { action, defineFunctions, mutation, z } from 'kimberlite/functions';

const byId = z.object({ id: z.int() });

export default defineFunctions({
  begin: mutation(byId, ({ tx }, input) => void tx.start('wait', input)),
  wait: action(byId, async ({ call }, input) => {
    await sleep(1000);
    await call('finish', input);
  }),
  finish: mutation(byId, ({ tx }, row) => void tx.table('done').insert(row), { role: 'internal' }),
});
