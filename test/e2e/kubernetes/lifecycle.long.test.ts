import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { repository } from '../../support/files.ts';
import { chart, parseManifest, type Resource } from './chart.ts';
import { TestNamespace } from './test-namespace.ts';

const timeout = 1_200_000;

interface CertificateSpec {
  readonly secretName: string;
  readonly dnsNames: readonly string[];
}

const moduleOf = (answer: string): string => `
import { defineFunctions, query, z } from 'kimberlite/functions';
export default defineFunctions({ version: query(z.object({}), (): string => '${answer} $(POD_NAME)') });
`;

it('formats once, and never again after a lost volume, a rollback, a sync or a reinstall', {
  timeout,
}, async (test) => {
  const k = await TestNamespace.start(test, ['shop']);
  const hasData = (pod: string): boolean => existsSync(join(k.hosts.volumeOf(`data-${pod}`), 'node'));
  const refuses = async (...pods: string[]): Promise<void> => {
    for (const pod of pods) await k.logged(pod, 'prepare', 'Formatting it could lose acknowledged writes');
    expect(pods.filter(hasData)).toEqual([]);
  };
  await k.init('shop');
  await k.applySecrets('shop');

  // Two pods report their empty volumes and are evicted. One of them returns long after the others.
  k.hosts.unschedulable.add('shop-0');
  await k.install('shop', '--set=zones.primary={c}');
  for (const pod of ['shop-1', 'shop-2']) await k.logged(pod, 'prepare', 'Waiting for replica 0.');
  k.hosts.unschedulable.add('shop-1').add('shop-2');
  await k.deletePods('shop-1', 'shop-2');
  // One pod is replaced while it waits for a majority.
  k.hosts.unschedulable.delete('shop-0');
  await k.logged('shop-0', 'prepare', 'is ready for replica 0');
  await k.deletePods('shop-0');
  // If the old pod became part of the majority, its hook would keep it until the third pod is ready.
  await k.until('the pod is replaced', () => k.hosts.pod('shop-0') !== undefined);
  k.hosts.unschedulable.delete('shop-1');
  await k.until('two pods are ready', () => ['shop-0', 'shop-1'].every((pod) => k.hosts.pod(pod)?.isReady));
  await k.write('shop', 1);
  k.hosts.unschedulable.clear();
  await k.rolledOut('shop');
  const { replicas } = JSON.parse(await k.cli('shop', 'status', '--json'));
  expect(replicas.map(({ zone }: { zone: string }) => zone)).toEqual(['a', 'b', 'c']);
  const own = ['auth-keys.pem', 'ca.pem', 'node-1-key.pem', 'node-1.pem', 'node-1.yaml', 'ready'];
  expect(k.hosts.pod('shop-1')?.filesOf('kimberlite')).toEqual(own);

  await k.loseVolumes('shop-2');
  await refuses('shop-2');
  await k.write('shop', 2);
  await k.applySecrets('shop', '--recover=2');
  await k.loseVolumes('shop-2');
  await k.rolledOut('shop');
  await k.applySecrets('shop');

  await k.uninstall('shop');
  await k.install('shop');
  await k.rolledOut('shop');
  expect(await k.ids('shop')).toEqual([1, 2]);

  const all = ['shop-0', 'shop-1', 'shop-2'];
  await k.loseVolumes(...all);
  await refuses(...all);
  await k.upgrade('shop', '--set=config.logLevel=debug');
  await k.helm('rollback', 'shop', '1');
  await k.kubectl(['apply', '-f', '-'], await k.helm('template', 'shop', chart, '--set=image=kimberlite'));
  await k.deletePods(...all);
  await refuses(...all);
  await k.uninstall('shop');
  await k.install('shop');
  await refuses(...all);
});

it('deploys a module that no ConfigMap could hold, without restarting a pod', { timeout }, async (test) => {
  const k = await TestNamespace.start(test, ['shop']);
  await k.init('shop');
  await k.applySecrets('shop');
  await k.kubectl(['create', 'secret', 'generic', 'app', '--from-literal=GREETING=hello']);
  await k.install('shop', '--set=config.deploys=allow,config.publicTenants={1},actions.envSecret=app');
  await k.rolledOut('shop');
  const before = k.podsOf('shop');
  symlinkSync(join(repository, 'test/node_modules'), join(k.directory, 'node_modules'));
  writeFileSync(
    join(k.directory, 'shop/app.ts'),
    `import { defineFunctions, query, z } from 'kimberlite/functions';
     const large = '${'x'.repeat(2_000_000)}';
     export default defineFunctions({ greet: query(z.object({}), () => console.log(process.env.GREETING, large.length)) });`,
  );
  await k.cli('shop', 'deploy', 'app.ts', '--cluster=.', `--endpoints=wss://${k.hostOf('shop', 0)}:7001`);
  await k.cli('shop', 'call', 'greet', '{}', '--tenant=1');
  expect(await k.cli('shop', 'logs', '--cluster=.', '--no-follow')).toContain('greet: hello 2000000');
  expect(k.podsOf('shop')).toEqual(before);
});

