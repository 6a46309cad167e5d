import type * as FileSystem from 'node:fs';

/** What is wrong with one node's machine. */
export interface MachineFaults {
  /** Added to the wall clock. The monotonic clock is unaffected. */
  readonly clockShiftMs?: number;
  /** Added to every sync, and to every write that syncs. */
  readonly syncDelayMs?: number;
  /** Added to every synchronous read, as of a page that is not cached. */
  readonly readDelayMs?: number;
  /** The next sync fails with EIO. Later ones succeed, as they do on Linux after it has dropped the data. */
  readonly failsOneSync?: boolean;
  /** The size of the volume. A write that would extend the data directory beyond it fails with ENOSPC. */
  readonly capacityBytes?: number;
}

/** The ways in which the preloaded script can delay or fail a file system call. */
export type Hit = 'delayed-sync' | 'delayed-read' | 'failed-sync' | 'no-space';

export interface PreloadFiles {
  /** Holds `MachineFaults` as JSON. The drill replaces it while the node runs. */
  readonly faults: string;
  /** The preload appends a line with each `Hit`. */
  readonly hits: string;
  /** Only files below this directory are affected. */
  readonly dataDir: string;
}

type Callback = (error: Error | null, result?: unknown) => void;
type Call = (args: readonly unknown[], done: Callback) => void;

/**
 * Runs in a node's process before the node does, and replaces `Date.now` and the functions of `node:fs` that
 * a data directory is accessed with. Its source text is written to a file, so it must refer to nothing outside itself.
 */
function preload(fs: typeof FileSystem, files: PreloadFiles): void {
  const pollMs = 20;
  const read = (): MachineFaults => JSON.parse(fs.readFileSync(files.faults, 'utf8')) as MachineFaults;
  let faults = read();
  let hasFailed = false;
  setInterval(() => {
    try {
      faults = read();
    } catch {
      // The node may be out of file descriptors. The previous faults stay in force.
    }
  }, pollMs).unref();

  const now = Date.now;
  Date.now = () => now() + (faults.clockShiftMs ?? 0);

  const hits = fs.openSync(files.hits, 'a');
  const note = (hit: Hit): void => void fs.writeSync(hits, `${hit}\n`);
  const fail = (hit: Hit, code: string, done: Callback): void => {
    note(hit);
    setImmediate(done, Object.assign(new Error(`${code}: injected by a drill`), { code }));
  };
  const wrap = (name: string, around: (args: readonly unknown[], done: Callback, real: Call) => void): void => {
    const original = Reflect.get(fs, name) as (...args: unknown[]) => void;
    const real: Call = (args, done) => original(...args, done);
    const wrapped = (...args: unknown[]): void => around(args.slice(0, -1), args.at(-1) as Callback, real);
    // Copy the original function's properties, because `promisify` reads a symbol among them.
    Reflect.set(fs, name, Object.defineProperties(wrapped, Object.getOwnPropertyDescriptors(original)));
  };
  const sync = (args: readonly unknown[], done: Callback, real: Call): void => {
    if (faults.failsOneSync === true && !hasFailed) {
      hasFailed = true;
      return fail('failed-sync', 'EIO', done);
    }
    if (faults.syncDelayMs === undefined) return real(args, done);
    note('delayed-sync');
    setTimeout(real, faults.syncDelayMs, args, done);
  };

  /** The open files of the data directory, and whether their writes sync. */
  const open = new Map<unknown, boolean>();
  const isData = (path: unknown): boolean => String(path).startsWith(files.dataDir);
  wrap('open', (args, done, real) =>
    real(args, (error, fd) => {
      const [path, flags] = args;
      if (error === null && isData(path)) open.set(fd, typeof flags === 'number' && (flags & fs.constants.O_DSYNC) > 0);
      done(error, fd);
    }),
  );
  wrap('close', (args, done, real) => {
    // The callback is optional, so the last argument may be the descriptor.
    open.delete(typeof done === 'function' ? args[0] : done);
    real(args, done);
  });
  for (const name of ['fsync', 'fdatasync']) {
    wrap(name, (args, done, real) => (open.has(args[0]) ? sync(args, done, real) : real(args, done)));
  }
  const freeBytes = (capacityBytes: number): number => {
    const sizeOf = (file: string): number =>
      fs.statSync(`${files.dataDir}/${file}`, { throwIfNoEntry: false })?.size ?? 0;
    return Math.max(0, capacityBytes - fs.readdirSync(files.dataDir).reduce((sum, file) => sum + sizeOf(file), 0));
  };
  wrap('write', (args, done, real) => {
    const [fd, , , length, position] = args;
    if (faults.capacityBytes !== undefined && open.has(fd)) {
      const addedBytes = Number(position) + Number(length) - fs.fstatSync(Number(fd)).size;
      if (addedBytes > 0 && addedBytes > freeBytes(faults.capacityBytes)) return fail('no-space', 'ENOSPC', done);
    }
    return open.get(fd) === true ? sync(args, done, real) : real(args, done);
  });
  const observe = (name: string, after: (first: unknown, result: unknown) => void): void => {
    const original = Reflect.get(fs, name) as (...args: unknown[]) => unknown;
    Reflect.set(fs, name, (...args: unknown[]) => {
      const result = original(...args);
      after(args[0], result);
      return result;
    });
  };
  observe('openSync', (path, fd) => (isData(path) && String(path).endsWith('.pack') ? open.set(fd, false) : undefined));
  observe('closeSync', (fd) => open.delete(fd));
  const neverSignalled = new Int32Array(new SharedArrayBuffer(4));
  observe('readSync', (fd) => {
    if (faults.readDelayMs === undefined || !open.has(fd)) return;
    note('delayed-read');
    Atomics.wait(neverSignalled, 0, 0, faults.readDelayMs);
  });
  wrap('statfs', (args, done, real) =>
    real(args, (error, stats) => {
      if (error !== null || faults.capacityBytes === undefined || !isData(args[0])) return done(error, stats);
      const free = freeBytes(faults.capacityBytes);
      if (free === 0) note('no-space');
      const blocks = Math.max(1, faults.capacityBytes);
      done(null, { ...(stats as FileSystem.StatsFs), bsize: 1, blocks, bfree: free, bavail: free });
    }),
  );
}

/** The text of a CommonJS module for `node --require`. */
export const preloadSource = (files: PreloadFiles): string =>
  `(${preload.toString()})(require('node:fs'), ${JSON.stringify(files)});
require('node:module').syncBuiltinESMExports();
`;
