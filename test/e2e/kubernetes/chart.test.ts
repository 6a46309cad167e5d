import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, type TestContext } from 'vitest';
import { directoryForTest, repository } from '../../support/files.ts';
import { helm } from '../../support/programs.ts';
import { type AlertRule, alertRules, promtool, rulesFile } from '../health/deployment.ts';
import { chart, outputOf, parseManifest, plainManifest, type PodSpec, render, type Resource, yaml } from './chart.ts';

const regenerate = 'UPDATE_CHART=1 npx vitest run test/e2e/kubernetes/chart';

function expectGenerated(path: string, source: string, text: string): void {
  const whole = `# Generated from ${source} by: ${regenerate}\n${text}`;
  if (process.env['UPDATE_CHART'] === '1') writeFileSync(path, whole);
  expect(readFileSync(path, 'utf8'), `${path} is stale; run ${regenerate}`).toBe(whole);
}

const rendered = async (test: TestContext, values: object, release?: string): Promise<Resource[]> =>
  parseManifest(await render(helm.require(test), values, release));

const specOf = <Spec>(resources: readonly Resource[], kind: string): Spec =>
  resources.find((resource) => resource.kind === kind)?.spec as Spec;

const podOf = (resources: readonly Resource[], kind = 'StatefulSet'): PodSpec =>
  specOf<{ template: { spec: PodSpec } }>(resources, kind).template.spec;

const everything = {
  nodes: 5,
  zones: { spread: 'required', primary: ['a'] },
  certManager: { issuerRef: { name: 'internal' } },
  functions: { source: 'export default 1;' },
  archiver: { enabled: true, secret: 'backup' },
  restore: { from: 's3://backups/old', at: 'latest', secret: 'backup' },
  prometheus: { enabled: true },
};

