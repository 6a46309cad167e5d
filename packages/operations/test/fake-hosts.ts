import { parseConfigText } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { Effect, HostRecord } from '../src/cluster/model.ts';
import type { HostControl, Ports } from '../src/cluster/ports.ts';
import { digestOf, layout } from '../src/hosts/index.ts';

type Files = Record<string, string | null>;

export interface FakeHost {
  isOn: boolean;
  files: Files;
  staged: Files;
  change: { effect: Effect; former: Files } | null;
  record: HostRecord | null;
  hasData: boolean;
  isEnabled: boolean;
  /** The node's process: the files with which it started, and those that it last read. */
  process: { started: Files; loaded: Files; answersAtMs: number; caughtUpAtMs: number } | null;
  /** Until this time the service counts as active, though its process is about to fail at its start. */
  failsAtMs?: number;
}

export const emptyHost = (): FakeHost => ({
  isOn: true,
  files: {},
  staged: {},
  change: null,
  record: null,
  hasData: false,
  isEnabled: false,
  process: null,
});

const parsed = new Map<string, Record<string, string> | null>();

export function configIn(files: Files): Record<string, string> | null {
  const text = files[layout.node.config] ?? '';
  if (!parsed.has(text)) parsed.set(text, parseConfigText(text, 'node.yaml').value ?? null);
  return parsed.get(text);
}

/**
 * Hosts, nodes and time for the engine of `cluster up`. It notes each breach of the engine's promises in `breaches`.
 */
export class FakeHosts {
  hosts: Record<string, FakeHost>;
  nowMs = Date.now();
  primary = 0;
  hasRun = false;
  /** Such as "restart db-1". */
  actions: string[] = [];
  readonly breaches: string[] = [];
  readonly aliases: Record<string, string> = {};
  /** How a node fails with some files. */
  fault: (files: Files) => 'check' | 'start' | 'reload' | 'module' | 'contact' | undefined = () => undefined;
  onAction: () => void = () => {};
  private readonly below: (count: number) => number;
  private isLocked = false;

  constructor(names: readonly string[], below: (count: number) => number) {
    this.hosts = Object.fromEntries(names.map((name) => [name, emptyHost()]));
    this.below = below;
  }

  /** The access of one command, which is killed at its remote operation number `killedAt`. */
  ports(killedAt = Number.POSITIVE_INFINITY): Ports {
    let operations = 0;
    const tick = async (): Promise<void> => {
      // Shuffles the steps that run in parallel.
      for (let delay = this.below(8); delay >= 0; delay--) await Promise.resolve();
      if (operations++ >= killedAt) throw fail('Killed', 'killed');
    };
    return {
      host: (name) => ({ name }),
      hostName: async (name) => this.aliases[name] ?? name,
      lock: async (hosts) => {
        if (this.isLocked) throw fail('ClusterLocked', 'locked');
        this.isLocked = true;
        const down = hosts.filter(({ name }) => !this.hostOf(name).isOn);
        return {
          guard: (host) => host,
          assertHeld: () => {},
          unreachable: new Map(down.map(({ name }) => [name, fail('HostUnreachable', `Cannot reach ${name}.`)])),
          release: async () => void (this.isLocked = false),
        };
      },
      control: ({ name }) => {
        const ticking = Object.entries(this.control(name, tick)).map(([key, operation]) => [
          key,
          (...args: unknown[]) => tick().then(() => operation(...args)),
        ]);
        return Object.fromEntries(ticking);
      },
      build: async () => ({ id: '0.6.0-000000000000', version: '0.6.0' }),
      status: () => tick().then(() => this.status()),
      nowMs: () => this.nowMs,
      pause: async (ms) => void (this.nowMs += ms),
      close: async () => {},
    };
  }

  private hostOf(name: string): FakeHost {
    return this.hosts[this.aliases[name] ?? name];
  }

  private working(): number[] {
    return Object.values(this.hosts).flatMap(({ isOn, process }, replica) =>
      isOn && process !== null && process.caughtUpAtMs <= this.nowMs ? replica : [],
    );
  }

  private spare(): number {
    return this.working().length - (Object.keys(this.hosts).length + 1) / 2;
  }

