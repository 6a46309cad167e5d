import { createPublicKey } from 'node:crypto';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { GrantReader } from '../src/claim-mapping.ts';
import { createToken, generateSigningKey } from '../src/index.ts';
import { parseKeySet } from '../src/keys.ts';
import { ProviderKeys, TokenVerifier } from '../src/verifier.ts';
import { MockProvider } from './mock-provider.ts';

const own = generateSigningKey();
let mock;
let keys;
beforeAll(async () => {
  mock = await MockProvider.start();
  keys = new ProviderKeys({ url: mock.url, keepMs: 3_600_000 });
  await keys.reload();
});
afterAll(() => {
  keys.close();
  mock.close();
});

async function verdict(mapping, token) {
  const provider = { issuer: mock.issuer, keys, ...mapping };
  const verifier = new TokenVerifier({
    cluster: 'c',
    audience: 'db',
    keys: () => [createPublicKey(own.publicKey)],
    provider,
  });
  const { value, error } = await verifier.verify(await token);
  return error
    ? `${error.code}: ${error.message}`
    : [value.caller.role, value.caller.tenantId, ...(value.caller.tables ?? [])].join(' ');
}

const roles = [
  { value: 'viewer', role: 'read' },
  { value: 'editor', role: 'write' },
];
const tenants = [
  { value: 'tenant-*', tenantId: '*' },
  { value: 'acme', tenantId: 7 },
  { value: 'support', tenantId: 'all' },
];
const byId = (roleClaim, tenantClaim) => ({ roleClaim, roles, tenantClaim });
const listed = (roleClaim, tenantClaim) => ({ roleClaim, roles, tenantClaim, tenants });
const [plain, groups] = [byId('role', 'tenant'), listed('groups', 'groups')];
const grant = { role: 'write', tenantId: 7 };

it.each([
  ['a grant as an object', {}, { kimberlite: grant, aud: ['other', 'db'] }],
  ['a grant as JSON text', {}, { kimberlite: JSON.stringify(grant) }],
  ['a Cognito ID token', { grantClaim: 'custom:kimberlite' }, { 'custom:kimberlite': JSON.stringify(grant) }],
  [
    'a Cognito access token',
    { ...listed('cognito:groups', 'cognito:groups'), audienceClaim: 'client_id' },
    { aud: undefined, client_id: 'db', 'cognito:groups': ['viewer', 'tenant-7', 'editor', 'other'] },
  ],
  [
    'Auth0 roles',
    listed('https://example.com/roles', 'org_id'),
    { 'https://example.com/roles': ['editor'], org_id: 'acme' },
  ],
  [
    'an Auth0 object',
    byId('scope', 'https://example.com/app.tenant'),
    { scope: 'openid editor', 'https://example.com/app': { tenant: 7 } },
  ],
  ['Entra', listed('roles', 'tid'), { roles: ['editor'], tid: 'acme' }],
  [
    'Keycloak',
    listed('resource_access.my.app.roles', 'groups'),
    { resource_access: { 'my.app': { roles: ['editor', 'admin'] } }, groups: ['acme', 'tenant-7'] },
  ],
  ['Firebase', plain, { role: 'editor', tenant: 7 }],
  [
    'Clerk',
    { ...listed('o.rol', 'o.id'), audienceClaim: 'azp' },
    { aud: undefined, azp: 'db', o: { id: 'acme', rol: 'editor' } },
  ],
  [
    'Supabase',
    byId('app_metadata.role', 'app_metadata.tenant'),
    { role: 'authenticated', app_metadata: { role: 'editor', tenant: '7' } },
  ],
])('accepts %s', async (_name, mapping, claims) => {
  expect(await verdict(mapping, mock.token(claims))).toBe('write 7');
});

it.each([
  [plain, { role: 'editor' }, 'tenant: it is missing'],
  ...['all', '*', '', null, [], true, 0, -7, 7.5, '07', '7 ', '7e0', '9007199254740993', { id: 7 }].map((tenant) => [
    plain,
    { role: 'editor', tenant },
    'must be a tenant id from 1',
  ]),
  [plain, { role: 'admin', tenant: 7 }, 'it is "admin", but authRoles expects one of ["viewer","editor"]'],
  [plain, { role: 'not editor', tenant: 7 }, 'authRoles expects'],
  [plain, { kimberlite: grant }, 'role: it is missing'],
  [plain, { role: 'editor', tenant: 7, sub: undefined }, 'no sub claim'],
  [
    plain,
    { role: 'viewer', tenant: 7, kimberlite: { ...grant, role: 'call' } },
    'has the role call, but role gives read',
  ],
  [plain, { role: 'editor', tenant: 8, kimberlite: grant }, 'names tenant 7, but tenant names 8'],
  [plain, { role: 'editor', tenant: 7, kimberlite: { ...grant, table: ['a'] } }, 'Unrecognized key'],
  [groups, { groups: ['editor', '7', 'all', 'tenant-all', 'tenant-*', 'tenant-', 'x-tenant-7'] }, 'authTenants lists'],
  [groups, { groups: ['editor', 'tenant-1', 'tenant-2'] }, 'names the tenants [1,2]'],
  [groups, { groups: ['editor', 'tenant-1', 'support'] }, 'names the tenants [1,"all"]'],
  [byId('role', 'constructor.length'), { role: 'editor' }, 'it is missing'],
  [{}, { kimberlite: '{"role":"write"}' }, 'kimberlite.tenantId: must be a tenant id from 1, or "all"; it is missing'],
  [{}, { kimberlite: '{role' }, 'or its JSON text; it is "{role"'],
  [{ grantClaim: 'app' }, { kimberlite: grant }, 'invalid claim app'],
  [{}, { kimberlite: grant, aud: 'web' }, 'aud claim is "web", but must be "db"'],
  [{}, { kimberlite: grant, aud: undefined, client_id: 'db' }, 'aud claim is missing'],
  [{ audienceClaim: 'azp' }, { kimberlite: grant }, 'azp claim is missing'],
  [
    {},
    { kimberlite: grant, iss: 'https://id.example.com' },
    'issuer is "https://id.example.com", but authIssuer is "https://id.example.com/"',
  ],
  [{}, { kimberlite: grant, iss: undefined }, 'not signed by a key'],
])('refuses case %#', async (mapping, claims, message) => {
  const found = await verdict(mapping, mock.token(claims));
  expect(found).toMatch(/^unauthenticated/);
  expect(found).toContain(message);
});

