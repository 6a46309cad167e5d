import { admin, twoFactor } from 'better-auth/plugins';
import { describe, expect, test } from 'vitest';
import { ada, startAccounts } from './accounts.ts';

const newPassword = 'a better horse';

/** Ada has a reset link, and is signed in twice. */
async function start(options = {}, edition?: '0.6') {
  const site = await startAccounts({ plugins: [admin({ defaultRole: 'admin' })], ...options }, edition);
  const own = await site.enter('up');
  const [session] = await site.rowsOf('session');
  const other = await site.enter('in');
  const boss = await site.enter('up', { ...ada, email: 'boss@example.com' });
  await own.send('request-password-reset', ada);
  const { userId } = session;
  let added = 0;
  const addSessions = (length: number, more = {}) =>
    site
      .table('session')
      .load(Array.from({ length }, () => ({ ...session, id: `!${++added}`, token: `t${added}`, ...more })));
  const count = async () =>
    (await site.table('session').query({ where: { userId }, aggregates: { n: 'count' } })).rows[0].n;
  const end = {
    'sign-out': () => other.send('sign-out', {}),
    revoke: () => own.send('revoke-session', { token: other.body.token }),
    'revoke all': () => own.send('revoke-sessions', {}),
    'revoke others': () => own.send('revoke-other-sessions', {}),
    reset: () => own.send('reset-password', { token: site.links[0], newPassword }),
    change: () =>
      own.send('change-password', { currentPassword: ada.password, newPassword, revokeOtherSessions: true }),
    ban: () => boss.send('admin/ban-user', { userId }),
    delete: () => own.send('delete-user', {}),
  };
  return { ...site, other, token: await other.token(), addSessions, count, end };
}

const endingMany = { 'revoke all': 0, 'revoke others': 1, reset: 0, change: 1, ban: 0, delete: 0 };

describe.each(['sign-out', 'revoke', ...Object.keys(endingMany)])('%s', (way) => {
  test('reports its failure in a frozen tenant, and then works in a full one', async () => {
    const { addSessions, end, exec, other, token, statusOf } = await start();
    await exec({ type: 'FreezeTenant', tenantId: 1, frozen: true });
    expect((await end[way]()).status).toBeGreaterThanOrEqual(500);
    await exec({ type: 'FreezeTenant', tenantId: 1, frozen: false });
    expect(await statusOf(token)).toBe(200);
    // A change of the password adds a session, for which the others must leave space.
    if (way === 'change') await addSessions(3);
    expect(await exec({ type: 'SetQuota', tenantId: 1, quotaBytes: 1, quotaRows: way === 'change' ? null : 1 })).toBe(
      200,
    );
    expect(await exec({ type: 'SetBudget', budgetBytes: 1 })).toBe(200);
    expect((await end[way]()).status).toBe(200);
    expect([await statusOf(token), await other.token()]).toEqual([401, null]);
  });
});

test.each(Object.entries(endingMany))('%s ends many large sessions', { timeout: 120_000 }, async (way, left) => {
  const { end, addSessions, count, token, statusOf } = await start();
  await addSessions(80, { userAgent: '"'.repeat(14_000) });
  await addSessions(way === 'reset' ? 12_000 : 300);
  expect((await end[way]()).status).toBe(200);
  expect([await count(), await statusOf(token)]).toEqual([left, 401]);
});

test('sign-ins during each attempt of a reset neither stop it nor survive it', async () => {
  const before = async () => void (await site.addSessions(1));
  const site = await start({ databaseHooks: { account: { update: { before } } } });
  expect([(await site.end.reset()).status, await site.count()]).toEqual([200, 0]);
});

test('a sign-in fails if a reset overtakes its check of the password', async () => {
  const { password, end, enter, count } = await start();
  const { verify } = password;
  password.verify = async (given) => (await end.reset(), verify(given));
  expect([(await enter('in')).status, await count()]).toEqual([401, 0]);
});

test("get-session clears an ended session's cookie, which the token route leaves", async () => {
  const { end, other } = await start();
  await end.revoke();
  const name = 'better-auth.session_token';
  const cookie = other.jar.get(name);
  expect([await other.token(), other.jar.get(name)]).toEqual([null, cookie]);
  await other.send('get-session');
  expect(other.jar.get(name)).toBe(`${name}=`);
});

const spendings = {
  updatePassword: (userId, { internalAdapter }) => internalAdapter.updatePassword(userId, 'spent'),
  updateAccount: async (userId, { internalAdapter }) =>
    internalAdapter.updateAccount((await internalAdapter.findCredentialAccount(userId)).id, { password: 'spent' }),
  adapter: (value, { adapter }) =>
    adapter.updateMany({ model: 'account', where: [{ field: 'userId', value }], update: { password: 'spent' } }),
};

/** Hooks that replace the password at each sign-in. */
const spending = (when, how) => {
  const spend = async ({ userId }, { path, context }) => {
    if (path === '/sign-in/email') await spendings[how](userId, context);
  };
  return { databaseHooks: { session: { create: { [when]: spend } } } };
};

