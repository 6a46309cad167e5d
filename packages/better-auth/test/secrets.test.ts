import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeSignature, symmetricDecrypt, symmetricEncrypt } from 'better-auth/crypto';
import { bearer, emailOTP, jwt, twoFactor } from 'better-auth/plugins';
import fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { generateSigningKey } from '../../auth/src/index.ts';
import { TokenSigner } from '../../app-runtime/src/actions/token-signer.ts';
import { accepting } from '../src/signatures.ts';
import { ada, startAccounts } from './accounts.ts';

const [first, second] = ['Zk3vQ8pLw1xTn6RbYc0HsJd7Mf2GaU9e', 'u7Bq2NcX5mKe9WtA4yLr8DhP1sVg6FjZ'];

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** The next requests reach a node with this environment. */
function atNode(env: Record<string, string>): void {
  for (const name of ['SECRET', 'SECRETS', 'ACCEPTED_SECRET']) vi.stubEnv(`BETTER_AUTH_${name}`, env[name]);
}

/** Gives the test database the signing key that it lacks, and returns a function that replaces it. */
function useSigningKey(): () => void {
  const authSigningKey = join(directoryForTest(), 'key.pem');
  const signer = new TokenSigner({ config: { authKeys: 'keys.pem', authMode: 'require', authSigningKey } });
  const derivedSecret = signer.derivedSecret.bind(signer);
  vi.spyOn(TokenSigner.prototype, 'derivedSecret').mockImplementation(derivedSecret);
  const replace = () => writeFileSync(authSigningKey, generateSigningKey().privateKey);
  replace();
  return replace;
}

async function start(edition?: '0.6') {
  const factor = twoFactor({ skipVerificationOnEnable: true, backupCodeOptions: { amount: 30 } });
  const site = await startAccounts({ plugins: [factor, jwt()], session: { cookieCache: { enabled: true } } }, edition);
  const { auth, inRoute } = site;
  const tab = await site.enter('up');
  const { backupCodes, totpURI } = (await tab.send('two-factor/enable', ada)).body;
  await tab.send('token');
  /** Also checks that the authenticator's secret and the plugin's private key can be read. */
  async function signIn(afterPassword = () => {}) {
    const next = await site.enter('in');
    afterPassword();
    expect((await next.send('two-factor/verify-backup-code', { code: backupCodes.pop() })).status).toBe(200);
    expect((await next.send('two-factor/get-totp-uri', ada)).body).toEqual({ totpURI });
    expect((await next.send('token')).status).toBe(200);
    return next;
  }
  const seal = (text) => inRoute((context) => auth.run(context, () => auth.seal(text)));
  const unseal = (sealed, tenantId = 1) => inRoute((context) => auth.unseal(context, sealed), tenantId);
  return { ...site, tab, signIn, seal, unseal };
}

test.each([undefined, '0.6'] as const)(
  'in edition %s, nodes that are one step apart serve the same users',
  async (edition) => {
    useSigningKey();
    const { auth, inRoute, links, signIn, seal, unseal, browser } = await start(edition);
    const SECRETS = `2:${second},1:${first}`;
    const steps = [
      {},
      { ACCEPTED_SECRET: first },
      { SECRET: first, ACCEPTED_SECRET: 'default' },
      { SECRET: first, ACCEPTED_SECRET: second },
      { SECRETS, ACCEPTED_SECRET: first },
      { SECRETS },
    ];
    const pairs = steps.slice(1).flatMap((step, i) => [
      [steps[i], step],
      [step, steps[i]],
    ]);
    for (const [one, other] of pairs) {
      atNode(one);
      const tab = await signIn(() => atNode(other));
      const email = `user${links.length}@example.com`;
      const newcomer = browser();
      await newcomer.send('sign-up/email', { ...ada, email });
      await newcomer.send('send-verification-email', { email });
      const sealed = await seal(links.at(-1));
      atNode(one);
      expect((await browser().send(`verify-email?token=${await unseal(sealed)}`)).status).toBe(200);
      const headers = { cookie: tab.cookie() };
      expect((await inRoute((context) => auth.run(context, (api) => api.getSession({ headers })))).user.name).toBe(
        'Ada',
      );
      expect(await tab.token()).toBeTypeOf('string');
    }
  },
  60_000,
);

test('a secret that is no longer accepted ends its cookies, but no second factor', async () => {
  const replaceKey = useSigningKey();
  const site = await start('0.6');
  let { tab } = site;
  for (const change of [
    replaceKey,
    () => atNode({ SECRET: first }),
    () => atNode({ SECRETS: `2:${second},1:${first}` }),
  ]) {
    change();
    expect(await tab.token()).toBeNull();
    tab = await site.signIn();
  }
});

test('only without the edition does the stored secret sign cookies', async () => {
  useSigningKey();
  for (const edition of [undefined, '0.6'] as const) {
    const { enter, rowsOf } = await startAccounts({}, edition);
    const { cookie, body } = await enter('up');
    const [{ secret }] = await rowsOf('authSecret');
    expect(decodeURIComponent(cookie()).includes(await makeSignature(body.token, secret))).toBe(edition === undefined);
  }
});

