import { connectFunctions, type SessionToken } from '@kimberlite/client/functions';
import { action, checked, defineCrons, defineFunctions, mutation, z } from '../src/index.ts';

const byId = z.object({ id: z.int() });

// The handlers refer to each other in a circle, and one to itself.
const app = defineFunctions({
  order: mutation(byId, ({ tx }, { id }) => {
    checked<App>(tx).start('charge', { id }, { attempts: 3 });
    checked<App>(tx).schedule('again', { afterMs: 1 }, 'order', { id });
    const later = checked<typeof app>(tx);
    later.schedule('purge', { afterMs: 1 }, 'purge');
    // @ts-expect-error The name is misspelt.
    later.start('chrage', { id });
    // @ts-expect-error A mutation cannot be started.
    later.start('order', { id });
    // @ts-expect-error The input is wrong.
    later.start('charge', { id: 'one' });
    // @ts-expect-error The input is missing.
    later.schedule('again', { afterMs: 1 }, 'order');
    const runId: string = later.start('charge', { id }).runId;
    return { id, runId };
  }),
  purge: mutation(z.object({}), ({ tx }) => void checked<App>(tx).start('charge', { id: 1 }), { role: 'timer' }),
  sweep: mutation(z.object({}), ({ tx }) => {
    checked<App>(tx).start('charge', { id: 1 });
  }),
  charge: action(byId, async ({ call }, { id }) => (await call('order', { id })).ok),
});
type App = typeof app;

defineCrons(app, {
  withoutInput: { cron: '0 3 * * *', mutation: 'purge' },
  withInput: { cron: '0 3 * * *', mutation: 'order', input: { id: 1 } },
  // @ts-expect-error The input is missing.
  missing: { cron: '0 3 * * *', mutation: 'order' },
  // @ts-expect-error An action needs a mutation that starts it.
  ofAction: { cron: '0 3 * * *', mutation: 'charge', input: { id: 1 } },
});

declare const token: SessionToken;
const client = await connectFunctions<App>({ endpoints: [], tenantId: 1, token });
await client.setToken(token);
const ordered = await client.api.order({ id: 1 });
// @ts-expect-error The result has kept its type.
if (ordered.ok) ordered.result.runId satisfies number;
