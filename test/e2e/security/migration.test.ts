import { setTimeout as sleep } from 'node:timers/promises';
import { generateSigningKey } from '@kimberlite/auth';
import { expect, it } from 'vitest';
import { createAuthority } from '@kimberlite/auth/certificates';
import { RawClient } from '../../support/raw-client.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// The procedures of docs/operations/security.md, under load.

it('migration to TLS and tokens, and rotation of the CA and signing key, fail no call', async ({ onTestFinished }) => {
  const cluster = await SecureCluster.format(3);
  onTestFinished(() => cluster.close());
  for (const replica of cluster.replicas) await cluster.restart(replica, null);
  const plainOptions = { endpoints: cluster.endpoints('ws'), tls: undefined, token: undefined };
  const plain = await cluster.connect(plainOptions);
  let notes = await createNotes(plain, 1);

  let isRunning = true;
  let issued = 0;
  const errors = [];
  onTestFinished(() => {
    isRunning = false;
  });
  const writers = Array.from({ length: 8 }, async () => {
    while (isRunning) {
      await notes.insert({ id: issued++ }).catch((error) => errors.push(error));
      await sleep(40);
    }
  });
  const progress = (from = issued) => until('writes go on', () => issued > from + 40);
  const roll = async (settings, scheme) => {
    for (const replica of cluster.replicas) {
      await cluster.restart(replica, settings);
      await cluster.settled(scheme);
      await progress();
    }
  };
  const reloaded = async (change) => {
    const from = cluster.log.length;
    change();
    const has = (replica) =>
      cluster.log.slice(from).some((entry) => entry.replica === replica && entry.line.startsWith('reloaded'));
    await until('every node has reloaded', () => cluster.replicas.every(has));
    await progress();
  };

  await roll({ tlsMode: 'allow', authMode: 'allow' }, 'ws');
  await roll({ tlsMode: 'prefer', authMode: 'allow' }, 'ws');

  const authority = await createAuthority({ name: 'next' });
  const bothCas = cluster.ca + authority.cert;
  const token = () => cluster.token({ role: 'write', tenantId: 1, subject: 'app', ttlMs: 3000 });
  notes = (await cluster.connect({ token, tls: { ca: bothCas } })).tenant(1).table('notes');
  const watched = [];
  const watching = (async () => {
    for await (const { after } of notes.watch({ from: 0 })) {
      if (after.id === -1) return;
      watched.push(after.id);
    }
  })().catch((error) => errors.push(error));
  await progress();
  await roll({}, 'wss');
  await expect(cluster.connect({ ...plainOptions, connectTimeoutMs: 2000 })).rejects.toThrow('wss://');
  await expect(cluster.connect({ token: undefined })).rejects.toMatchObject({ code: 'Unauthenticated' });

  await reloaded(() => cluster.write('ca.pem', bothCas));
  const renewed = await cluster.issue({ authority });
  await reloaded(() => cluster.replicas.map((replica) => cluster.install(replica, renewed)));
  cluster.ca = authority.cert;
  await cluster.settled();
  await reloaded(() => cluster.write('ca.pem', authority.cert));

  const signingKey = generateSigningKey();
  await reloaded(() => cluster.write('auth-keys.pem', cluster.signingKey.publicKey + signingKey.publicKey));
  cluster.signingKey = signingKey;
  await reloaded(() => cluster.write('auth-keys.pem', signingKey.publicKey));

  // New peer connections and tunnels use the reloaded files, in both directions.
  await cluster.restart(1);
  await cluster.settled();
  const tunnel = await RawClient.open(`${cluster.endpoint(0)}/?replica=2`, {}, { ca: cluster.ca });
  tunnel.send([{ type: 'status' }]);
  expect((await tunnel.next('error')).code).toBe('unauthenticated');

  isRunning = false;
  await Promise.all(writers);
  await notes.insert({ id: -1 });
  await watching;
  expect(errors).toEqual([]);
  expect(watched.sort((a, b) => a - b)).toEqual(Array.from({ length: issued }, (_, id) => id));
  expect((await notes.query({ aggregates: { n: 'count' } })).rows).toEqual([{ n: issued + 1 }]);
}, 180_000);
