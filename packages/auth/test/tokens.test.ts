import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { SignJWT, UnsecuredJWT } from 'jose';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { createToken, generateSigningKey } from '../src/index.ts';
import { parsePublicKeys, TokenVerifier } from '../src/verifier.ts';

const own = generateSigningKey();
const options = { key: own.privateKey, role: 'read', tenantId: 7 };
const verifier = (more = {}) =>
  new TokenVerifier({ cluster: 'c', keys: () => [createPublicKey(own.publicKey)], ...more });
const verdict = async (token, by = verifier()) => {
  const result = await by.verify(await token);
  return result.ok ? 'accepted' : `${result.error.code}: ${result.error.message}`;
};
const now = Date.now() / 1000;
const claims = { kimberlite: { role: 'read', tenantId: 7 }, iat: now, exp: now + 600 };
const sign = (more, { privateKey } = own, kid = 'a') =>
  new SignJWT({ ...claims, ...more }).setProtectedHeader({ alg: 'ES256', kid }).sign(createPrivateKey(privateKey));

afterEach(() => vi.useRealTimers());

it.each([
  ['ec', { namedCurve: 'P-384' }],
  ['ed25519', {}],
  ['rsa', { modulusLength: 2048 }],
])('a token signed with an %s key carries its grant', async (type, details) => {
  const { privateKey, publicKey } = generateKeyPairSync(type, details);
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  const keys = parsePublicKeys(own.publicKey + publicKey.export({ type: 'spki', format: 'pem' })).value;
  const token = await createToken({ ...options, key, tables: ['a'], subject: 'ada' });
  const { value } = await verifier({ keys: () => keys }).verify(token);
  expect(value.caller).toMatchObject({ role: 'read', tenantId: 7, tables: ['a'], subject: 'ada' });
});

it.each([
  [{ tenantId: undefined }, 'tenantId'],
  [{ tenantId: null }, 'tenantId'],
  [{ tenantId: 0 }, 'tenantId'],
  [{ table: ['a'] }, 'unknown option "table"'],
  [{ tables: [] }, 'must name a table'],
  [{ tables: 'a' }, 'tables'],
  [{ role: 'root' }, 'read, write or admin'],
  [{ ttlMs: '1h' }, 'ttlMs'],
  [{ key: 'signing-key.pem' }, 'pass the contents'],
])('createToken refuses %j', async (mistake, message) => {
  await expect(createToken({ ...options, ...mistake })).rejects.toThrow(message);
});

it.each([
  ['no signature', () => new UnsecuredJWT(claims).encode()],
  [
    'the public key as its secret',
    () => new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(Buffer.from(own.publicKey)),
  ],
  ['no expiry', () => sign({ exp: undefined })],
  ['an expiry a moment ago', () => sign({ exp: now - 1 })],
  ['an expiry long ago', () => sign({ exp: now - 1000 })],
  ['a start in the future', () => sign({ nbf: now + 500 })],
  ['an issue time in the future', () => sign({ iat: now + 500 })],
  ['no grant', () => sign({ kimberlite: undefined, role: 'admin' })],
  ['a misspelled restriction', () => sign({ kimberlite: { ...claims.kimberlite, table: ['a'] } })],
  ['no structure', () => 'a.b.c'],
])('refuses a token with %s', async (_name, token) => {
  expect(await verdict(token())).toMatch(/^unauthenticated/);
});

it('refuses to give a node the private key', () => {
  expect(parsePublicKeys(own.privateKey).error).toContain('private key');
});

describe('an identity provider', () => {
  const [first, second] = [generateSigningKey(), generateSigningKey()];
  const jwk = ({ publicKey }, kid) => ({ ...createPublicKey(publicKey).export({ format: 'jwk' }), kid });
  const keys = [jwk(first, 'a')];
  const server = createServer(({ url }, response) =>
    response.writeHead(url === '/keys' ? 200 : 503).end(JSON.stringify({ keys })),
  );
  const at = (path) =>
    verifier({
      audience: 'db',
      provider: { issuer: 'id', jwksUrl: `http://127.0.0.1:${server.address().port}${path}` },
    });
  const right = { iss: 'id', aud: ['other', 'db'] };
  beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
  afterAll(() => server.close().closeAllConnections());

  it('must name its issuer and the audience', async () => {
    const by = at('/keys');
    expect(await verdict(sign(right, first), by)).toBe('accepted');
    for (const wrong of [{ iss: 'other' }, { iss: undefined }, { aud: 'other' }, { aud: undefined }]) {
      expect(await verdict(sign({ ...right, ...wrong }, first), by)).toMatch(/^unauthenticated/);
    }
  });

  it('can rotate its keys', async () => {
    vi.setSystemTime(Date.now());
    const by = at('/keys');
    expect(await verdict(sign(right, second, 'b'), by)).toMatch(/^unauthenticated/);
    keys.push(jwk(second, 'b'));
    expect(await verdict(sign(right, second, 'b'), by)).toMatch(/^auth-unavailable/);
    vi.setSystemTime(Date.now() + 6000);
    expect(await verdict(sign(right, second, 'b'), by)).toBe('accepted');
  });

  it('makes clients retry while it is down, and does not lock out operators', async () => {
    vi.setSystemTime(Date.now());
    const [by, requested] = [at('/down'), vi.fn()];
    server.on('request', requested);
    for (let i = 0; i < 3; i++) expect(await verdict(sign(right, first), by)).toMatch(/^auth-unavailable/);
    expect(requested).toHaveBeenCalledOnce();
    expect(await verdict(createToken({ ...options, audience: 'c' }), at('/down'))).toBe('accepted');
  });
});
