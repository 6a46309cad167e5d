import { X509Certificate } from 'node:crypto';
import { appendFileSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { formatAddress, loadConfig, type NodeConfig } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { freeBasePort } from '../../support/ports.ts';
import { createNotes } from '../../support/secure-cluster.ts';
import { HostedCluster } from './hosted-cluster.ts';

function configOf(cluster: HostedCluster, replica: number): NodeConfig {
  const loaded = loadConfig({ file: cluster.path(`node-${replica}.yaml`) });
  if (!loaded.ok) throw new Error(JSON.stringify(loaded.error));
  return loaded.value.config;
}

/** Runs `member init`, copies the files that it names, and runs the commands that it prints. */
async function follow(cluster: HostedCluster, replica: number, ...flags: readonly string[]): Promise<void> {
  const { out, err } = await cluster.run('member', 'init', '--host', '127.0.0.1', ...flags);
  expect(out, err).toContain(`Wrote the files of replica ${replica}`);
  const files = /Copy these files.*\n +(.*)/.exec(out)?.[1]?.split(' ') ?? [];
  await cluster.copy(files.map((file) => ({ replica, file, path: file })));
  const directory = cluster.host(replica);
  for (const [, command = ''] of out.matchAll(/^ +kimberlite (.*)/gm)) {
    if (command.startsWith('start')) await cluster.start(replica);
    else {
      const args = command.split(' ').map((word) => (word.endsWith('.yaml') ? join(directory, word) : word));
      const ran = await cliInProcess(args, { directory });
      expect(ran.code, ran.err).toBe(0);
    }
  }
}

test('its steps grow a cluster to five voters, and replace a lost node at a new address', async () => {
  const cluster = await (await HostedCluster.init()).startAll();
  const notes = await createNotes(await cluster.connect(), 1);
  await follow(cluster, 3);
  rmSync(cluster.path('node-3.yaml'));
  await follow(cluster, 4);
  await cluster.settled(5);
  expect(await cluster.json('member', 'list', ...cluster.login())).toMatchObject({ canLoseNow: 2 });

  await cluster.stop(1);
  rmSync(cluster.host(1), { recursive: true });
  await follow(cluster, 1, '--replica', '1', '--base-port', String(await freeBasePort()));
  await cluster.settled(5);
  await notes.insert({ id: 1, text: 'on five nodes' });
});

test('a new node gets the shared settings, and a moved one keeps its own', async () => {
  const cluster = await HostedCluster.init('--data-dir', '/var/lib/a b', '--allowed-origins', 'https://app.example');
  const peerSecret = 'a "secret": of some # length';
  for (const replica of [0, 1, 2]) {
    const own = `zone: z${replica}\nclientsMax: ${100 + replica}\n`;
    appendFileSync(
      cluster.path(`node-${replica}.yaml`),
      `${own}peerSecret: ${JSON.stringify(peerSecret)}\nfunctions: app/f.ts\n`,
    );
  }
  const { out, err } = await cluster.run('member', 'init', '--host', 'db-3.example', '--zone', 'z3');
  expect(err).toContain('were not copied: clientsMax');
  expect(out).toContain('`functions`: app/f.ts');
  expect(configOf(cluster, 3)).toMatchObject({
    zone: 'z3',
    peerSecret,
    clientsMax: 16_384,
    dataDir: '/var/lib/a b/node-3',
    functions: cluster.path('app/f.ts'),
    advertisedClient: `wss://db-3.example:${cluster.basePort + 3}`,
    allowedOrigins: expect.arrayContaining(['https://app.example', `https://db-3.example:${cluster.basePort + 23}`]),
  });
  expect(statSync(cluster.path('node-3.yaml')).mode & 0o077).toBe(0);

  const before = cluster.read('node-1-key.pem');
  const { retired } = await cluster.json(
    'member',
    'init',
    '--replica',
    '1',
    '--host',
    'db-7.example',
    '--endpoints',
    `wss://127.0.0.1:${cluster.basePort}`,
  );
  const moved = configOf(cluster, 1);
  expect(moved).toMatchObject({ zone: 'z1', clientsMax: 101 });
  const peers = ['127.0.0.1', 'db-7.example', '127.0.0.1'].map((host, i) => `${host}:${cluster.basePort + 10 + i}`);
  expect(moved.replicas.map(formatAddress)).toEqual(peers);
  expect(new X509Certificate(cluster.read('node-1.pem')).checkHost('db-7.example')).toBeDefined();
  expect(readFileSync(join(retired, 'node-1-key.pem'), 'utf8')).toBe(before);
});

test.each([
  [['--replica', '5'], 'would skip the unused number 3'],
  [['--zone', 'a\nb: c'], 'is not a zone name'],
  [['--dir', '..'], 'has no node-N.yaml'],
])('%j is refused, and nothing is written', async (flags, message) => {
  const cluster = await HostedCluster.init();
  const names = readdirSync(cluster.path());
  expect((await cluster.run('member', 'init', '--host', '127.0.0.1', ...flags)).err).toContain(message);
  expect(readdirSync(cluster.path())).toEqual(names);
});
