import { once } from 'node:events';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { neverAborted } from '../../../packages/backup/src/objects/object-store.ts';
import { namesIn, storeAt } from '../../e2e/backup/store-fixture.ts';
import { archiveOf } from '../../hosts/operator.ts';
import { type Lab, labForTest, workstation } from '../../hosts/lab/lab.ts';
import { firstUp } from '../../hosts/production.ts';
import { until } from '../../support/wait.ts';
import { packDirectory } from './fixtures.ts';
import type { Recorder } from './recorder.ts';

/** Downloads the objects of the cluster's archive, without decrypting them. */
async function copyArchive(lab: Lab, root: string): Promise<void> {
  const [location] = archiveOf(lab);
  const [store, folder] = [await storeAt(location, lab.env), join(root, new URL(location).pathname)];
  mkdirSync(folder, { recursive: true });
  for (const name of await namesIn(store))
    writeFileSync(join(folder, name), await Array.fromAsync(store.read(name, neverAborted)).then(Buffer.concat));
}

/**
 * Records the directory of a cluster with a domain, a backup, a webhook and a secret, and what its hosts and its bucket
 * hold when the hosts have lost power. It needs the workstation of `test/hosts`.
 */
export async function recordClusterUp(recorder: Recorder, directory: string): Promise<void> {
  const lab = await labForTest();
  lab.bin = recorder.build.bin;
  const [acme, bucket] = await Promise.all([lab.startAcme(), lab.startBucket()]);
  const receiver = createServer((_, response) => response.end()).listen(8080, workstation);
  onTestFinished(() => void receiver.close());
  await once(receiver, 'listening');
  writeFileSync(join(lab.directory, 'webhook'), 'http://workstation:8080/hook');
  // cluster.yaml keeps this path. The workstation has its own /etc.
  const caFile = '/etc/private-acme-ca.pem';
  cpSync(acme.caFile, caFile);
  const up = firstUp({ ...acme, caFile }, bucket);
  await lab.kimberlite(...up, '--zones', 'a,b,c', '--webhook-file', 'webhook');
  const set = await lab.cli(['env', 'set', 'GREETING'], { stdin: 'Grüße, "$USER"\nand #more' });
  if (set.code !== 0) throw new Error(set.err);

  const command = '{"type":"CreateTenant","tenantId":1,"name":"archived"}';
  const [{ position }] = JSON.parse(await lab.kimberlite('exec', command, '--cluster', 'cluster', '--json'));
  const verify = (): Promise<string> => lab.kimberlite('verify', '--cluster', 'cluster', '--json');
  await until('the write is archived', async () => JSON.parse(await verify()).position >= position);

  const { hosts } = lab;
  for (const host of hosts)
    cpSync(host.path('/etc/kimberlite'), join(directory, 'hosts', host.name), { recursive: true });
  await Promise.all(hosts.map((host) => host.powerOff()));
  cpSync(join(lab.directory, 'cluster'), join(directory, 'cluster'), { recursive: true });
  await copyArchive(lab, join(directory, 'bucket'));
  recorder.write('cluster-up.txt', packDirectory(directory));
  recorder.write('cluster-up-verify.txt', await verify());
}