it('rolls out functions, renews certificates and grows to five nodes', { timeout }, async (test) => {
  const k = await TestNamespace.start(test, ['shop']);
  const functions = (text: string): string => {
    writeFileSync(join(k.directory, 'app.ts'), text);
    return `--set-file=functions.source=${join(k.directory, 'app.ts')}`;
  };
  const version = (): Promise<string> => k.cli('shop', 'call', 'version', '{}', '--tenant=1');
  await k.init('shop');
  await k.applySecrets('shop');
  await k.install('shop', functions(moduleOf('first')));
  await k.rolledOut('shop');
  await k.write('shop', 1);
  await k.rolls('shop', () => k.upgrade('shop', functions(moduleOf('second'))));
  expect(await version()).toContain('second $(POD_NAME)');

  // A broken module stops at the first pod. The others can still restart.
  await k.upgrade('shop', functions('export default 7;'));
  await k.logged('shop-2', 'kimberlite', 'does not export functions');
  await k.write('shop', 2);
  await k.hosts.pod('shop-0')?.crash('kimberlite');
  await k.until('shop-0 is ready again', () => k.hosts.pod('shop-0')?.isReady === true);
  await k.helm('rollback', 'shop');
  await k.rolledOut('shop');
  expect(await version()).toContain('second');

  const before = k.podsOf('shop');
  const ca = (): string => readFileSync(join(k.directory, 'shop/ca.pem'), 'utf8');
  const oldCa = ca();
  for (let step = 1; step <= 3; step++) {
    await k.cli('shop', 'rotate', 'ca');
    await k.applySecrets('shop');
    const check = (): Promise<boolean> => k.cli('shop', 'rotate', 'ca', '--dry-run').then(Boolean, () => false);
    await k.until(`the nodes have loaded step ${step}`, check);
  }
  expect(await k.cli('shop', 'rotate', 'ca')).toContain('The rotation is complete');
  expect(ca()).not.toContain(oldCa);

  for (const index of [3, 4]) await k.cli('shop', 'member', 'init', `--host=${k.hostOf('shop', index)}`);
  await k.applySecrets('shop');
  await k.upgrade('shop', '--set=nodes=5');
  await k.logged('shop-4', 'prepare', 'For a new member, use --join 4');
  await k.applySecrets('shop', '--join=3,4');
  for (const index of [3, 4]) await k.logged(`shop-${index}`, 'sidecar', `replica ${index} is a voter`);
  await k.rolledOut('shop');
  expect(k.hosts.pod('shop-3')?.filesOf('kimberlite').join()).not.toContain('token');
  expect(k.podsOf('shop')).toEqual(before);

  // Five nodes tolerate the loss of two.
  k.hosts.unschedulable.add('shop-0').add('shop-1');
  await k.deletePods('shop-0', 'shop-1');
  await k.write('shop', 3);
  expect(await k.ids('shop')).toEqual([1, 2, 3]);

  // The record is lost with the volumes of all original members, while the two members with data are down.
  const founders = ['shop-0', 'shop-1', 'shop-2'];
  for (const index of [2, 3, 4]) k.hosts.unschedulable.add(`shop-${index}`);
  await k.deletePods('shop-2', 'shop-3', 'shop-4');
  await k.kubectl(['delete', 'configmap', 'shop-volumes']);
  await k.kubectl(['delete', 'pvc', ...founders.map((pod) => `data-${pod}`), '--wait=false']);
  await k.deletePods(...founders);
  for (const pod of founders) k.hosts.unschedulable.delete(pod);
  for (const pod of founders) await k.logged(pod, 'prepare', 'Waiting for replicas 3, 4.');
  k.hosts.unschedulable.clear();
  for (const pod of founders) await k.logged(pod, 'prepare', 'the cluster already exists');
  expect(founders.filter((pod) => existsSync(join(k.hosts.volumeOf(`data-${pod}`), 'node')))).toEqual([]);
});

it("takes each node's certificate from the secret that cert-manager would write", { timeout }, async (test) => {
  const k = await TestNamespace.start(test, ['shop']);
  await k.init('shop');
  await k.cli('shop', 'cert', 'ca', '--out=issuer');
  const values = ['--set=image=kimberlite', '--set=certManager.issuerRef.name=internal'];
  const resources = parseManifest(await k.helm('template', 'shop', chart, ...values));
  const certificates = resources.filter(({ kind }) => kind === 'Certificate') as Resource<CertificateSpec>[];
  const issue = async (round: string): Promise<void> => {
    for (const { secretName, dnsNames } of certificates.map(({ spec }) => spec)) {
      const out = join(k.directory, round, secretName);
      // An issuer does not know the cluster's id.
      const names = [`--cluster-id=${'f'.repeat(32)}`, `--hosts=${dnsNames.join()}`];
      await k.cli('shop', 'cert', 'create', '--ca=issuer/ca.pem', `--out=${out}`, ...names);
      const files = [`--cert=${out}/node.pem`, `--key=${out}/node-key.pem`, '--dry-run=client', '--output=json'];
      await k.kubectl(['apply', '-f', '-'], await k.kubectl(['create', 'secret', 'tls', secretName, ...files]));
    }
  };
  await k.applySecrets('shop', '--issuer-ca=issuer/ca.pem');
  const items = resources.filter(({ kind }) => kind !== 'Certificate');
  await k.kubectl(['apply', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await k.logged('shop-0', 'sidecar', 'No secret has node-0.pem');
  await issue('first');
  await k.rolledOut('shop');

  const before = k.podsOf('shop');
  await issue('renewed');
  for (const index of [0, 1, 2]) await k.logged(`shop-${index}`, 'kimberlite', 'reloaded the TLS certificates');
  await k.cli('shop', 'status', '--check', '--ca=issuer/ca.pem');
  expect(k.podsOf('shop')).toEqual(before);
});