describe('generated files', () => {
  it('the chart has the current alert rules', () => {
    expectGenerated(join(chart, 'files/alerts.yaml'), 'deploy/prometheus/alerts.yaml', readFileSync(rulesFile, 'utf8'));
  });

  it('the plain manifest is the chart without its ClusterRole, and fits any namespace', async (test) => {
    const text = await render(helm.require(test), { zones: { readNodes: false } }, 'kimberlite', 'some-namespace');
    expect(text).not.toContain('some-namespace');
    const header = '# Runs a cluster with TLS and tokens. Create its secrets first: see deploy/kubernetes/README.md.\n';
    expectGenerated(plainManifest, 'deploy/helm/kimberlite', header + text.replace(/^(# Source: .*)?\n/gm, ''));
  });

  it('the chart has the version of the release', () => {
    const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));
    expect(yaml.parse(readFileSync(join(chart, 'Chart.yaml'), 'utf8'))).toMatchObject({ version, appVersion: version });
  });
});

describe('the chart', () => {
  it("mounts no secret, permit or service account in the node's container", async (test) => {
    const { containers } = podOf(await rendered(test, everything));
    expect(containers.flatMap(({ volumeMounts }) => volumeMounts.map(({ name }) => name))).toEqual([
      'data',
      'own',
      'functions',
    ]);
    expect(containers.flatMap(({ envFrom = [] }) => envFrom)).toEqual([]);
  });

  it('gives actions their memory, variables and signing key', async (test) => {
    const actions = { memoryMiB: 2048, envSecret: 'mail', signingKeySecret: 'signing' };
    const { containers, volumes } = podOf(await rendered(test, { actions }));
    const [{ env, envFrom, volumeMounts }] = containers;
    const { mountPath } = volumeMounts.find(({ name }) => name === 'signing-key');
    expect(envFrom).toEqual([{ secretRef: { name: 'mail' } }]);
    expect(env).toContainEqual({ name: 'KIMBERLITE_ACTION_MEMORY_BYTES', value: '2147483648' });
    expect(env).toContainEqual({ name: 'KIMBERLITE_AUTH_SIGNING_KEY', value: `${mountPath}/signing-key.pem` });
    expect(volumes.find(({ name }) => name === 'signing-key').secret.secretName).toBe('signing');
    await expect(rendered(test, { actions: { memoryMiB: 64 } })).rejects.toThrow(/memoryMiB/);
  });

  it('allows deploys on request, with variables from a secret and a writable volume for releases', async (test) => {
    const values = { config: { deploys: 'allow', publicTenants: [1] }, actions: { envSecret: 'app' } };
    const { containers, initContainers } = podOf(await rendered(test, values));
    const [{ env, envFrom, volumeMounts }] = containers;
    expect(initContainers[0].args).toContain('--settings={"deploys":"allow","publicTenants":[1]}');
    expect(envFrom).toEqual([{ secretRef: { name: 'app' } }]);
    expect(env).toContainEqual({ name: 'KIMBERLITE_DATA_DIR', value: '/var/lib/kimberlite/node' });
    expect(volumeMounts).toContainEqual({ name: 'data', mountPath: '/var/lib/kimberlite' });
    expect(JSON.stringify(await rendered(test, {}))).not.toContain('deploys');
  });

  it('grows without changing the pods', async (test) => {
    const [three, five] = await Promise.all([3, 5].map((nodes) => rendered(test, { ...everything, nodes })));
    expect(podOf(five ?? [])).toEqual(podOf(three ?? []));
    expect(five?.filter(({ kind }) => kind === 'Certificate')).toHaveLength(5);
  });

  it('names every object and selects every pod by its release', async (test) => {
    // Unquoted, YAML would not read this name as text.
    const resources = await rendered(test, everything, 'true');
    expect(resources.map(({ metadata }) => metadata.name).filter((name) => !/^true(-|$)|:true$/.test(name))).toEqual(
      [],
    );
    const labels = JSON.stringify(resources).match(/"app":[^,}]*/g);
    expect(new Set(labels)).toEqual(new Set(['"app":"true"', '"app":"true-archiver"', '"app":"true-functions"']));
  });

  it('admits backups to the client and admin ports, and no source for an empty list', async (test) => {
    const resources = await rendered(test, { networkPolicy: { clients: [], monitoring: [] } });
    const pods = (matchLabels: object): object => ({ podSelector: { matchLabels } });
    const backup = { 'kimberlite-backup': 'true' };
    expect(specOf<{ ingress: unknown }>(resources, 'NetworkPolicy').ingress).toEqual([
      { from: [pods({ app: 'kimberlite' })] },
      {
        from: [pods({ app: 'kimberlite-archiver' }), pods(backup), { namespaceSelector: { matchLabels: backup } }],
        ports: [{ port: 7001 }, { port: 7021 }],
      },
    ]);
  });

  it('passes text and large numbers on unchanged', async (test) => {
    const restore = { from: 's3://b/a: "b" $(POD_NAME)', at: 1_234_567_890_123_456, secret: 'backup' };
    const { initContainers = [] } = podOf(await rendered(test, { restore, config: { peerQueueBytes: 25_165_824 } }));
    const args = initContainers.flatMap((container) => container.args);
    expect(args).toContain('--settings={"peerQueueBytes":25165824}');
    expect(args).toContain('s3://b/a: "b" $$(POD_NAME)');
    expect(args).toContain('--at=1234567890123456');
  });

  it('gives a node as long to start as the values say, and a failed one no time to wait for the others', async (test) => {
    const secondsOf = async (values: object) => {
      const [{ startupProbe, livenessProbe }] = podOf(await rendered(test, values)).containers;
      expect([startupProbe, livenessProbe].map((probe) => probe.terminationGracePeriodSeconds)).toEqual([30, 30]);
      return startupProbe.periodSeconds * startupProbe.failureThreshold;
    };
    expect([await secondsOf({}), await secondsOf({ startupSeconds: 1_000_001 })]).toEqual([86_400, 1_000_002]);
  });

  it("keeps the archiver's spool on a claim, which outlasts an eviction", async (test) => {
    const archiver = { enabled: true, secret: 'backup', to: 's3://b/a' };
    const spoolOf = (resources: Resource[]) =>
      podOf(resources, 'Deployment').volumes.find(({ name }) => name === 'spool');
    const resources = await rendered(test, { archiver, storage: { className: 'fast' } });
    const claim = resources.find(({ kind }) => kind === 'PersistentVolumeClaim');
    expect(spoolOf(resources)).toEqual({ name: 'spool', persistentVolumeClaim: { claimName: claim?.metadata.name } });
    expect(claim?.spec).toMatchObject({ storageClassName: 'fast', accessModes: ['ReadWriteOnce'] });
    // A plain archive on a volume has no spool.
    for (const other of [{ spool: { persistent: false } }, { to: 'archive', encrypt: false }])
      expect(spoolOf(await rendered(test, { archiver: { ...archiver, ...other } }))).toHaveProperty('emptyDir');
  });

  it('says where a module goes that no ConfigMap can hold', async (test) => {
    const functions = { source: '/'.repeat(1_048_577) };
    await expect(render(helm.require(test), { functions }).then(() => 'rendered')).rejects.toThrow(
      /1048577 bytes.*kimberlite deploy.*functions\.path/,
    );
  });

  it('limits every metric in every alert rule to its release', async (test) => {
    const resources = await rendered(test, { prometheus: { enabled: true } }, 'shop');
    const spec = specOf<{ groups: { rules: AlertRule[] }[] }>(resources, 'PrometheusRule');
    const rules = spec.groups.flatMap((group) => group.rules);
    const scope = /\{namespace="default",release="shop"(?:\}|(,))/g;
    const unscoped = rules.map(({ expr }) => expr.replace(scope, (_, more?: string) => (more ? '{' : '')));
    expect(unscoped).toEqual(alertRules.map(({ expr }) => expr));
    // What remains without the scoped metrics, functions, label lists and ranges must be operators.
    const rest = rules.map(({ expr }) =>
      expr.replace(/\w+\{namespace=[^}]*\}|\b(on|by) \([^)]*\)|\w+\(|\[.*?\]/g, ' '),
    );
    expect(new Set(rest.join(' ').match(/\b[a-z_]\w*/g))).toEqual(new Set(['and', 'or', 'unless', 'sum', 'count']));
    const file = join(directoryForTest(), 'rules.yaml');
    writeFileSync(file, JSON.stringify(spec));
    expect(await outputOf(promtool.require(test), ['check', 'rules', file])).toContain(`${rules.length} rules found`);
  });

  const restore = { from: 's3://b/old', at: 'latest', secret: 'backup' };

  it.for<readonly [object, string]>([
    [{ image: '' }, 'image is not set'],
    [{ nodes: 4 }, 'nodes'],
    [{ archiver: { enable: true } }, 'enable'],
    [{ archiver: { enabled: true } }, 'archiver.secret is not set'],
    [{ config: { replicas: ['a:1'] } }, 'config.replicas is set'],
    [{ functions: { source: 'a', path: '/a.ts' } }, 'both set'],
    [{ restore: { at: 7 } }, 'the cluster would start empty'],
    [{ restore: { ...restore, at: '' } }, 'all pods must restore the same state'],
    [{ restore: { ...restore, from: 'archive' } }, 'a directory and restore.claim'],
    [{ restore, archiver: { enabled: true, secret: 'backup', to: 's3://b/old/' } }, 'needs a new archive'],
  ])('refuses %j', async ([values, message], test) => {
    await expect(render(helm.require(test), values)).rejects.toThrow(message);
  });
});
