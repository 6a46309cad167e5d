import { X509Certificate } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAuthority, issueCertificate } from '@kimberlite/auth/certificates';
import { expect, test } from 'vitest';
import { freeBasePort } from '../../support/ports.ts';
import { HostedCluster } from './hosted-cluster.ts';

async function rotateFully(cluster: HostedCluster, kind: string, ...flags: readonly string[]): Promise<void> {
  for (let runs = 0; runs < 4; runs++) {
    const { copies, isComplete } = await cluster.json('rotate', kind, ...flags);
    if (isComplete) return;
    await cluster.copy(copies);
  }
  throw new Error('the rotation did not end');
}

test('a rotation continues after a failure at any file, and keeps every key', async () => {
  const cluster = await (await HostedCluster.init()).startAll();
  const keyNames = ['node-0-key.pem', 'node-1-key.pem', 'node-2-key.pem', 'ca-key.pem'];
  const keys = keyNames.map(cluster.read);
  const oldCa = cluster.read('ca.pem');
  await cluster.json('rotate', 'ca');
  // The state of a run that ended between creating the new CA and trusting it.
  cluster.write('ca.pem', oldCa);
  const first = await cluster.json('rotate', 'ca');
  expect(cluster.read('ca.pem')).toBe(oldCa + cluster.read('rotating-ca/new.pem'));
  await cluster.copy(first.copies);
  // A directory in the place of a file's backup stops the run just before that file.
  for (const name of ['node-0-key.pem', 'node-0.pem', 'node-1.pem', 'node-2-key.pem', 'ca-key.pem']) {
    mkdirSync(cluster.path(`rotating-ca/${name}`));
    expect((await cluster.run('rotate', 'ca')).code, name).toBe(1);
    rmSync(cluster.path(`rotating-ca/${name}`), { recursive: true });
  }
  await rotateFully(cluster, 'ca');
  const [retired] = readdirSync(cluster.path('retired'));
  expect(keyNames.map((name) => cluster.read(`retired/${retired}/${name}`))).toEqual(keys);
  await cluster.stop(0);
  await cluster.start(0);
  await cluster.settled(3);
});

test('the signing key is replaced when it and admin.token are both lost', async () => {
  const cluster = await (await HostedCluster.init()).startAll();
  for (const name of ['signing-key.pem', 'admin.token']) rmSync(cluster.path(name));
  expect((await cluster.run('rotate', 'signing-key')).err).toContain('they were not checked');
  expect((await cluster.run('rotate', 'signing-key')).err).toContain('Copy auth-keys.pem to every node');
  await cluster.copy([0, 1, 2].map((replica) => ({ replica, file: 'auth-keys.pem', path: 'auth-keys.pem' })));
  await rotateFully(cluster, 'signing-key', '--cut-off');
  await cluster.settled(3);
});

test('a standby is checked, and a node that is only prepared can still join', async () => {
  const cluster = await (await HostedCluster.init()).startAll();
  const add = (replica: number) =>
    cluster.json('member', 'add', '--config', join(cluster.host(replica), `node-${replica}.yaml`), ...cluster.login());
  await cluster.copy((await cluster.json('member', 'init', '--host', '127.0.0.1')).copies, 3);
  const prepared = await cluster.json('member', 'init', '--host', '127.0.0.1');
  await add(3);
  expect((await cluster.run('rotate', 'ca')).err).toContain('Replica 3 is unreachable');
  await cluster.start(3);
  await cluster.settled(4);
  await rotateFully(cluster, 'ca');
  await cluster.copy(prepared.copies, 4);
  await add(4);
  await cluster.start(4);
  await cluster.settled(5);
});

test("a node's own trust and its refused files stop a rotation", async () => {
  const cluster = await (await HostedCluster.init()).startAll();
  appendFileSync(join(cluster.host(1), 'ca.pem'), (await createAuthority({ name: 'only here' })).cert);
  writeFileSync(join(cluster.host(2), 'node-2.pem'), cluster.read('node-0.pem'));
  await cluster.copy([]);
  const { err } = await cluster.run('rotate', 'ca');
  expect(err).toContain('Replica 1 (127.0.0.1) trusts a CA that ca.pem here lacks');
  expect(err).toMatch(/Replica 2 .* is not the key of/);
  expect(existsSync(cluster.path('rotating-ca'))).toBe(false);
});

test('a public certificate for clients stays, and the one for peers keeps its name', async () => {
  const cluster = await HostedCluster.init();
  const authority = await createAuthority({ name: 'public' });
  const own = { cert: cluster.read('ca.pem'), key: cluster.read('ca-key.pem') };
  const names = { cluster: '0'.repeat(32), hosts: ['127.0.0.1'], uris: ['spiffe://example/db'] };
  const keys = 'tlsPeerCert: peer.pem\ntlsPeerKey: peer-key.pem\ntlsPeerName: spiffe://example/db\n';
  for (const replica of [0, 1, 2]) {
    const [served, peer] = [
      await issueCertificate({ authority, ...names }),
      await issueCertificate({ authority: own, ...names }),
    ];
    cluster.write(`node-${replica}.pem`, served.cert);
    cluster.write(`node-${replica}-key.pem`, served.key);
    appendFileSync(cluster.path(`node-${replica}.yaml`), keys);
    mkdirSync(cluster.host(replica));
    writeFileSync(join(cluster.host(replica), 'peer.pem'), peer.cert);
    writeFileSync(join(cluster.host(replica), 'peer-key.pem'), peer.key);
  }
  cluster.write('ca.pem', own.cert + authority.cert);
  await cluster.startAll();
  await rotateFully(cluster, 'ca');
  const loaded = (name: string) => new X509Certificate(readFileSync(join(cluster.host(1), name)));
  expect(loaded('node-1.pem').issuer).toBe('CN=public');
  expect(loaded('peer.pem').issuer).toContain('Kimberlite CA');
  expect(cluster.read('ca.pem')).not.toContain(own.cert);
  expect(cluster.read('ca.pem')).toContain(authority.cert);
});

test('a member that has moved with its data takes part in a rotation', async () => {
  const cluster = await (await HostedCluster.init()).startAll();
  const flags = ['--replica', '2', '--host', 'localhost', '--base-port', String(await freeBasePort())];
  const { copies } = await cluster.json('member', 'init', ...flags);
  await cluster.stop(2);
  await cluster.copy(copies, 2);
  await cluster.start(2);
  await cluster.settled(3);
  await rotateFully(cluster, 'ca');
  await cluster.settled(3);
});
