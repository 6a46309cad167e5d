import { readFileSync } from 'node:fs';
import { validateInVersion } from '@kimberlite/kernel';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/cli/test/harness.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

// Production and staging have their own keys, and the same names for their services and sessions.

let production: SecureCluster;
let staging: SecureCluster;
let lastTenantId = 0;

beforeAll(async () => {
  [production, staging] = [await SecureCluster.start(1), await SecureCluster.start(1)];
}, 120_000);
afterAll(() => Promise.all([production?.close(), staging?.close()]));

async function cli(cluster: SecureCluster, ...args: string[]): Promise<string> {
  cluster.write('job.token', await cluster.token({ subject: 'job' }));
  const access = ['--ca', cluster.path('ca.pem'), '--token-file', cluster.path('job.token')];
  const { code, err } = await run([...args, '--endpoints', cluster.endpoint(), ...access], {});
  expect(code, err).toBe(0);
  return err;
}

/** Copies a new tenant after production has revoked three names, and finds which of staging's tokens still work. */
async function copy(flags: readonly string[], change = (text: string) => text) {
  const tenantId = ++lastTenantId;
  const holders = [{ subject: `billing${tenantId}` }, { subject: 'ada' }, { subject: 'bob', session: '1' }];
  const tokens = await Promise.all(holders.map((holder) => staging.token({ role: 'read', tenantId, ...holder })));
  const db = await production.connect();
  await createNotes(db, tenantId);
  await db.exec({ type: 'RevokeTokens', subject: `billing${tenantId}` });
  await db.exec({ type: 'SignOut', tenantId, subject: 'ada' });
  await db.exec({ type: 'SignOut', tenantId, sessions: ['1'] });
  const name = `${tenantId}.jsonl`;
  await cli(production, 'export', '--tenant', String(tenantId), '--out', production.path(name));
  const text = readFileSync(production.path(name), 'utf8');
  staging.write(name, change(text));
  const said = await cli(staging, 'import', staging.path(name), ...flags);
  const reads = tokens.map(async (token) => (await staging.connect({ token })).query({ tenantId, table: 'notes' }));
  const working = (await Promise.allSettled(reads)).filter(({ status }) => status === 'fulfilled').length;
  return { said, working, text };
}

test("an import spares the target's tokens if the clusters share no key, and says so", async () => {
  const { said, working, text } = await copy([]);
  expect([working, said]).toEqual([3, expect.stringContaining('Left out 3 revocations')]);
  for (const line of text.trim().split('\n')) expect(validateInVersion(JSON.parse(line), 6).ok).toBe(true);
});

test('--revocations all imports them nevertheless', async () => {
  expect((await copy(['--revocations', 'all'])).working).toBe(0);
});

test('a file that names no issuers revokes, and says so', async () => {
  const { said, working } = await copy([], (text) => text.replace(/\["\w+","kimberlite\.issuer:[^\]]*\],/g, ''));
  expect([working, said]).toEqual([0, expect.stringMatching(/Imported \d+ revocations/)]);
});

test('with a shared key, revoked tokens stay revoked, unless --revocations none is given', async () => {
  staging.write('auth-keys.pem', staging.signingKey.publicKey + production.signingKey.publicKey);
  await staging.restart(0);
  await staging.settled();
  expect([(await copy([])).working, (await copy(['--revocations', 'none'])).working]).toEqual([0, 3]);
  const { rows } = await (await staging.connect()).query({ tenantId: 0, table: '$revocations' });
  expect(JSON.stringify(rows)).not.toContain('issuer');
});
