// Measures a host before Kimberlite is installed there, with a small program that its Node.js runs.
import type { Address } from '@kimberlite/node';
import type { Host, Session } from '../hosts/index.ts';

/** The program ends after this time at the latest, and otherwise with its connection. */
const lifetimeMs = 60_000;
export const dialTimeoutMs = 5000;
const clockSamples = 5;

export interface Disk {
  /** The path that was asked for, or its nearest parent that exists. */
  readonly directory: string;
  readonly device: number;
  readonly freeBytes: number;
}

/** The disks that a host's services write to. */
export interface Disks {
  readonly data: Disk;
  /** Holds the archiver's spool. */
  readonly spool: Disk;
  readonly builds: Disk;
  readonly config: Disk;
  /** The size of the files in which the node keeps its state, without its log. */
  readonly stateBytes: number;
  /** The size of what an interrupted restore has left, which the next one deletes first. */
  readonly leftoverBytes: number;
}

export interface Machine {
  readonly memoryBytes: number;
  /** The data directory, or its nearest parent that exists. */
  readonly directory: string;
  readonly freeBytes: number;
  readonly isInMemory: boolean;
  /** Whether the clock is synchronized. It is assumed to be, unless systemd reports that it is not. */
  readonly isClockSynchronized: boolean;
}

/** The functions that the probe program offers on a host. A `string` in a result is an error code. */
interface Calls {
  now(): number;
  machine(dataDir: string): Machine;
  disks(paths: Record<'data' | 'spool' | 'builds' | 'config', string>, workDir: string | null): Disks;
  /** The median time of a small durable write. */
  syncMs(directory: string): number | string;
  /** Answers each connection with `greeting`, until the program ends. */
  listen(addresses: readonly Address[], greeting: string): readonly (string | null)[];
  dial(addresses: readonly Address[]): readonly (string | null)[];
}

const program = `
const [fs, net, os, path] = ['fs', 'net', 'os', 'path'].map((name) => require('node:' + name));
const forEach = (addresses, start) =>
  Promise.all(addresses.map((each) => new Promise((end) => start(each, end).on('error', ({ code }) => end(String(code))))));
const diskAt = (directory) => {
  while (!fs.existsSync(directory)) directory = path.dirname(directory);
  const { bavail, bsize, type } = fs.statfsSync(directory);
  return { directory, device: fs.statSync(directory).dev, freeBytes: bavail * bsize, type };
};
const bytesIn = (directory, suffix, recursive) =>
  (directory !== null && fs.existsSync(directory) ? fs.readdirSync(directory, { recursive }) : [])
    .filter((name) => name.endsWith(suffix))
    .reduce((sum, name) => sum + (fs.statSync(path.join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
const calls = {
  now: Date.now,
  disks: (paths, workDir) => ({
    ...Object.fromEntries(Object.entries(paths).map(([use, each]) => [use, diskAt(each)])),
    stateBytes: bytesIn(paths.data, '.pack', false),
    leftoverBytes: bytesIn(workDir, '', true),
  }),
  machine(dataDir) {
    const { directory, freeBytes, type } = diskAt(dataDir);
    const time = require('node:child_process').spawnSync('timedatectl', ['show'], { timeout: 5000 });
    const isClockSynchronized = !String(time.stdout).includes('NTPSynchronized=no');
    const tmpfs = 0x01021994;
    return { memoryBytes: os.totalmem(), directory, freeBytes, isInMemory: type === tmpfs, isClockSynchronized };
  },
  syncMs(directory) {
    try {
      const name = path.join(directory, '.kimberlite-probe-' + process.pid);
      const file = fs.openSync(name, 'wx', 0o600);
      fs.unlinkSync(name);
      const times = [];
      for (const untilMs = performance.now() + 2000; times.length < 21 && performance.now() < untilMs; ) {
        const startMs = performance.now();
        fs.writeSync(file, Buffer.alloc(4096, times.length + 1), 0, 4096, 0);
        fs.fdatasyncSync(file);
        times.push(performance.now() - startMs);
      }
      return times.sort((a, b) => a - b)[times.length >> 1];
    } catch ({ code }) {
      return String(code);
    }
  },
  listen: (addresses, greeting) =>
    forEach(addresses, ({ host, port }, end) =>
      net
        .createServer((socket) => socket.on('error', () => {}).resume().end(greeting))
        .listen({ port, host: host === '::' ? undefined : host }, () => end(null))),
  dial: (addresses) =>
    forEach(addresses, (address, end) => {
      setTimeout(end, ${dialTimeoutMs}, 'ETIMEDOUT');
      const socket = net.connect(address, () => (socket.destroy(), end(null)));
      return socket;
    }),
};
require('node:readline').createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', async (line) => {
  const [name, ...args] = JSON.parse(line);
  console.log('answer ' + JSON.stringify(await calls[name](...args)));
});`;

/** How far a host's clock is ahead of this machine's. A slow connection widens the range, but never shifts it. */
export interface ClockRange {
  readonly minMs: number;
  readonly maxMs: number;
}

export class Probe {
  private readonly session: Session;
  private onAnswer: (json: string) => void = () => {};

  constructor(host: Host, nodePath: string) {
    const command = ['timeout', '-s', 'KILL', String(lifetimeMs / 1000), nodePath, '-e', program];
    this.session = host.open(command, (line) => {
      if (line.startsWith('answer ')) this.onAnswer(line.slice('answer '.length));
    });
    const timer = setTimeout(() => this.session.close(), lifetimeMs);
    void this.session.ended.then(() => clearTimeout(timer));
  }

  /** Calls a function of the probe on the host. Calls must not overlap. Returns undefined if the probe has ended. */
  async call<Name extends keyof Calls>(
    name: Name,
    ...args: Parameters<Calls[Name]>
  ): Promise<ReturnType<Calls[Name]> | undefined> {
    const answer = new Promise<string>((resolve) => (this.onAnswer = resolve));
    this.session.send(JSON.stringify([name, ...args]));
    const json = await Promise.race([answer, this.session.ended]);
    try {
      return JSON.parse(json ?? '');
    } catch {
      return undefined;
    }
  }

  async clock(): Promise<ClockRange> {
    let [minMs, maxMs] = [-Infinity, Infinity];
    for (let sample = 0; sample < clockSamples; sample++) {
      const sentMs = Date.now();
      const theirMs = await this.call('now');
      if (theirMs !== undefined)
        [minMs, maxMs] = [Math.max(minMs, theirMs - Date.now()), Math.min(maxMs, theirMs - sentMs)];
    }
    return { minMs, maxMs };
  }

  /** Ends the probe, and resolves once the ports on which it listened are free again. */
  close(): Promise<void> {
    this.session.close();
    return this.session.ended;
  }
}
