import https from 'node:https';
import { buffer } from 'node:stream/consumers';
import { generateSigningKey } from '@kimberlite/auth';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

const second = generateSigningKey();
let cluster;
let admin;
let notes;
let id = 0;
beforeAll(async () => {
  cluster = await SecureCluster.start(1);
  cluster.write('auth-keys.pem', cluster.signingKey.publicKey + second.publicKey);
  await cluster.nodes[0].reload();
  admin = await cluster.connect();
  notes = await createNotes(admin, 1);
  await notes.insert({ id, text: 'written before' });
}, 60_000);
afterEach(() => vi.useRealTimers());
afterAll(() => cluster.close());

async function removeSecondKey() {
  cluster.write('auth-keys.pem', cluster.signingKey.publicKey);
  await cluster.nodes[0].reload();
}

test('status warns of the expiry of the token with which an archiver reports', async () => {
  const report = async (ttlMs: number, archive = '0123456789abcdef') => {
    const headers = { 'x-kimberlite-action': cluster.id, authorization: `Bearer ${await cluster.token({ ttlMs })}` };
    const url = `https://127.0.0.1:${cluster.basePort + 20}/backup/report?op=1&location=archive&id=${archive}`;
    const response = await new Promise((resolve, reject) =>
      https.request(url, { method: 'POST', headers, ca: cluster.ca, agent: false }, resolve).on('error', reject).end(),
    );
    await buffer(response);
    return [response.statusCode, ...(await cluster.status()).replicas[0].warnings.map(({ code }) => code)];
  };
  expect(await report(86_400_000, 'no-id')).toEqual([400]);
  expect(await report(86_400_000)).toEqual([200, 'archiver-token-expiring']);
  expect(await report(30 * 86_400_000)).toEqual([200]);
});

test.each([
  ['is revoked', { subject: 'leaver' }, () => admin.exec({ type: 'RevokeTokens', subject: 'leaver' })],
  ['has lost its key', { key: second.privateKey }, removeSecondKey],
  ['has expired', { ttlMs: 20_000 }, () => vi.setSystemTime(Date.now() + 22_000)],
])('the log stream of a token that %s ends before later data', { timeout: 60_000 }, async (name, options, end) => {
  const token = await cluster.token(options);
  const headers = { 'x-kimberlite-action': cluster.id, authorization: `Bearer ${token}` };
  const url = `https://127.0.0.1:${cluster.basePort + 20}/backup/log`;
  const response = await new Promise((resolve, reject) =>
    https.request(url, { method: 'POST', headers, ca: cluster.ca, agent: false }, resolve).on('error', reject).end(),
  );
  const received = buffer(response);
  await end();
  await notes.insert({ id: ++id, text: `written after it ${name}` });
  const text = (await received).toString('latin1');
  expect(text).toContain('written before');
  expect(text).not.toContain(`written after it ${name}`);
  // A refusal in the stream would stop an archiver whose token file has been renewed.
  expect(text).not.toContain('"ok":false');
  expect((await cluster.http('POST', '/backup/log', token)).status).toBe(401);
});