test('the stored secret opens no one-time code, and plugins that store a credential are named', async () => {
  useSigningKey();
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  let otp;
  const plugins = [
    bearer(),
    emailOTP({ storeOTP: 'encrypted', sendVerificationOTP: async (mail) => void ({ otp } = mail) }),
  ];
  const { browser, rowsOf } = await startAccounts({ plugins }, '0.6');
  await browser().send('email-otp/send-verification-otp', { email: ada.email, type: 'sign-in' });
  const [[{ secret }], [{ value }]] = [await rowsOf('authSecret'), await rowsOf('verification')];
  await expect(symmetricDecrypt({ key: secret, data: value.split(':')[0] })).rejects.toThrow('tag');
  expect((await browser().send('sign-in/email-otp', { email: ada.email, otp })).status).toBe(200);
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/bearer.*requireSignature/)]]);
});

test('the former secret counts until its time has passed', async () => {
  atNode({ SECRETS: `1:${first}` });
  const { auth, inRoute, signIn } = await start();
  const headers = { cookie: (await signIn()).cookie() };
  const session = () => inRoute((context) => auth.run(context, (api) => api.getSession({ headers })));
  atNode({ SECRETS: `2:${second},1:${first}`, ACCEPTED_SECRET: first });
  vi.stubEnv('BETTER_AUTH_ACCEPTED_UNTIL', new Date(Date.now() + 3_600_000).toISOString());
  expect((await session()).user.name).toBe('Ada');
  vi.stubEnv('BETTER_AUTH_ACCEPTED_UNTIL', new Date(Date.now() - 1).toISOString());
  expect(await session()).toBeNull();
  await signIn();
});

test('a sealed text opens unchanged, and only with its tenant and secret', async () => {
  atNode({ SECRET: first });
  const { auth, db, seal, unseal } = await start();
  await db.createTenant({ tenantId: 2, name: 'two' });
  await db.tenant(2).migrate(auth.tables);
  for (const text of ['', '\ufeffé\n\ud800', 'a'.repeat(100_000)]) expect(await unseal(await seal(text))).toBe(text);
  const sealed = await seal('link');
  expect(await unseal('link')).toContain('the result of auth.seal');
  expect(await unseal(sealed, 2)).toContain('no secret of this node');
  atNode({ SECRET: second });
  expect(await unseal(sealed)).toContain('add the former secret');
  atNode({ ACCEPTED_SECRET: 'Default' });
  expect(await unseal(sealed)).toContain('has 7 characters');
});

test('what the accepted secret has not signed passes unchanged', async () => {
  const { api } = accepting({ api: { echo: (input) => input } }, { accepted: first, current: second });
  const unit = fc.constantFrom('a', '=', '; a', '.', '%', '%3D', '"', 'é', await makeSignature('a', 'another'));
  const property = fc.property(fc.string({ unit }), (token) => {
    const headers = { cookie: `a=${token}`, authorization: `Bearer a${token}` };
    const passed = api.echo({ headers, query: { token } });
    expect([Object.fromEntries(passed.headers), passed.query]).toEqual([headers, { token }]);
  });
  fc.assert(property, { seed: 1, numRuns: 1000 });
});

test("a user's own text is not converted between the stored secret and the current one", async () => {
  useSigningKey();
  const plugins = [emailOTP({ storeOTP: 'encrypted', sendVerificationOTP: async () => {} })];
  const { enter, rowsOf } = await startAccounts({ plugins }, '0.6');
  const tab = await enter('up');
  await tab.send('email-otp/send-verification-otp', { email: 'bob@example.com', type: 'sign-in' });
  const [[{ secret }], [{ value }]] = [await rowsOf('authSecret'), await rowsOf('verification')];
  for (const name of [value, await symmetricEncrypt({ key: secret, data: 'a cookie' })]) {
    await tab.send('update-user', { name });
    const names = [(await rowsOf('user'))[0].name, (await tab.send('get-session')).body.user.name];
    expect.soft(names).toEqual([name, name]);
  }
});

test.each([true, false])("with encryptOAuthTokens %s, a provider's token outlasts a new secret", async (encrypts) => {
  const account = { encryptOAuthTokens: encrypts, fields: { accessToken: 'access' } };
  const socialProviders = { github: { clientId: 'id', clientSecret: 'secret' } };
  const { enter, rowsOf, table } = await startAccounts({ account, socialProviders });
  await enter('up');
  const [[{ secret }], [row]] = [await rowsOf('authSecret'), await rowsOf('account')];
  const access = await symmetricEncrypt({ key: secret, data: 'token' });
  await table('account').insert({ ...row, id: 'linked', accountId: 'linked', providerId: 'github', access });
  atNode({ SECRET: first });
  const { body } = await (await enter('in')).send('get-access-token', { accountId: 'linked' });
  expect(body).toMatchObject({ accessToken: encrypts ? 'token' : access });
});
