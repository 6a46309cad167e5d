import { readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { formatAddress } from '@kimberlite/node';
import { expect, onTestFinished, test } from 'vitest';
import { bin, startCli } from '../../support/cli.ts';
import { repository } from '../../support/files.ts';
import { TestProcess } from '../../support/process.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

const runbook = readFileSync(join(repository, 'deploy/runbook.md'), 'utf8');
const commandsUnder = (heading: string): string[] => {
  const section = runbook.split(/^## /m).find((text) => text.startsWith(heading)) ?? '';
  return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, code = '']) => code);
};

test("clients outlive the runbook's CA rotation, and renewals work after it", { timeout: 180_000 }, async () => {
  const cluster = await SecureCluster.format(1);
  onTestFinished(() => cluster.close());
  const { path, write } = cluster;
  const { clusterId, dataDir, tlsCert, tlsKey, tlsCa, authKeys, ...config } = cluster.config(0);
  const [client, admin, peer] = [config.client, config.admin, config.peer].map(formatAddress);
  const files = { dataDir, tlsCert, tlsKey, tlsCa, authKeys };
  write('node-0.yaml', JSON.stringify({ clusterId, replica: 0, replicas: [peer], client, admin, ...files }));
  write('ca-key.pem', cluster.authority.key);
  write('admin.token', await cluster.token());
  const endpoints = cluster.endpoints();
  const login = ['--endpoints', ...endpoints, '--ca', path('ca.pem'), '--token-file', path('admin.token')];
  const spawn = (...argv: string[]) => startCli([...argv]);
  const shell = async (script = 'false') => {
    const ran = new TestProcess('sh', ['-ec', script.replaceAll('kimberlite ', `"${process.execPath}" "${bin}" `)], {
      cwd: path('.'),
    });
    expect((await ran.ended).code, ran.err).toBe(0);
  };
  const open = async (ca) => {
    const token = readFileSync(path('admin.token'), 'utf8');
    const db = await connect({ endpoints, token, tls: { ca }, connectTimeoutMs: 60_000 });
    onTestFinished(() => db.close());
    return db;
  };
  const node = spawn('start', '--config', path('node-0.yaml'));
  const [rereading, fixed] = [await open(() => readFile(path('ca.pem'))), await open(readFileSync(path('ca.pem')))];
  const notes = await createNotes(rereading, 1);
  await notes.insert({ id: 1, text: 'before the rotation' });
  const archiver = spawn('backup', '--follow', path('archive'), '--json', ...login);
  const watcher = spawn('watch', 'notes', '--tenant', '1', '--from', '0', '--json', ...login);
  await Promise.all([archiver.prints('"base"'), watcher.prints('before the rotation')]);

  const steps = commandsUnder('Replace the CA');
  expect(steps).toHaveLength(3);
  for (const step of steps) await shell(step);
  node.child.kill('SIGHUP');
  await until('the node has reloaded', () => node.err.includes('reload finished'));
  expect(node.child.exitCode).toBeNull();
  await node.kill();
  spawn('start', '--config', path('node-0.yaml'));

  await notes.insert({ id: 2, text: 'after the rotation' });
  await watcher.prints('after the rotation');
  const hasRow = (name: string) =>
    readFile(join(path('archive'), name)).then(
      (bytes) => bytes.includes('after the rotation'),
      () => false,
    );
  await until('the archive has the row', async () =>
    (await Promise.all(readdirSync(path('archive')).map(hasRow))).includes(true),
  );
  const refused = () => fixed.tenant(1).table('notes').get({ id: 1 }, { timeoutMs: 500 }).catch(String);
  await until('the error names the CA', async () => (await refused()).includes("does not trust the node's CA"));
  await shell(commandsUnder('Certificate expiry')[0]);
});
