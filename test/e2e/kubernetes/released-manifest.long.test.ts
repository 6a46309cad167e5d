import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { releases } from '../../compat/release/releases.ts';
import { bin } from '../../support/cli.ts';
import { outputOf, plainManifest } from './chart.ts';
import { rowCommands, TestNamespace } from './test-namespace.ts';

const timeout = 1_200_000;
const name = 'kimberlite';

async function applyReleased(k: TestNamespace, { id, commit }: (typeof releases)[number]): Promise<void> {
  const manifest = await outputOf('git', ['show', `${commit}:deploy/kubernetes/kimberlite.yaml`]);
  await k.kubectl(['apply', '-f', '-'], manifest.replaceAll('image: kimberlite', `image: kimberlite:${id}`));
  await k.rolledOut(name);
}

const applyPlain = (k: TestNamespace): Promise<string> =>
  k.kubectl(['apply', '-f', '-'], readFileSync(plainManifest, 'utf8'));

const installOver = (k: TestNamespace, ...flags: string[]): Promise<string> =>
  k.install(name, '--take-ownership', '--force-conflicts', ...flags);

/** Creates a cluster as the manual of release 0.2.0 says. */
async function createReleased(k: TestNamespace): Promise<void> {
  await k.init(name);
  const directory = join(k.directory, name);
  const files = readdirSync(directory).filter((file) => /^(node-|ca\.pem|auth-keys)/.test(file));
  await k.kubectl([
    'create',
    'secret',
    'generic',
    name,
    ...files.map((file) => `--from-file=${join(directory, file)}`),
  ]);
  await k.kubectl(['create', 'secret', 'generic', 'kimberlite-prepare', '--from-literal=FORMAT=once']);
  await applyReleased(k, releases[1]);
  await k.kubectl(['delete', 'secret', 'kimberlite-prepare']);
  await k.write(name, 1);
}

it('moves from the manifest of 0.2.0 to the new one, and on to the chart', { timeout }, async (test) => {
  const k = await TestNamespace.start(test, [name]);
  await createReleased(k);
  await k.rolls(name, () => applyPlain(k));
  await k.write(name, 2);
  await k.applySecrets(name);
  await k.rolls(name, () => installOver(k));
  expect(await k.ids(name)).toEqual([1, 2]);
});

it('moves from the manifest of 0.2.0 to the chart without formatting a volume that is lost', {
  timeout,
}, async (test) => {
  const k = await TestNamespace.start(test, [name]);
  await createReleased(k);
  await k.loseVolumes('kimberlite-2');
  await installOver(k);
  await k.logged('kimberlite-2', 'prepare', 'the cluster already exists');
  await k.applySecrets(name, '--recover=2');
  await k.rolledOut(name);
  expect(await k.ids(name)).toEqual([1]);
  expect(k.hosts.pod('kimberlite-0')?.filesOf(name)).not.toContain('node-1-key.pem');
});

it('moves from the manifest of 0.1.0 to the chart', { timeout }, async (test) => {
  const k = await TestNamespace.start(test, [name]);
  const clusterId = 'c0ffee'.padEnd(32, '0');
  const literals = [`--from-literal=clusterId=${clusterId}`, '--from-literal=peerSecret=only-for-this-test-cluster'];
  await k.kubectl(['create', 'secret', 'generic', name, ...literals]);
  await applyReleased(k, releases[0]);
  const exec = [bin, 'exec', JSON.stringify(rowCommands(1)), '--endpoints=ws://kimberlite-0.kimberlite:7001'];
  await outputOf(process.execPath, exec, { env: k.hosts.env });

  await k.init(name, `--cluster-id=${clusterId}`);
  await k.applySecrets(name);
  await k.kubectl(['delete', 'statefulset', name, '--cascade=foreground']);
  // The pod with a lost volume starts first, when no peer runs and nothing is recorded.
  await k.kubectl(['delete', 'pvc', 'data-kimberlite-1']);
  k.hosts.unschedulable.add('kimberlite-0').add('kimberlite-2');
  await installOver(k);
  await k.logged('kimberlite-1', 'prepare', 'the cluster already exists');
  k.hosts.unschedulable.clear();
  await k.applySecrets(name, '--recover=1');
  await k.rolledOut(name);
  expect(await k.ids(name)).toEqual([1]);
});
