// Checked by the compiler only: middleware adds to the context and to the rejections.
import type { Tenant } from '@kimberlite/client';
import { expectTypeOf } from 'vitest';
import { action, defineFunctions, mutation, query, type QueryContext, reject, z } from '../src/index.ts';

const signedIn = ({ caller }: QueryContext) =>
  caller.id === 'anonymous' ? reject('NoAccount') : { user: { name: caller.id, level: 1 } };

const userMutation = mutation.use(signedIn);
const staffMutation = userMutation
  .use(({ user }) => (user.level < 2 ? reject('NotStaff', { needed: 2 }) : undefined))
  .use(({ user, now }) => ({ user: user.name, day: now.getDay() }));
const maybeQuery = query.use(({ caller }) => (caller.role === 'visitor' ? undefined : { name: caller.id }));

const app = defineFunctions({
  ban: staffMutation(z.int(), ({ tx, user, day }, id) => {
    tx.publish('bans', id);
    return id === 0 ? reject('NoSuchUser') : { user, day };
  }),
  me: query.use(signedIn)(z.object({}), ({ user }) => user.level),
  greet: maybeQuery(z.object({}), ({ name }) => name, { public: true }),
  logged: mutation.use(() => {})(z.object({}), ({ now }) => now),
  empty: mutation.use(({ tenantId }) => (tenantId > 1 ? reject('Closed') : {}))(z.object({}), () => 1),
  mail: action.use(async ({ caller }) => (caller.issuer === null ? reject('NoIssuer') : { issuer: caller.issuer }))(
    z.object({}),
    async ({ issuer }) => issuer,
  ),
  expire: userMutation(z.object({}), () => {}, { role: 'timer' }),
  hash: query(z.object({}), () => '', { role: 'internal' }),
});

declare const tenant: Tenant;
const api = tenant.functions<typeof app>();
expectTypeOf<keyof typeof api>().toEqualTypeOf<'ban' | 'me' | 'greet' | 'logged' | 'empty' | 'mail'>();

const banned = await api.ban(1, { token: 'a', idempotencyKey: 'k' });
if (banned.ok) expectTypeOf(banned.result).toEqualTypeOf<{ user: string; day: number }>();
else if (banned.error === 'NotStaff') expectTypeOf(banned.details).toEqualTypeOf<{ needed: number }>();
else expectTypeOf(banned.error).toEqualTypeOf<'NoAccount' | 'NoSuchUser'>();
const mailed = await api.mail();
if (mailed.ok) expectTypeOf(mailed.result).toEqualTypeOf<string>();
else expectTypeOf(mailed.error).toEqualTypeOf<'NoIssuer'>();
const empty = await api.empty();
if (!empty.ok) expectTypeOf(empty.error).toEqualTypeOf<string>();
expectTypeOf(await api.me()).toEqualTypeOf<number>();
expectTypeOf(await api.greet({}, { token: null })).toEqualTypeOf<string | undefined>();
expectTypeOf((await api.logged()).ok).toEqualTypeOf<true>();

// Handlers that were written before there were visitors may switch on the role.
type TokenRole = 'call' | 'read' | 'write' | 'admin' | 'timer';
expectTypeOf<QueryContext['caller']['role']>().toEqualTypeOf<TokenRole>();
query(z.int(), ({ caller }): TokenRole => caller.role);
mutation(z.int(), ({ caller }): TokenRole => caller.role, { role: 'write' });
userMutation(z.int(), (context) => signedIn(context));
query(z.int(), ({ caller }) => caller.role === 'visitor', { public: true });
mutation(z.int(), ({ caller }) => caller.role === 'visitor', { public: true });
userMutation(z.int(), ({ caller }) => caller.role === 'visitor', { public: true });
// @ts-expect-error a middleware cannot ask for what no earlier one adds
query.use(({ user }: QueryContext & { user: string }) => ({ user }));

// @ts-expect-error a middleware of a mutation is synchronous
mutation.use(async () => ({}));
// @ts-expect-error so is the handler after it
userMutation(z.object({}), async () => {});
// @ts-expect-error false does not refuse a call
query.use(() => false);
// @ts-expect-error a query has no `now`
query.use(({ now }) => ({ now }));
// @ts-expect-error a live query has the client's token
api.me.live({}, { token: 'a' });
