import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestProcess } from '../../support/process.ts';
import type { Container, PodSpec, Probe, Projection, Resource, Variable } from './chart.ts';

/** What a pod needs from the host that runs it. */
export interface PodHost {
  readonly directory: string;
  readonly address: string;
  /** Added to each container's variables. */
  readonly env: Readonly<Record<string, string>>;
  /** The directory that stands for `/app` in an image. */
  readonly appOf: (image: string) => string;
  /** The directory of a claim's volume. */
  readonly volumeOf: (claim: string) => string;
  /** The data of a secret or ConfigMap; undefined if it does not exist. */
  readonly dataOf: (kind: 'secret' | 'configMap', name: string) => Readonly<Record<string, string>> | undefined;
  readonly accountToken: string;
}

const restartPauseMs = 1500;
const probePauseMs = 250;

/**
 * Runs a pod's containers as local processes, in the order and with the variables and files that a kubelet gives them.
 */
export class LocalPod {
  readonly resource: Resource<PodSpec>;
  isReady = false;
  hasBeenReady = false;
  private readonly host: PodHost;
  /** In the order of their starts. */
  private readonly processes: (readonly [container: string, TestProcess])[] = [];
  private isStopped = false;

  constructor(resource: Resource<PodSpec>, host: PodHost) {
    this.resource = resource;
    this.host = host;
  }

  logs(container?: string): string {
    const wanted = this.processes.filter(([name]) => name === (container ?? name));
    return wanted.map(([name, { out, err }]) => `[${name}]\n${out}${err}`).join('');
  }

  /** The files that a container can read, outside the data volume. */
  filesOf(name: string): string[] {
    const mounts = this.resource.spec.containers.find((container) => container.name === name)?.volumeMounts ?? [];
    return mounts.flatMap((mount) => (mount.name === 'data' ? [] : readdirSync(this.pathOf(mount.name)))).sort();
  }

  /** Updates the volumes that come from the API server. Returns false while a required source is missing. */
  refreshVolumes(): boolean {
    return this.resource.spec.volumes.every((volume) => {
      const path = this.pathOf(volume.name);
      mkdirSync(path, { recursive: true });
      if (volume.emptyDir ?? volume.persistentVolumeClaim) return true;
      const sources = (volume.projected?.sources ?? [volume]).map((source) => this.project(source));
      if (sources.includes(null)) return false;
      const files: Record<string, string> = Object.assign({}, ...sources);
      for (const name of readdirSync(path)) if (!(name in files)) rmSync(join(path, name));
      for (const [name, text] of Object.entries(files)) {
        if (existsSync(join(path, name)) && readFileSync(join(path, name), 'utf8') === text) continue;
        writeFileSync(`${path}.new`, text);
        renameSync(`${path}.new`, join(path, name));
      }
      return true;
    });
  }

  async run(): Promise<void> {
    const { initContainers = [], containers } = this.resource.spec;
    await this.repeat(() => this.refreshVolumes(), probePauseMs);
    for (const container of initContainers) {
      if (container.restartPolicy === 'Always') {
        this.keepRunning(container);
        await this.repeat(() => this.probe(container, container.startupProbe), probePauseMs);
      } else await this.repeat(async () => (await this.start(container).ended).code === 0, restartPauseMs);
    }
    for (const container of containers) this.keepRunning(container);
    await this.repeat(async () => {
      const answers = await Promise.all(containers.map((each) => this.probe(each, each.readinessProbe)));
      this.isReady = answers.every(Boolean);
      this.hasBeenReady ||= this.isReady;
      return false;
    }, probePauseMs);
  }

  /** Kills a container, which then restarts. */
  async crash(container: string): Promise<void> {
    await this.processes.findLast(([name]) => name === container)?.[1].kill();
    this.isReady = false;
  }

