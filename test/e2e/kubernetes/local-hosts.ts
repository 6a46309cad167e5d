import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cleanUp } from '../../support/cleanup.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import type { PodSpec, Resource } from './chart.ts';
import type { ControlPlane } from './control-plane.ts';
import { LocalPod } from './local-pod.ts';

const pollMs = 300;
/** The zone of each host. A pod runs on the host with its index. */
const zones = ['a', 'b', 'c', 'a', 'b'];

const indexOf = ({ metadata }: Resource): number => Number(metadata.labels?.['apps.kubernetes.io/pod-index'] ?? 0);
const decoded = (data: Resource['data'] = {}): Record<string, string> =>
  Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]));

/** An image with a tag stands for that release, if RELEASE_BUILDS has its build. Any other is this build. */
function appOf(image: string): string {
  const [, tag] = image.split(':');
  const builds = process.env['RELEASE_BUILDS'];
  return tag && builds && existsSync(join(builds, tag)) ? join(builds, tag) : repository;
}

/** Stands in for the scheduler, the kubelets and the volume driver, for the pods of one namespace. */
export class LocalHosts {
  /** With these variables, a Node.js process resolves the pods' names. */
  readonly env: Readonly<Record<string, string>>;
  /** The names of pods that stay pending. */
  readonly unschedulable = new Set<string>();
  /** The most pods of one release that were ending or starting at one time, since a test last reset it. */
  replacedMax = 0;
  private readonly plane: ControlPlane;
  private readonly base: string;
  private readonly networks: Readonly<Record<string, string>>;
  private readonly directory = directoryForTest();
  private readonly running = new Map<
    string,
    { readonly pod: LocalPod; reported?: boolean; ending?: Promise<unknown> }
  >();
  private objects: Record<'secret' | 'configMap' | 'claim', readonly Resource[]> = {
    secret: [],
    configMap: [],
    claim: [],
  };
  private problem = '';

  constructor(plane: ControlPlane, namespace: string, releases: readonly string[]) {
    this.plane = plane;
    this.base = `/api/v1/namespaces/${namespace}`;
    const subnet = randomInt(1, 255);
    this.networks = Object.fromEntries(releases.map((release, index) => [release, `127.${subnet}.${index + 1}`]));
    this.env = {
      NODE_OPTIONS: `--import=${new URL('pod-network.mjs', import.meta.url).href}`,
      TEST_POD_NETWORKS: JSON.stringify(this.networks),
    };
  }

  async start(): Promise<void> {
    for (const [index, zone] of zones.entries()) {
      const metadata = { name: `host-${index}`, labels: { 'topology.kubernetes.io/zone': zone } };
      await this.plane.api('POST', '/api/v1/nodes', { metadata });
    }
    let isOver = false;
    const loop = (async () => {
      while (!isOver) {
        // An object can change between two requests, so the next round tries again.
        await this.reconcile().catch((error: unknown) => (this.problem = String(error)));
        await sleep(pollMs);
      }
    })();
    cleanUp(async () => {
      isOver = true;
      await loop;
      await Promise.all([...this.running.values()].map(({ pod }) => pod.stop('SIGKILL')));
    });
  }

  /** The pod of that name that is not being deleted. */
  pod(name: string): LocalPod | undefined {
    return [...this.running.values()].find(({ pod, ending }) => pod.resource.metadata.name === name && !ending)?.pod;
  }

  describe(): string {
    const logs = [...this.running.values()].map(
      ({ pod }) => `== ${pod.resource.metadata.name}\n${pod.logs().slice(-2500)}`,
    );
    return [this.problem, ...logs].join('\n');
  }

  volumeOf(claim: string): string {
    const uid = this.objects.claim.find(({ metadata }) => metadata.name === claim)?.metadata.uid;
    return join(this.directory, `volume-${uid}`);
  }

  private async list<Spec>(kind: string): Promise<Resource<Spec>[]> {
    return (await this.plane.api<{ items: Resource<Spec>[] }>('GET', `${this.base}/${kind}`))?.items ?? [];
  }

  private async reconcile(): Promise<void> {
    const pods = await this.list<PodSpec>('pods');
    const claim = await this.list('persistentvolumeclaims');
    this.objects = { secret: await this.list('secrets'), configMap: await this.list('configmaps'), claim };
    for (const resource of pods) {
      if (resource.metadata.deletionTimestamp !== undefined) await this.end(resource);
      else if (resource.spec.nodeName === undefined) await this.schedule(resource);
      else await this.keep(resource);
    }
    for (const release of Object.keys(this.networks)) {
      const own = pods.filter(({ metadata }) => metadata.labels?.['app'] === release);
      const replaced = own.filter(
        ({ metadata }) => metadata.deletionTimestamp || !this.running.get(metadata.uid)?.pod.hasBeenReady,
      );
      this.replacedMax = Math.max(this.replacedMax, replaced.length);
    }
  }

  private async schedule(pod: Resource<PodSpec>): Promise<void> {
    const { name } = pod.metadata;
    const usable = this.objects.claim.flatMap(({ metadata }) => (metadata.deletionTimestamp ? [] : metadata.name));
    const claims = pod.spec.volumes.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
    if (this.unschedulable.has(name) || !claims.every((claim) => usable.includes(claim))) return;
    const target = { kind: 'Node', name: `host-${indexOf(pod)}` };
    await this.plane.api('POST', `${this.base}/pods/${name}/binding`, { metadata: { name }, target });
  }

  private async keep(resource: Resource<PodSpec>): Promise<void> {
    const { name, uid } = resource.metadata;
    const entry = this.running.get(uid) ?? { pod: await this.create(resource) };
    this.running.set(uid, entry);
    entry.pod.refreshVolumes();
    const { isReady } = entry.pod;
    if (entry.reported === isReady) return;
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] };
    await this.plane.api('PATCH', `${this.base}/pods/${name}/status`, { status });
    entry.reported = isReady;
  }

  private async create(resource: Resource<PodSpec>): Promise<LocalPod> {
    const { metadata, spec } = resource;
    const tokenPath = `${this.base}/serviceaccounts/${spec.serviceAccountName}/token`;
    const issued = await this.plane.api<{ status: { token: string } }>('POST', tokenPath, { spec: {} });
    const directory = join(this.directory, metadata.uid);
    mkdirSync(directory, { recursive: true });
    const network = this.networks[metadata.labels?.['app'] ?? ''];
    const pod = new LocalPod(resource, {
      directory,
      address: network === undefined ? '127.0.0.1' : `${network}.${indexOf(resource) + 1}`,
      env: { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(this.plane.port), ...this.env },
      appOf,
      volumeOf: (claim) => this.volumeOf(claim),
      dataOf: (kind, name) => {
        const found = this.objects[kind].find((each) => each.metadata.name === name);
        return found && (kind === 'secret' ? decoded(found.data) : { ...found.data, ...decoded(found.binaryData) });
      },
      accountToken: issued?.status.token ?? '',
    });
    void pod.run();
    return pod;
  }

  private async end({ metadata: { name, uid } }: Resource): Promise<void> {
    const entry = this.running.get(uid);
    if (entry !== undefined) entry.ending ??= entry.pod.stop('SIGTERM').then(() => this.running.delete(uid));
    else await this.plane.api('DELETE', `${this.base}/pods/${name}?gracePeriodSeconds=0`);
  }
}
