import * as fs from 'node:fs';
import * as net from 'node:net';
import * as os from 'node:os';
import * as path from 'node:path';
import { err, ok, type Result } from '@kimberlite/base';
import { flock, isFlocked } from './flock.ts';

// Two processes on one directory would each overwrite what the other acknowledged. The lock must end with its holder,
// even after a crash. On Linux a node takes two locks. The kernel frees both with the process, and
// neither leaves anything in the directory:
// - A listening socket in the abstract namespace, named after the directory's device and inode. It reports the holder's
//   process id and is the only lock that release 0.1.0 knows, but it is visible in one network namespace only.
// - flock(2) on the directory itself, which holds across all namespaces of a machine.

export interface DirectoryLock {
  readonly release: () => Promise<void>;
  /** A warning for the operator if the lock does not exclude nodes in other containers. */
  readonly warning?: string;
}

export interface DirectoryLockError {
  readonly kind: 'in-use' | 'missing-directory' | 'not-a-directory' | 'unwritable' | 'io';
  readonly message: string;
  /** Process that holds the lock, when it answered. */
  readonly pid?: number;
}

/** How long the holder has to report its process id. A suspended one never does. */
const answerTimeoutMs = 500;
const lockFile = 'lock';

type LockResult = Result<DirectoryLock, DirectoryLockError>;

function inUse(directory: string, pid: number | null): LockResult {
  const holder = pid === null ? 'another process, possibly in another container' : `process ${pid}`;
  const message = `${directory} is in use by ${holder}. Stop that node first, or give this one a data directory of its own.`;
  return err(pid === null ? { kind: 'in-use', message } : { kind: 'in-use', message, pid });
}

function failure(directory: string, cause: NodeJS.ErrnoException): LockResult {
  if (cause.code === 'ENOENT') {
    return err({
      kind: 'missing-directory',
      message: `${directory} does not exist. For a new node, run "kimberlite format". If this node had data, check that its volume is mounted. If the data is lost, run "kimberlite recover", never format.`,
    });
  }
  if (cause.code === 'EACCES' || cause.code === 'EPERM' || cause.code === 'EROFS') {
    return err({
      kind: 'unwritable',
      message: `${directory} cannot be written: ${cause.message}. Check its owner and mount.`,
    });
  }
  return err({ kind: 'io', message: `${directory} cannot be locked: ${cause.message}` });
}

const abstractName = (stats: fs.BigIntStats): string => `\0kimberlite-${stats.dev}-${stats.ino}`;

function askHolder(name: string): Promise<number | null> {
  return new Promise((resolve) => {
    const socket = net.connect({ path: name });
    let text = '';
    const finish = (): void => {
      socket.destroy();
      const pid = Number(text);
      resolve(Number.isInteger(pid) && pid > 0 ? pid : null);
    };
    socket.setEncoding('utf8');
    socket.setTimeout(answerTimeoutMs, finish);
    socket.on('data', (piece: string) => {
      // A process id has few digits. Bound what any other program may send.
      text = (text + piece).slice(0, 16);
    });
    socket.on('end', finish);
    socket.on('error', finish);
  });
}

function listen(name: string): Promise<Result<net.Server, NodeJS.ErrnoException>> {
  return new Promise((resolve) => {
    const server = net.createServer((socket) => {
      socket.on('error', () => {});
      // Close from this side: a suspended caller never would, and the release waits for all connections.
      socket.end(`${process.pid}`, () => socket.destroy());
    });
    server.once('error', (cause: NodeJS.ErrnoException) => resolve(err(cause)));
    // Listen with `exclusive`, or workers of Node's `cluster` module would share the socket and all get the lock.
    server.listen({ path: name, exclusive: true }, () => {
      server.unref();
      resolve(ok(server));
    });
  });
}

