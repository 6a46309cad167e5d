import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import { jwtVerify } from 'jose';
import { expect, test } from 'vitest';
import { createTokenNow } from '../src/sign-now.ts';

test.each([
  ...['P-256', 'P-384', 'P-521'].map((namedCurve) => ['ec', { namedCurve }]),
  ['ed25519', {}],
  ['rsa', { modulusLength: 2048 }],
])('signs with an %s key, %j', async (type, options) => {
  const { privateKey, publicKey } = await promisify(generateKeyPair)(type, options);
  const token = createTokenNow({ key: privateKey.export({ type: 'pkcs8', format: 'pem' }), role: 'read', tenantId: 7 });
  expect((await jwtVerify(token, publicKey)).payload.kimberlite).toEqual({ role: 'read', tenantId: 7 });
});