  /** Stops the containers, the sidecars last. A graceful stop first waits for the hooks of those that have started. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    this.isStopped = true;
    for (const { lifecycle, ...container } of signal === 'SIGTERM' ? this.resource.spec.containers : []) {
      if (lifecycle === undefined || !this.processes.some(([name]) => name === container.name)) continue;
      await this.start({ ...container, name: 'hook', args: [], command: lifecycle.preStop.exec.command }).ended;
    }
    for (const [, running] of this.processes.toReversed()) {
      if (running.child.exitCode === null && running.child.signalCode === null) running.signalGroup(signal);
      await running.ended;
    }
  }

  private async repeat(isDone: () => boolean | Promise<boolean>, pauseMs: number): Promise<void> {
    while (!this.isStopped && !(await isDone())) await sleep(pauseMs);
  }

  private keepRunning(container: Container): void {
    void this.repeat(() => this.start(container).ended.then(() => false), restartPauseMs);
  }

  private pathOf(volume: string): string {
    const claim = this.resource.spec.volumes.find(({ name }) => name === volume)?.persistentVolumeClaim;
    return claim === undefined ? join(this.host.directory, volume) : this.host.volumeOf(claim.claimName);
  }

  private project({ secret, configMap, serviceAccountToken }: Projection): Record<string, string> | null {
    if (serviceAccountToken !== undefined) return { [serviceAccountToken.path]: this.host.accountToken };
    // Without either, it is the downward API, whose files no container reads.
    const { name, secretName, optional, items } = secret ?? configMap ?? { optional: true };
    const data = this.host.dataOf(secret ? 'secret' : 'configMap', name ?? secretName ?? '');
    if (data === undefined) return optional ? {} : null;
    const present = (items ?? Object.keys(data).map((key) => ({ key, path: key }))).filter(({ key }) => key in data);
    if (present.length < (items?.length ?? 0) && !optional) return null;
    return Object.fromEntries(present.map(({ key, path }) => [path, data[key] ?? '']));
  }

  /** Replaces the paths of the image and of the container's own mounts with local ones. */
  private localize({ image, volumeMounts }: Container, text: string): string {
    const paths = new Map(volumeMounts.map(({ name, mountPath }) => [mountPath, this.pathOf(name)]));
    paths.set('/app', this.host.appOf(image));
    const pattern = new RegExp(`(?<=^|[= ])(${[...paths.keys()].join('|')})(?=/|$)`, 'g');
    return text.replace(pattern, (path) => paths.get(path) ?? path);
  }

  private valueOf({ fieldRef, secretKeyRef }: NonNullable<Variable['valueFrom']>): string | undefined {
    if (secretKeyRef !== undefined) return this.host.dataOf('secret', secretKeyRef.name)?.[secretKeyRef.key];
    const { metadata, spec } = this.resource;
    const fields: Record<string, string | undefined> = {
      'metadata.name': metadata.name,
      'metadata.namespace': metadata.namespace,
      'spec.nodeName': spec.nodeName,
    };
    const path = fieldRef?.fieldPath ?? '';
    return fields[path] ?? metadata.labels?.[/^metadata\.labels\['(.+)'\]$/.exec(path)?.[1] ?? ''] ?? '';
  }

  private start(container: Container): TestProcess {
    const { directory, dataOf, appOf } = this.host;
    const secrets = (container.envFrom ?? []).map(({ secretRef }) => dataOf('secret', secretRef.name));
    const env: Record<string, string | undefined> = Object.assign({}, ...secrets);
    const expand = (text: string): string =>
      this.localize(
        container,
        text.replace(/\$\$|\$\((\w+)\)/g, (all, name?: string) => (name === undefined ? '$' : (env[name] ?? all))),
      );
    for (const { name, value = '', valueFrom } of container.env ?? [])
      env[name] = valueFrom === undefined ? expand(value) : this.valueOf(valueFrom);
    // The image's entry point, which is also on its PATH.
    const entry = join(appOf(container.image), 'packages/cli/bin/kimberlite.js');
    writeFileSync(join(directory, 'kimberlite.new'), `#!/bin/sh\nexec "${process.execPath}" "${entry}" "$@"\n`, {
      mode: 0o755,
    });
    renameSync(join(directory, 'kimberlite.new'), join(directory, 'kimberlite'));
    const [program = '', ...args] = [...(container.command ?? ['kimberlite']), ...(container.args ?? [])].map(expand);
    const local = { PATH: `${directory}:${process.env['PATH']}`, HOME: directory, TMPDIR: directory };
    const started = new TestProcess(program, args, {
      cwd: directory,
      env: { TEST_POD_ADDRESS: this.host.address, ...local, ...this.host.env, ...env },
    });
    this.processes.push([container.name, started]);
    return started;
  }

  private async probe(container: Container, { exec, httpGet }: Probe = {}): Promise<boolean> {
    if (exec !== undefined) {
      const [program = '', ...args] = exec.command.map((word) => this.localize(container, word));
      return (await new TestProcess(program, args).ended).code === 0;
    }
    if (httpGet === undefined) return true;
    const port = container.ports?.find(({ name }) => name === httpGet.port)?.containerPort;
    // A kubelet does not verify the certificate either.
    const options = { host: this.host.address, port, path: httpGet.path, agent: false, rejectUnauthorized: false };
    return new Promise((resolve) =>
      (httpGet.scheme === 'HTTPS' ? https : http)
        .get({ signal: AbortSignal.timeout(5000), ...options }, (response) =>
          resolve(response.resume().statusCode === 200),
        )
        .on('error', () => resolve(false)),
    );
  }
}
