import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { bin } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { chart, outputOf } from './chart.ts';
import { type ControlPlane, startControlPlane } from './control-plane.ts';
import { LocalHosts } from './local-hosts.ts';

export const namespace = 'db';
const waitMs = 240_000;

interface SetStatus {
  readonly metadata: { readonly generation: number };
  readonly spec: { readonly replicas: number };
  readonly status: Readonly<Record<string, number | undefined>>;
}

/** A namespace on a new control plane, and the commands of an operator who follows the chart's manual. */
export class TestNamespace {
  /** The operator's directory. It has a directory with the files of each release. */
  readonly directory = directoryForTest();
  readonly plane: ControlPlane;
  readonly hosts: LocalHosts;

  static async start(test: Pick<TestContext, 'skip'>, releases: readonly string[]): Promise<TestNamespace> {
    const started = new TestNamespace(await startControlPlane(test), releases);
    await started.plane.api('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
    await started.hosts.start();
    return started;
  }

  private constructor(plane: ControlPlane, releases: readonly string[]) {
    this.plane = plane;
    this.hosts = new LocalHosts(plane, namespace, releases);
  }

  kubectl = (args: readonly string[], stdin?: string): Promise<string> =>
    this.plane.kubectl(['-n', namespace, ...args], stdin);

  helm = (...args: string[]): Promise<string> => this.plane.helm(['-n', namespace, ...args]);

  install = (release: string, ...flags: string[]): Promise<string> =>
    this.helm('install', release, chart, '--set=image=kimberlite', ...flags);

  upgrade = (release: string, ...flags: string[]): Promise<string> =>
    this.helm('upgrade', release, chart, '--reset-then-reuse-values', ...flags);

  async uninstall(release: string): Promise<void> {
    await this.helm('uninstall', release);
    await this.until('the pods are gone', async () => (await this.kubectl(['get', 'pods', '-o', 'name'])) === '');
  }

  hostOf = (release: string, index: number): string => `${release}-${index}.${release}.${namespace}.svc`;

  /** Runs the CLI in the directory of a release, logged in to its cluster. */
  cli = (release: string, ...args: string[]): Promise<string> => this.cliWith({}, release, ...args);

  cliWith(env: object, release: string, ...args: string[]): Promise<string> {
    const endpoints = [0, 1, 2].map((index) => `wss://${this.hostOf(release, index)}:7001`).join();
    const login = { KIMBERLITE_ENDPOINTS: endpoints, KIMBERLITE_CA: 'ca.pem', KIMBERLITE_TOKEN_FILE: 'admin.token' };
    const options = { cwd: join(this.directory, release), env: { ...login, ...this.hosts.env, ...env } };
    return outputOf(process.execPath, [bin, ...args], options);
  }

  /** Creates the files of a new cluster, in place of any that the release had. */
  async init(release: string, ...flags: string[]): Promise<void> {
    rmSync(join(this.directory, release), { recursive: true, force: true });
    mkdirSync(join(this.directory, release));
    const hosts = [0, 1, 2].map((index) => this.hostOf(release, index)).join();
    await this.cli(
      release,
      'init',
      '--out=.',
      `--hosts=${hosts}`,
      `--extra-hosts=${release}.${namespace}.svc`,
      ...flags,
    );
  }

  async applySecrets(release: string, ...flags: string[]): Promise<void> {
    await this.kubectl(['apply', '-f', '-'], await this.cli(release, 'kubernetes', 'secrets', '.', ...flags));
  }

  /** Like `until`, but polls less often, and adds the pods' logs to its error. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const slowly = async (): Promise<boolean> =>
      (await condition()) || new Promise((resolve) => setTimeout(resolve, 400, false));
    await until(what, slowly, waitMs).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.hosts.describe()}`);
    });
  }

  /** Waits as `kubectl rollout status` does. */
  rolledOut(release: string): Promise<void> {
    return this.until(`all pods of ${release} are current and ready`, async () => {
      const set = await this.plane.api<SetStatus>(
        'GET',
        `/apis/apps/v1/namespaces/${namespace}/statefulsets/${release}`,
      );
      if (set === null || set.status['observedGeneration'] !== set.metadata.generation) return false;
      const pods = Array.from({ length: set.spec.replicas }, (_, index) => this.hosts.pod(`${release}-${index}`));
      const counted = ['updatedReplicas', 'readyReplicas'].every((count) => set.status[count] === pods.length);
      return counted && pods.every((pod) => pod?.isReady);
    });
  }

  /** Makes a change, and checks that it replaces every pod, one at a time. */
  async rolls(release: string, change: () => Promise<unknown>): Promise<void> {
    const before = this.podsOf(release);
    this.hosts.replacedMax = 0;
    await change();
    await this.rolledOut(release);
    expect(this.hosts.replacedMax).toBe(1);
    expect(this.podsOf(release).filter((uid) => before.includes(uid))).toEqual([]);
  }

  podsOf = (release: string): (string | undefined)[] =>
    [0, 1, 2].map((index) => this.hosts.pod(`${release}-${index}`)?.resource.metadata.uid);

  logged = (pod: string, container: string, text: string): Promise<void> =>
    this.until(`${pod} logs "${text}"`, () => this.hosts.pod(pod)?.logs(container).includes(text) === true);

  /** kubectl's own wait can mistake a pod's replacement for the pod, and never end. */
  async deletePods(...pods: string[]): Promise<void> {
    const old = pods.map((pod) => this.hosts.pod(pod));
    await this.kubectl(['delete', 'pod', ...pods, '--wait=false']);
    await this.until('the pods are ending', () => pods.every((pod, i) => !old[i] || this.hosts.pod(pod) !== old[i]));
  }

  async loseVolumes(...pods: string[]): Promise<void> {
    await this.kubectl(['delete', 'pvc', ...pods.map((pod) => `data-${pod}`), '--wait=false']);
    await this.deletePods(...pods);
  }

  async write(release: string, id: number): Promise<void> {
    await this.cli(release, 'exec', JSON.stringify(rowCommands(id)));
  }

  async ids(release: string): Promise<number[]> {
    const { rows } = JSON.parse(await this.cli(release, 'query', '{"tenantId":1,"table":"notes"}', '--json'));
    return rows.map(({ id }: { id: number }) => id);
  }
}

/** The first row comes with its tenant and table. */
export function rowCommands(id: number): object[] {
  const table = { tenantId: 1, table: 'notes' };
  const schema = [
    { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
    { type: 'CreateTable', ...table, columns: { id: 'int' }, primaryKey: ['id'] },
  ];
  return [...(id === 1 ? schema : []), { type: 'Insert', ...table, row: { id } }];
}
