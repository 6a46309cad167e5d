// Checked by the compiler; nothing here runs.
import type { FunctionsApi } from '@kimberlite/client';
import { expectTypeOf } from 'vitest';
import {
  action,
  type ActionContext,
  defineFunctions,
  type Functions,
  mutation,
  query,
  reject,
  route,
  z,
} from '../src/index.ts';

const byId = z.object({ id: z.int() });
const data = { title: query(byId, () => 'text', { role: 'internal' }) };
const outside = action(byId, ({ call }: ActionContext<typeof data>, input) => call('title', input));
const untyped = action(byId, ({ call }) => call('anything'));
const userAction = action.use(async ({ caller }) => (caller.id === 'ada' ? { user: 7 } : reject('NoAccount')));

const app = defineFunctions({
  ...data,
  outside,
  untyped,
  charge: action(byId, async ({ call }, { id }) => {
    // @ts-expect-error There is no such function.
    await call('missing', { id });
    // @ts-expect-error The id is a number.
    await call('markPaid', { id: 'one' });
    // @ts-expect-error It is an action.
    await call('outside', { id });
    const done = await call('markPaid', { id });
    return done.ok ? done.result : reject(done.error);
  }),
  markPaid: mutation(byId, ({ now }, { id }) => (id > 0 ? now : reject('Unknown'))),
  mine: userAction(byId, async ({ call, user }) => ({ user, title: await call('title', { id: user }) })),
  hidden: action(byId, () => {}, { role: 'internal' }),
  page: route('GET /posts/:id/*', async ({ call, params }) => {
    expectTypeOf<keyof typeof params>().toEqualTypeOf<'id' | '*'>();
    return new Response(await call('title', { id: Number(params.id) }));
  }),
});

declare const api: FunctionsApi<typeof app>;
expectTypeOf<keyof typeof api>().toEqualTypeOf<'outside' | 'untyped' | 'charge' | 'markPaid' | 'mine'>();

const charged = await api.charge({ id: 1 });
if (charged.ok) expectTypeOf(charged.result).toEqualTypeOf<Date>();
else expectTypeOf(charged.error).toEqualTypeOf<'Unknown'>();

const mine = await api.mine({ id: 1 });
if (mine.ok) expectTypeOf(mine.result).toEqualTypeOf<{ user: number; title: string }>();
else expectTypeOf(mine.error).toEqualTypeOf<'NoAccount'>();

export const passedOn = <F extends Functions>(functions: F): F => defineFunctions(functions);
export const named = defineFunctions<typeof data>(data);