test.each([
  ['after', 'adapter'],
  ['before', 'updatePassword'],
  ['before', 'updateAccount'],
])('a hook %s the creation of a session may spend the password with %s', async (when, how) => {
  const { enter } = await startAccounts(spending(when, how));
  await enter('up');
  const first = await enter('in');
  expect([first.status, await first.token(), (await enter('in')).status]).toEqual([200, expect.any(String), 401]);
});

test('a hook that spends the password does not hide a reset that has overtaken the sign-in', async () => {
  const { password, enter, links, rowsOf } = await startAccounts(spending('before', 'updatePassword'));
  const { send } = await enter('up');
  await send('request-password-reset', ada);
  const { verify } = password;
  password.verify = async (given) => (await send('reset-password', { token: links[0], newPassword }), verify(given));
  expect([(await enter('in')).status, await rowsOf('session')]).toEqual([401, []]);
});

test('a sign-in fails if a ban overtakes it', async () => {
  let meanwhile = null;
  const before = async () => void (await meanwhile?.());
  const { end, enter, count } = await start({ databaseHooks: { session: { create: { before } } } });
  meanwhile = end.ban;
  expect([(await enter('in')).status, await count()]).toEqual([401, 0]);
});

test('revoking the other sessions leaves only those that a hook keeps', async () => {
  const before = async ({ token }) => token !== 't1';
  const { end, addSessions, count } = await start({ databaseHooks: { session: { delete: { before } } } });
  await addSessions(110);
  expect([(await end['revoke others']()).status, await count()]).toEqual([200, 2]);
});

test('only in the edition, sign-ins remove expired sessions', async () => {
  for (const edition of [undefined, '0.6'] as const) {
    const { addSessions, count, enter } = await start({}, edition);
    await addSessions(300);
    await addSessions(400, { expiresAt: 1 });
    for (let i = 0; i < 3; i++) await enter('in');
    expect(await count()).toBe(edition ? 305 : 705);
  }
});

test.each([true, false])('a change of the password cannot undo a reset (revoking: %s)', async (revokeOtherSessions) => {
  const { password, end, enter, other, count } = await start();
  const { verify } = password;
  password.verify = async (given) => (await end.reset(), verify(given));
  const body = { currentPassword: ada.password, newPassword: 'a stolen horse', revokeOtherSessions };
  expect([(await other.send('change-password', body)).status, await count()]).toEqual([400, 0]);
  expect((await enter('in', { ...ada, password: newPassword })).status).toBe(200);
});

test('a full tenant says why it adds no link or session', async () => {
  const { end, enter, exec, other } = await start();
  await exec({ type: 'SetQuota', tenantId: 1, quotaRows: 1 });
  for (const answer of [await other.send('request-password-reset', ada), await end.change(), await enter('in')])
    expect(answer).toMatchObject({ status: 507, body: { code: 'STORAGE_FULL' } });
});

test.each(['enable', 'disable'])('the session that two-factor/%s renews does not survive a reset', async (path) => {
  const { password, end, other, count } = await start({ plugins: [twoFactor({ skipVerificationOnEnable: true })] });
  const { verify } = password;
  password.verify = async (given) => (await end.reset(), verify(given));
  expect([(await other.send(`two-factor/${path}`, ada)).status, await count()]).toEqual([200, 0]);
});

test.each([
  ['sign-out', {}, { session: 0, user: 1 }],
  ['delete-user', {}, { session: 0, user: 0 }],
  [
    'change-password',
    { currentPassword: ada.password, newPassword, revokeOtherSessions: true },
    { session: 1, user: 1 },
  ],
])('%s finishes although it revokes the token of its own request', async (path, body, left) => {
  const { enter, rowsOf, statusOf } = await startAccounts();
  const tab = await enter('up');
  const token = await tab.token();
  expect((await tab.send(path, body, { authorization: `Bearer ${token}` })).status).toBe(200);
  expect({ session: (await rowsOf('session')).length, user: (await rowsOf('user')).length }).toEqual(left);
  expect(await statusOf(token)).toBe(401);
});

test.each([
  ['may call', 'done', ({ auth }) => auth.context().call('me', {})],
  ['cannot sign a token', 'revoked', ({ auth }) => auth.context().signToken({ subject: 'other' })],
  [
    "cannot call after an operator's revocation",
    'revoked',
    async ({ auth, db }, subject) => {
      await db.exec({ type: 'RevokeTokens', subject });
      await auth.context().call('me', {});
    },
  ],
])('a request that has signed out its own token %s', async (_, expected, work) => {
  let outcome: Promise<string> | undefined;
  const afterDelete = ({ id }) => (outcome = work(site, id).then(() => 'done', String));
  const site = await startAccounts({ user: { deleteUser: { enabled: true, afterDelete } } });
  const tab = await site.enter('up');
  const { status } = await tab.send('delete-user', {}, { authorization: `Bearer ${await tab.token()}` });
  expect(await outcome).toContain(expected);
  expect(status === 200).toBe(expected === 'done');
});