it('gives all tenants only by a rule, and no more than a grant in the same token', async () => {
  const support = (kimberlite) => verdict(groups, mock.token({ groups: ['editor', 'support'], kimberlite }));
  expect(await support()).toBe('write all');
  expect(await support({ role: 'read', tenantId: 3, tables: ['a'] })).toBe('read 3 a');
  const kimberlite = { role: 'admin', tenantId: 'all' };
  expect(await verdict(groups, mock.token({ groups: ['viewer', 'acme'], kimberlite }))).toBe('read 7');
});

it("does not map the operators' tokens", async () => {
  const token = createToken({ key: own.privateKey, role: 'admin', tenantId: 'all', audience: 'db' });
  expect(await verdict({ ...groups, audienceClaim: 'azp' }, token)).toBe('admin all');
});

it('maps a value to the call role, which limits a stated write role', async () => {
  const mapping = { ...plain, roles: [{ value: 'customer', role: 'call' }] };
  for (const kimberlite of [undefined, grant])
    expect(await verdict(mapping, mock.token({ role: 'customer', tenant: 7, kimberlite }))).toBe('call 7');
});

it('shows values short and without control characters', async () => {
  const text = `\u001b[2J\u009b\u202e\n${'x'.repeat(2000)}`;
  for (const claims of [{ iss: text }, { aud: text }, { kimberlite: text }, { kimberlite: { ...grant, [text]: 1 } }]) {
    const message = await verdict({}, mock.token({ kimberlite: grant, ...claims }));
    expect(message).toContain('\\u001b[2J\\u009b\\u202e');
    expect(message).toMatch(/^[ -~…]{1,600}$/);
  }
});

it('grants nothing for arbitrary claims, and finds no key in arbitrary sets', () => {
  const reader = new GrantReader(listed('a.b', 'a'));
  const property = fc.property(fc.jsonValue(), (value) => {
    expect(reader.read({ a: value }).ok).toBe(false);
    expect(new GrantReader({}).read({ kimberlite: JSON.stringify(value) }).ok).toBe(false);
    expect(parseKeySet(JSON.stringify({ keys: [value, { kty: 'EC', crv: 'P-256', x: value }] })).value).toEqual([]);
  });
  fc.assert(property, { seed: 1, numRuns: 200 });
});

it("keeps a provider's claims and session for handlers", async () => {
  const provider = { issuer: mock.issuer, keys, ...plain };
  const verifier = new TokenVerifier({ cluster: 'c', audience: 'db', keys: () => [], provider });
  const claims = { role: 'editor', tenant: 7, sid: 'tab', email: 'ada@example.com' };
  const { signIn } = (await verifier.verify(await mock.token(claims))).value.caller;
  expect([signIn.tenantId, signIn.session, JSON.parse(signIn.claims)]).toMatchObject([7, 'tab', claims]);
});

it.each([
  [['viewer', 'user'], undefined, { role: 'read' }],
  [['viewer', 'agent'], undefined, { role: 'read', alsoCalls: true }],
  [['agent', 'editor'], undefined, { role: 'write' }],
  [['agent'], 'call', { role: 'call' }],
  [['agent'], 'read', { role: 'read' }],
  [['agent'], 'write', { role: 'read', alsoCalls: true }],
])('with a rule for read+call, maps %j and the stated role %s to %j', (role, stated, expected) => {
  const rules = [...roles, { value: 'user', role: 'call' }, { value: 'agent', role: 'read', alsoCalls: true }];
  const claims = { role, tenant: 7, kimberlite: stated && { role: stated, tenantId: 7 } };
  expect(new GrantReader({ ...plain, roles: rules }).read(claims).value).toEqual({
    ...expected,
    tenantId: 7,
    tables: null,
  });
});

it('keeps the topics of a stated grant', () => {
  const claims = { role: 'editor', tenant: 7, kimberlite: { role: 'admin', tenantId: 7, topics: ['news'] } };
  expect(new GrantReader(plain).read(claims).value).toEqual({
    role: 'write',
    tenantId: 7,
    tables: [],
    topics: ['news'],
  });
});
