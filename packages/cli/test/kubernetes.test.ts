import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkConfig, loadConfig } from '@kimberlite/node';
import {
  copyFiles,
  type KubernetesApi,
  type PrepareOptions,
  prepareVolume,
  type Secret,
  secretsOf,
  VolumeRecord,
} from '@kimberlite/operations/kubernetes';
import { fail } from '@kimberlite/tooling';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run } from './harness.ts';

const root = mkdtempSync(join(tmpdir(), 'kimberlite-pods-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const newDirectory = (): string => mkdtempSync(join(root, 'directory-'));

/** A cluster's record and volumes. Its commands only leave a file, and any step can be made to fail. */
class Pods {
  readonly data: Record<string, string> = {};
  readonly volumes = [0, 1, 2, 3].map(newDirectory);
  readonly permits = newDirectory();
  readonly commands: string[] = [];
  /** The number of requests and commands that succeed before all fail. */
  stepsLeft = Infinity;
  restoredOp = 7;

  private step(): void {
    if (this.stepsLeft-- <= 0) throw fail('KubernetesUnavailable', 'interrupted');
  }

  private readonly api: KubernetesApi = {
    get: async () => {
      this.step();
      return { data: { ...this.data } };
    },
    apply: async (_path, _manager, object) => {
      this.step();
      const { data } = object as { data: Record<string, string> };
      if (Object.keys(data).every((key) => (this.data[key] ?? data[key]) === data[key])) Object.assign(this.data, data);
      this.step();
    },
  };

  dataDir = (replica: number): string => join(this.volumes[replica] ?? '', 'node');

  lose(replica: number): void {
    this.volumes[replica] = newDirectory();
  }

  /** Starts pods that must wait for another one, and ends them. */
  async wait(replicas: readonly number[], options: Parameters<Pods['prepare']>[1] = {}): Promise<this> {
    for (const replica of replicas) await expect(this.prepare(replica, options)).rejects.toThrow('still waiting');
    return this;
  }

  loseRecord(): void {
    for (const key of Object.keys(this.data)) delete this.data[key];
  }

  prepare(replica: number, { id = 'a', ...options }: Partial<PrepareOptions> & { id?: string } = {}): Promise<void> {
    const replicas = Array.from({ length: Math.max(3, replica + 1) }, (_, i) => `127.0.0.1:${2000 + i}`);
    const loaded = checkConfig({
      clusterId: id.repeat(32),
      replica: String(replica),
      dataDir: this.dataDir(replica),
      replicas,
    });
    if (!loaded.ok) throw new Error('the configuration is invalid');
    const { config } = loaded.value;
    return prepareVolume({
      config,
      record: new VolumeRecord(this.api, { namespace: 'db', name: 'record', clusterId: config.clusterId, replica }),
      permits: this.permits,
      restore: [],
      configured: [],
      clusterExists: async () => false,
      pause: () => Promise.reject(new Error('still waiting')),
      log: () => {},
      run: async (args) => {
        const directory = args.includes('--data-dir') ? (args.at(-2) ?? '') : config.dataDir;
        mkdirSync(directory);
        writeFileSync(join(directory, 'superblock'), '');
        this.step();
        writeFileSync(join(directory, 'complete'), '');
        this.commands.push(`${args[0]} ${replica}`);
        return JSON.stringify({ op: this.restoredOp, stateHash: 'hash' });
      },
      ...options,
    });
  }
}

/** A first install in which replica 0 is the last to start. */
const newInstall = (): Promise<Pods> => new Pods().wait([1, 2]);

describe('preparing a volume', () => {
  const refused = /could lose acknowledged writes/;

  it.each([[[]], [['backup']]])('survives an interruption at any step, and happens once: %j', async (restore) => {
    for (let steps = 0, isDone = false; !isDone; steps++) {
      const pods = await newInstall();
      pods.stepsLeft = steps;
      isDone = await pods.prepare(0, { restore }).then(
        () => true,
        () => false,
      );
      pods.stepsLeft = Infinity;
      if (!isDone) await pods.prepare(0, { restore });
      await pods.prepare(1, { restore, clusterExists: async () => true });
      expect(readdirSync(pods.dataDir(0))).toContain('complete');
      pods.lose(0);
      await expect(pods.prepare(0, { restore })).rejects.toThrow(refused);
      expect(existsSync(pods.dataDir(0))).toBe(false);
    }
  });

  it('formats without a restart once the last pod has reported an empty volume', async () => {
    const pods = new Pods();
    const lines: string[] = [];
    const pauses = [async () => {}, () => pods.wait([1]), () => pods.prepare(2)];
    await pods.prepare(0, { pause: async () => void (await pauses.shift()?.()), log: (text) => lines.push(text) });
    expect(pods.commands).toEqual(['format 2', 'format 0']);
    expect(lines.join().match(/Waiting for [^.]*/g)).toEqual(['Waiting for replicas 1, 2', 'Waiting for replica 2']);
  });

  it.each([[[]], [['backup']]])('formats nothing when the record is lost with volumes: %j', async (restore) => {
    const pods = await newInstall();
    for (const replica of [0, 1, 2]) await pods.prepare(replica, { restore });
    pods.commands.length = 0;
    pods.loseRecord();
    for (const replica of [1, 2]) pods.lose(replica);
    await pods.wait([1, 2, 1], { restore });
    await pods.prepare(0, { restore });
    await expect(pods.prepare(1, { restore })).rejects.toThrow(refused);
    pods.lose(0);
    for (const replica of [0, 1, 2]) await expect(pods.prepare(replica, { restore })).rejects.toThrow(refused);
    expect(pods.commands).toEqual([]);
  });

  it('takes a permit that arrives while it waits', async () => {
    const pods = new Pods();
    await pods.prepare(0, { pause: async () => writeFileSync(join(pods.permits, 'node-0-recover.token'), '') });
    expect(pods.commands).toEqual(['recover 0']);
  });

  it('also waits for the members that joined later', async () => {
    const pods = await new Pods().wait([0, 1, 2], { configured: [0, 1, 2, 3] });
    expect(pods.commands).toEqual([]);
  });

  it('does not trust a record that an interrupted install wrote again after its loss', async () => {
    const pods = await newInstall();
    await pods.prepare(0);
    const run: PrepareOptions['run'] = async (args) => {
      mkdirSync(args.at(-2) ?? '');
      pods.loseRecord();
      return '{}';
    };
    await pods.prepare(1, { run });
    pods.lose(0);
    await expect(pods.prepare(0)).rejects.toThrow(refused);
  });

  it('formats nothing in a cluster that is older than its record', async () => {
    const pods = new Pods();
    await expect(pods.prepare(0, { clusterExists: async () => true })).rejects.toThrow(refused);
    mkdirSync(pods.dataDir(1));
    writeFileSync(join(pods.dataDir(1), 'superblock'), '');
    await pods.prepare(1);
    await expect(pods.prepare(0)).rejects.toThrow(refused);
    expect(pods.commands).toEqual([]);
  });

  it('needs a permit to recover or to join', async () => {
    const pods = await newInstall();
    await pods.prepare(0);
    pods.lose(0);
    await expect(pods.prepare(3)).rejects.toThrow(refused);
    for (const name of ['node-0-recover.token', 'node-3-join.token']) writeFileSync(join(pods.permits, name), '');
    for (const replica of [0, 3, 0, 3]) await pods.prepare(replica);
    expect(pods.commands).toEqual(['format 0', 'recover 0', 'member 3']);
  });

  it('refuses to start from another state than the first pod did', async () => {
    const pods = await newInstall();
    await pods.prepare(0, { restore: ['backup'] });
    pods.restoredOp = 8;
    await expect(pods.prepare(1, { restore: ['backup'] })).rejects.toThrow(/at op 8 .* records 3 nodes .* at op 7/);
    await expect(pods.prepare(1)).rejects.toThrow('3 nodes from no data');
    expect(existsSync(pods.dataDir(1))).toBe(false);
  });

  it('does not ignore a restore over existing data', async () => {
    const pods = await newInstall();
    await pods.prepare(0);
    await expect(pods.prepare(0, { restore: ['backup'] })).rejects.toThrow('A restore needs a new cluster');
    await expect(pods.prepare(0, { id: 'b', restore: ['backup'] })).rejects.toThrow(
      'The volume belongs to cluster aaa',
    );
    pods.lose(0);
    await pods.wait([1, 2], { id: 'b' });
    await pods.prepare(0, { id: 'b', restore: ['backup'] });
  });

  it('needs the API server only until the volume is recorded', async () => {
    const pods = await newInstall();
    await pods.prepare(0);
    pods.stepsLeft = 0;
    await pods.prepare(0);
    await expect(pods.prepare(1)).rejects.toThrow('interrupted');
  });
});

describe('the secrets', () => {
  const cluster = newDirectory();
  const init = (out: string, host: (index: number) => string): Promise<unknown> =>
    run(['init', '--out', out, '--hosts', [0, 1, 2].map(host).join()]);
  const keysOf = (secrets: readonly Secret[]): object =>
    Object.fromEntries(
      secrets.map(({ metadata, data }) => [`${metadata.namespace}/${metadata.name}`, Object.keys(data)]),
    );
  beforeAll(() => init(cluster, (index) => `my-1-${index}.my-1.db.svc`));

  it("hold each node's own files, and a token only where one was asked for", async () => {
    expect(keysOf(await secretsOf(cluster, { recover: [1], archiver: true }))).toEqual({
      'db/my-1': ['ca.pem', 'auth-keys.pem'],
      'db/my-1-node-0': ['node-0.yaml', 'node-0.pem', 'node-0-key.pem'],
      'db/my-1-node-1': ['node-1.yaml', 'node-1.pem', 'node-1-key.pem', 'node-1-recover.token'],
      'db/my-1-node-2': ['node-2.yaml', 'node-2.pem', 'node-2-key.pem'],
      'db/my-1-archiver': ['token'],
    });
  });

  it('leave the certificates to an issuer, and never take its key for the CA', async () => {
    const secrets = await secretsOf(cluster, { issuerCa: join(cluster, 'ca.pem') });
    expect(keysOf(secrets)).toMatchObject({ 'db/my-1-node-0': ['node-0.yaml'] });
    await expect(secretsOf(cluster, { issuerCa: join(cluster, 'ca-key.pem') })).rejects.toThrow(
      'not a complete certificate',
    );
  });

  it("are refused for hosts that are not the pods' names, and for a replica without files", async () => {
    const [other, swapped] = [newDirectory(), newDirectory()];
    await init(other, (index) => `db-${index}.internal`);
    await expect(secretsOf(other, {})).rejects.toThrow('on db-0.internal, but its pod is RELEASE-0');
    await init(swapped, (index) => `a-${(3 - index) % 3}.a.db.svc`);
    await expect(secretsOf(swapped, {})).rejects.toThrow('but its pod is a-1.a.db.svc');
    await expect(secretsOf(cluster, { join: [3] })).rejects.toThrow('node-3.yaml does not exist');
  });

  it("reach a node through the sidecar, without the other nodes' files", () => {
    const [newer, to, permits] = [newDirectory(), newDirectory(), newDirectory()];
    const options = { replica: 1, from: [newer, cluster], to, permits, settings: { zone: '1', clientsMax: 99 } };
    expect(() => copyFiles({ ...options, replica: 3 })).toThrow('No secret has node-3.yaml');
    expect(readdirSync(to)).toEqual([]);
    writeFileSync(join(newer, 'node-1-join.token'), 'token');
    copyFiles(options);
    expect(readdirSync(to)).toEqual([
      'auth-keys.pem',
      'ca.pem',
      'node-1-key.pem',
      'node-1.pem',
      'node-1.yaml',
      'ready',
    ]);
    const config = { replica: 1, zone: '1', clientsMax: 99, tlsKey: join(to, 'node-1-key.pem') };
    expect(loadConfig({ file: join(to, 'node-1.yaml') })).toMatchObject({ value: { config } });

    rmSync(join(newer, 'node-1-join.token'));
    writeFileSync(join(newer, 'node-1.pem'), 'renewed');
    expect(copyFiles(options)).toEqual(['node-1.pem', 'node-1-join.token']);
    expect([readFileSync(join(to, 'node-1.pem'), 'utf8'), readdirSync(permits)]).toEqual(['renewed', []]);
  });
});
