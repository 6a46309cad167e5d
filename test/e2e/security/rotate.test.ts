import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { createAuthority } from '@kimberlite/auth/certificates';
import { expect, test } from 'vitest';
import { createNotes } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';
import { type Copy, HostedCluster } from './hosted-cluster.ts';

const toAll = (file: string): Copy[] => [0, 1, 2].map((replica) => ({ replica, file, path: file }));

test('three runs replace the CA, with its key lost and a configuration missing', async () => {
  const cluster = await HostedCluster.init('--extra-hosts', 'balancer.example');
  const [oldCa, oldKey] = [cluster.read('ca.pem'), cluster.read('node-0-key.pem')];
  const unrelated = `# The auditors' CA\n${(await createAuthority({ name: 'unrelated' })).cert}`;
  cluster.write('ca.pem', oldCa + unrelated);
  await cluster.startAll();
  for (const name of ['ca-key.pem', 'node-2.yaml', 'node-2.pem', 'node-2-key.pem']) rmSync(cluster.path(name));
  const notes = await createNotes(await cluster.connect(), 1);

  const first = await cluster.json('rotate', 'ca');
  expect(first).toMatchObject({ step: 1, files: ['ca.pem'], isLoaded: false });
  await cluster.copy(first.copies.filter(({ replica }: Copy) => replica !== 1));
  const early = await cluster.run('rotate', 'ca');
  expect(early.code).toBe(1);
  expect(early.err.match(/Replica .*/g)).toEqual([
    `Replica 1 (127.0.0.1) has not loaded ca.pem. Copy it to 127.0.0.1:${join(cluster.host(1), 'ca.pem')}.`,
  ]);
  expect(cluster.read('node-0-key.pem')).toBe(oldKey);
  await cluster.copy(first.copies);

  const second = await cluster.json('rotate', 'ca');
  expect(second.copies).toHaveLength(6);
  const reissued = new X509Certificate(cluster.read('node-2.pem'));
  expect([reissued.checkHost('balancer.example'), reissued.checkIP('::1')]).toEqual(['balancer.example', '::1']);
  await cluster.copy(second.copies);

  const third = cluster.json('rotate', 'ca', '--wait');
  await until('the old CA is removed', () => !cluster.read('ca.pem').includes(oldCa));
  expect(existsSync(cluster.path('rotating-ca'))).toBe(true);
  await cluster.copy(toAll('ca.pem'));
  const { isComplete, retired } = await third;
  expect(isComplete).toBe(true);
  expect(cluster.read('ca.pem')).toContain(unrelated);
  expect(readFileSync(join(retired, 'node-0-key.pem'), 'utf8')).toBe(oldKey);
  expect(statSync(cluster.path('ca-key.pem')).mode & 0o077).toBe(0);

  await cluster.stop(2);
  const down = await cluster.run('rotate', 'ca');
  expect(down.err).toMatch(/Step 1 of 3 cannot start yet:\s+Replica 2 .*is unreachable/);
  expect(existsSync(cluster.path('rotating-ca'))).toBe(false);
  await cluster.start(2);
  await cluster.settled(3);
  await notes.insert({ id: 1, text: 'after the rotation' });
  await cluster.json('cert', 'create', '--config', 'node-0.yaml', '--out', 'renewed');
});

/** Replaces keys of a node's configuration before it starts. */
function configure(cluster: HostedCluster, replica: number, values: Readonly<Record<string, string>>): void {
  const name = `node-${replica}.yaml`;
  const kept = cluster
    .read(name)
    .split('\n')
    .filter((line) => !Object.keys(values).some((key) => line.startsWith(`${key}:`)));
  cluster.write(name, [...kept, ...Object.entries(values).map(([key, value]) => `${key}: ${value}`)].join('\n'));
}

test('both rotations work through one client port, and need an admin token', async () => {
  const cluster = await HostedCluster.init();
  const closed = `127.0.0.1:${cluster.basePort + 5}`;
  for (const replica of [0, 1, 2]) configure(cluster, replica, { advertisedAdmin: `https://${closed}` });
  for (const replica of [0, 2]) configure(cluster, replica, { advertisedClient: `wss://${closed}` });
  await cluster.startAll();
  const forwarded = `--endpoints=wss://127.0.0.1:${cluster.basePort + 1}`;
  for (const kind of ['ca', 'signing-key']) {
    for (let step = 1; step <= 3; step++) await cluster.copy((await cluster.json('rotate', kind, forwarded)).copies);
    expect(await cluster.json('rotate', kind, forwarded)).toMatchObject({ isComplete: true });
  }

  const key = cluster.read('signing-key.pem');
  cluster.write('read.token', await createToken({ key, role: 'read', tenantId: 'all', ttlMs: 3_600_000 }));
  const refused = await cluster.run('rotate', 'ca', forwarded, '--token-file=read.token');
  expect(refused.err.match(/refused the request.*Use an admin token/g)).toHaveLength(3);
});

test('a node that denies actions on its client port is asked on its admin port', async () => {
  const cluster = await HostedCluster.init();
  configure(cluster, 1, { clientPortActions: 'deny' });
  await cluster.startAll();
  expect((await cluster.run('rotate', 'ca', '--dry-run')).out).toContain('All 3 members answer');
});

test('the old signing key is removed only by force while a client uses it', async () => {
  const cluster = await HostedCluster.init();
  const [key, unrelated] = [cluster.read('signing-key.pem'), generateSigningKey().publicKey];
  cluster.write('auth-keys.pem', unrelated + cluster.read('auth-keys.pem'));
  await cluster.startAll();
  const tokenFor = (subject: string, signer = key, ttlMs = 3_600_000): Promise<string> =>
    createToken({ key: signer, role: 'admin', tenantId: 'all', subject, ttlMs });
  cluster.write('admin.token', await tokenFor('admin', key, 1));
  const billing = await cluster.connect({ token: await tokenFor('billing') });
  for (const subject of ['nightly', 'moved']) await (await cluster.connect({ token: await tokenFor(subject) })).close();

  await cluster.copy((await cluster.json('rotate', 'signing-key')).copies);
  expect(await cluster.json('rotate', 'signing-key')).toMatchObject({ files: ['admin.token', 'signing-key.pem'] });
  await cluster.connect({ token: await tokenFor('moved', cluster.read('signing-key.pem')) });
  const trusted = cluster.read('auth-keys.pem');
  const { error } = JSON.parse((await cluster.run('rotate', 'signing-key', '--json')).out);
  expect(error).toMatchObject({
    code: 'OldKeyInUse',
    problems: [expect.stringContaining('"billing" is in use now'), expect.stringContaining('"nightly" was last used')],
  });
  expect(cluster.read('auth-keys.pem')).toBe(trusted);

  await cluster.copy((await cluster.json('rotate', 'signing-key', '--cut-off')).copies);
  const { retired } = await cluster.json('rotate', 'signing-key');
  await expect(billing.createTenant({ tenantId: 1, name: 'one' })).rejects.toMatchObject({ code: 'Unauthenticated' });
  await (await cluster.connect()).createTenant({ tenantId: 2, name: 'two' });
  expect(cluster.read('auth-keys.pem')).toContain(unrelated);
  expect(readdirSync(retired)).toEqual(['admin.token', 'old.pem', 'signing-key.pem']);
  expect(readFileSync(join(retired, 'signing-key.pem'), 'utf8')).toBe(key);
});
