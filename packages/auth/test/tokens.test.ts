import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { decodeJwt, SignJWT, UnsecuredJWT } from 'jose';
import { expect, it } from 'vitest';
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

it.each([
  [{ tables: ['a'] }, [['a'], undefined]],
  [{ topics: ['b'] }, [[], ['b']]],
  [{ tables: ['a'], topics: ['b'] }, [['a'], ['b']]],
  [{ tables: ['a'], topics: [] }, [['a'], []]],
])('a token with %j has the tables and topics %j', async (lists, expected) => {
  const token = await createToken({ ...options, ...lists });
  const { tables, topics } = (await verifier().verify(token)).value.caller;
  expect([tables, topics]).toEqual(expected);
  // A node of 0.6.0 refuses an unknown key only within this claim, and would ignore the list anywhere else.
  expect(decodeJwt(token).kimberlite).toEqual({ role: 'read', tenantId: 7, ...lists });
});

it.each([[[]], [['']], ['news'], [null]])('refuses the topics %j', (topics) =>
  expect(createToken({ ...options, topics })).rejects.toThrow('invalid claim kimberlite.topics'),
);
