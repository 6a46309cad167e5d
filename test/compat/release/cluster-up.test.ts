import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { features } from '../../../packages/operations/src/cluster/features.ts';
import { pinBuild } from '../../../packages/operations/src/cluster/software.ts';
import { clusterUp } from '../../../packages/operations/src/cluster/up.ts';
import { layout, ownBuild } from '../../../packages/operations/src/hosts/index.ts';
import { configIn, FakeHosts } from '../../../packages/operations/test/fake-hosts.ts';
import { cliInProcess } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { serveBucket } from './bucket.ts';
import { Fixtures, unpackDirectory } from './fixtures.ts';
import { releases } from './releases.ts';

// The recorded certificates expire, so the hosts here are fakes with a clock of their own. On real hosts,
// `test/hosts/upgrade.long.test.ts` upgrades a cluster that the newest release has just created.

const names = ['db-0', 'db-1', 'db-2'];
const dayMs = 86_400_000;

/** The fake hosts have no systemd, so each feature only reads the directory and configures the nodes. */
const configuring = features.map(({ prepare, settings }) => ({ prepare, settings }));

function filesIn(root: string): Record<string, string> {
  const paths = readdirSync(root, { recursive: true, encoding: 'utf8' });
  const files = paths.filter((path) => statSync(join(root, path)).isFile());
  return Object.fromEntries(files.map((path) => [path, readFileSync(join(root, path), 'utf8')]));
}

/** Running nodes with the files that the release gave their hosts. */
function hostsOf(root: string, nowMs: number): FakeHosts {
  const world = Object.assign(new FakeHosts(names, () => 0), { nowMs, hasRun: true });
  for (const name of names) {
    const recorded = filesIn(join(root, name));
    const entries = Object.entries(recorded).map(([path, text]) => [`${layout.node.configDirectory}/${path}`, text]);
    const files = Object.fromEntries(entries);
    const process = { started: { ...files }, loaded: { ...files }, answersAtMs: 0, caughtUpAtMs: 0 };
    const record = JSON.parse(recorded['.up/record.json']);
    Object.assign(world.hosts[name], { files, record, process, hasData: true, isEnabled: true });
  }
  return world;
}

/** A host whose only command reads one of its files, as `up` does with the secrets. */
const readingHost = (world: FakeHosts, name: string) => ({
  name,
  async run(command: readonly string[]) {
    const text = world.hosts[name].files[String(command.at(-1))];
    if (text == null) throw new Error(`the fake ${name} cannot run ${command.join(' ')}`);
    return { code: 0, stdout: `\n${text}`, stderr: '' };
  },
});

afterEach(() => vi.useRealTimers());

describe.each(releases.filter(({ protocol }) => protocol >= 6))('the directory of `cluster up` of $name', (release) => {
  const fixtures = new Fixtures(release);

  /** Unpacks everything, and sets the clock to `days` after the recording. */
  async function open(days: number) {
    const root = join(directoryForTest(), 'recorded');
    const directory = join(root, 'cluster');
    unpackDirectory(fixtures.text('cluster-up.txt'), root);
    for (const name of Object.keys(filesIn(directory))) chmodSync(join(directory, name), 0o600);
    const edit = (name: string, from: RegExp, to: string): void =>
      writeFileSync(join(directory, name), filesIn(directory)[name].replace(from, to));
    edit('backup-store.json', /http:[^"]+/, (await serveBucket(join(root, 'bucket')))['AWS_ENDPOINT_URL']);

    const { by } = JSON.parse(readFileSync(join(root, 'hosts/db-0/.up/record.json'), 'utf8'));
    const world = hostsOf(join(root, 'hosts'), Date.parse(by.split(' ').at(-1)) + days * dayMs);
    vi.setSystemTime(world.nowMs);
    const warnings: string[] = [];
    const up = async (): Promise<string> => {
      const messages = { info: () => {}, warn: (text: string) => void warnings.push(text) };
      const ports = { ...world.ports(), host: (name: string) => readingHost(world, name), build: pinBuild };
      const options = { directory, env: {}, messages, ports, features: configuring };
      const { outcome } = await clusterUp({ ...options, confirm: async () => true });
      expect([...world.breaches, ...warnings]).toEqual([]);
      return outcome;
    };
    const configs = () => Object.values(world.hosts).map(({ process }) => configIn(process.loaded));
    return { root, world, edit, up, configs, files: () => filesIn(directory) };
  }

  test('`up` changes neither the directory nor a node', async () => {
    const { world, up, files } = await open(1);
    const before = files();
    expect([await up(), world.actions]).toEqual(['unchanged', []]);
    expect(files()).toEqual(before);
  });

  test("an upgrade holds the release's protocol version, and can be rolled back", async () => {
    const { edit, up, configs, files } = await open(1);
    const held = configs().map((config) => ({ ...config, protocolVersionMax: String(release.protocol) }));
    for (const version of [ownBuild().version, release.name]) {
      edit('cluster.yaml', /^version: .*/m, `version: ${version}`);
      await up();
      expect(configs()).toMatchObject(held);
      expect(JSON.parse(files()['builds.json']).current.split('-')[0]).toBe(version);
    }
  });

  test('its keys renew the expired certificates and the token of the archivers', async () => {
    const { world, up, files } = await open(1000);
    const before = files();
    await up();
    const after = files();
    const changed = Object.keys(before).filter((name) => after[name] !== before[name]);
    expect(changed.filter((name) => !/^node-\d(-key)?\.pem$/.test(name))).toEqual(['archiver.token', 'revisions.json']);
    const loaded = world.hosts['db-1'].process.loaded[`${layout.node.configDirectory}/node-1.pem`];
    expect([loaded === after['node-1.pem'], loaded === before['node-1.pem']]).toEqual([true, false]);
  });

  test("it leads to the cluster's archive, and opens it", async () => {
    const { root } = await open(1);
    const { code, out } = await cliInProcess(['verify', '--cluster', 'cluster', '--json'], { directory: root });
    expect({ code, report: JSON.parse(out) }).toMatchObject({
      code: 0,
      report: { ...JSON.parse(fixtures.text('cluster-up-verify.txt')), running: false },
    });
  });
});