async function lockBySocket(directory: string, stats: fs.BigIntStats): Promise<LockResult> {
  const name = abstractName(stats);
  const listening = await listen(name);
  if (listening.ok) {
    const server = listening.value;
    return ok({ release: () => new Promise((resolve) => void server.close(() => resolve())) });
  }
  if (listening.error.code === 'EADDRINUSE') return inUse(directory, await askHolder(name));
  return failure(directory, listening.error);
}

async function lockOnLinux(directory: string, stats: fs.BigIntStats): Promise<LockResult> {
  const socket = await lockBySocket(directory, stats);
  if (!socket.ok) return socket;
  const locked = await flock(directory).catch(async (cause: unknown) => {
    await socket.value.release();
    throw cause;
  });
  if (locked.type === 'busy') {
    await socket.value.release();
    return inUse(directory, null);
  }
  if (locked.type === 'unavailable') {
    const fix = 'install `flock` (util-linux or BusyBox) and use a file system that supports it';
    const warning = `${directory} is not locked against nodes in other containers (${locked.reason}); ${fix}`;
    return ok({ warning, release: socket.value.release });
  }
  const release = (): Promise<void> => {
    locked.release();
    return socket.value.release();
  };
  // Release only once, because the descriptor's number may belong to another file afterwards.
  let released: Promise<void> | undefined;
  return ok({ release: () => (released ??= release()) });
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (cause) {
    return cause instanceof Error && 'code' in cause && cause.code === 'EPERM';
  }
}

/** The lock outside Linux: a file with the holder's process id, which is taken over once that process has ended. */
async function lockByFile(directory: string): Promise<LockResult> {
  const file = path.join(directory, lockFile);
  for (let attempt = 0; attempt < 2; attempt++) {
    try {
      await fs.promises.writeFile(file, `${process.pid}`, { flag: 'wx' });
      return ok({ release: () => fs.promises.rm(file, { force: true }) });
    } catch (cause) {
      if (!(cause instanceof Error)) throw cause;
      const failed: NodeJS.ErrnoException = cause;
      if (failed.code !== 'EEXIST') return failure(directory, failed);
      const pid = Number(await fs.promises.readFile(file, 'utf8').catch(() => ''));
      if (Number.isInteger(pid) && pid > 0 && isAlive(pid)) return inUse(directory, pid);
      await fs.promises.rm(file, { force: true });
    }
  }
  return inUse(directory, null);
}

/** Locks the directory until it is released or this process ends. */
export async function lockDirectory(
  directory: string,
  options: { readonly platform?: NodeJS.Platform } = {},
): Promise<LockResult> {
  try {
    const stats = await fs.promises.stat(directory, { bigint: true });
    if (!stats.isDirectory()) return err({ kind: 'not-a-directory', message: `${directory} is not a directory.` });
    await fs.promises.access(directory, fs.constants.R_OK | fs.constants.W_OK | fs.constants.X_OK);
    return (options.platform ?? os.platform()) === 'linux'
      ? await lockOnLinux(directory, stats)
      : await lockByFile(directory);
  } catch (cause) {
    if (cause instanceof Error) return failure(directory, cause);
    throw cause;
  }
}

/** Tests the socket lock without taking it, so that a node that starts meanwhile is not refused. */
function isListening(name: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = net.connect({ path: name });
    // The operating system accepts the connection, so a suspended holder is detected too.
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}

/** Returns whether a process has locked the directory. If so, readers should expect partly written files. */
export async function isDirectoryLocked(
  directory: string,
  options: { readonly platform?: NodeJS.Platform } = {},
): Promise<boolean> {
  if ((options.platform ?? os.platform()) === 'linux') {
    const stats = await fs.promises.stat(directory, { bigint: true }).catch(() => null);
    if (stats === null) return false;
    return (await isListening(abstractName(stats))) || isFlocked(directory).catch(() => false);
  }
  const pid = Number(await fs.promises.readFile(path.join(directory, lockFile), 'utf8').catch(() => ''));
  return Number.isInteger(pid) && pid > 0 && isAlive(pid);
}