  private status() {
    const [hosts, working, canCommit] = [Object.values(this.hosts), this.working(), this.spare() >= 0];
    const voters = hosts.map((_, replica) => replica);
    if (canCommit && !working.includes(this.primary)) this.primary = working[0];
    const replicas = hosts.map(({ isOn, process }, replica) => {
      if (!isOn || process === null || process.answersAtMs > this.nowMs) return { replica, reachable: false };
      const fault = this.fault(process.loaded);
      const health = { contacts: fault === 'contact' ? [] : voters, isCaughtUp: working.includes(replica) };
      const warnings = fault === 'reload' ? [{ code: 'settings-reload-failed', message: 'refused' }] : [];
      if (fault === 'module') warnings.push({ code: 'functions-reload-failed', message: 'broken' });
      return { replica, reachable: true, status: 'normal', epoch: 0, view: 0, voters, health, warnings };
    });
    if (!replicas.some(({ reachable }) => reachable)) return 'connection refused';
    return { replicas, canCommit, primary: canCommit ? this.primary : null, canLose: Math.max(0, this.spare()) };
  }

  private start(name: string): void {
    const host = this.hostOf(name);
    const hadQuorum = this.spare() >= 0;
    host.process = null;
    if (hadQuorum && this.spare() < 0) this.breaches.push(`stopping ${name} cost the quorum`);
    const fault = this.fault(host.files);
    if (!host.hasData || fault === 'start') return;
    this.hasRun = true;
    const answersAtMs = this.nowMs + 1 + this.below(400);
    const caughtUpAtMs = fault === 'contact' ? Number.POSITIVE_INFINITY : answersAtMs + this.below(600);
    host.process = { started: { ...host.files }, loaded: { ...host.files }, answersAtMs, caughtUpAtMs };
  }

  private control(name: string, tick: () => Promise<void>): HostControl {
    const host = this.hostOf(name);
    const put = async (files: Files): Promise<void> => {
      for (const [path, content] of Object.entries(files)) {
        await tick();
        host.files[path] = content;
      }
    };
    const stateOf = (path: string) => ({
      owner: 'root',
      group: 'kimberlite',
      mode: 0o640,
      digest: digestOf(host.files[path]),
    });
    return {
      facts: () => ({
        record: host.record,
        config: configIn(host.files),
        hasData: host.hasData,
        nodePath: '/bin/node',
      }),
      fileStates: (paths) => new Map(paths.filter((path) => host.files[path]).map((path) => [path, stateOf(path)])),
      serviceFacts: () => ({
        isActive: host.process !== null || this.nowMs < host.failsAtMs,
        isEnabled: host.isEnabled,
        pending: host.change?.effect ?? null,
      }),
      writeRecord: (record) => void (host.record = record),
      stage: (_, files) => void (host.staged = Object.fromEntries(files.map(({ path, content }) => [path, content]))),
      checkStaged: () => {
        if (this.fault({ ...host.files, ...host.staged }) === 'check') throw fail('ConfigInvalid', 'refused');
      },
      commit: (_, files, effect) => {
        const former = Object.fromEntries(files.map(({ path }) => [path, host.files[path] ?? null]));
        host.change = { effect, former: { ...former, ...host.change?.former } };
        return put(host.staged);
      },
      revert: () => put(host.change.former),
      settle: () => void (host.change = null),
      service: (action) => {
        if (action === 'enable') return void (host.isEnabled = true);
        this.actions.push(`${action} ${name}`);
        if (action === 'restart' || (action === 'start' && host.process === null)) this.start(name);
        if (action === 'reload' && host.process === null) throw fail('ServiceFailed', 'not active, cannot reload');
        if (action === 'reload' && host.process.answersAtMs > this.nowMs) this.breaches.push(`SIGHUP ended ${name}`);
        if (action === 'reload') host.process.loaded = { ...host.files };
        this.onAction();
      },
      failure: (_, problem) => fail('ServiceFailed', problem),
      createData: async (dataDir, fill) => {
        await fill(dataDir);
        await tick();
        host.hasData = true;
      },
      format: () => {
        this.actions.push(`format ${name}`);
        if (this.hasRun || host.hasData) this.breaches.push(`formatted ${name}`);
      },
    };
  }
}
