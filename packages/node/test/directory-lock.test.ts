import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { isDirectoryLocked, lockDirectory } from '../src/storage/directory-lock.ts';
import { eventually } from './eventually.ts';

// The other process runs the built file, as a second node would.
const built = fileURLToPath(new URL('../dist/storage/directory-lock.js', import.meta.url));
const program = `
  const { lockDirectory } = await import(process.argv[1]);
  const locked = await lockDirectory(process.argv[2]);
  console.log(locked.ok ? 'locked' : locked.error.kind + ' ' + locked.error.pid);
  setInterval(() => {}, 1000);
`;

const namespaces = ['--map-root-user', '--net', '--mount'];
const ownPids = ['--pid', '--kill-child'];
const canUnshare = spawnSync('unshare', [...namespaces, ...ownPids, 'mount', '--bind', '/tmp', '/mnt']).status === 0;

describe('directory lock', () => {
  let directory: string;
  const children: ChildProcess[] = [];

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'kimberlite-lock-'));
  });
  afterEach(async () => {
    for (const child of children.splice(0)) child.kill('SIGKILL');
    await rm(directory, { recursive: true });
  });

  function otherProcess(
    container?: readonly string[],
  ): Promise<{ readonly child: ChildProcess; readonly output: string }> {
    const script = ['--input-type=module', '-e', program, built];
    // In a container the directory has another path.
    const mount = ['sh', '-c', 'mount --bind "$0" "$0/volume" && exec "$@" "$0/volume"', directory];
    const child =
      container === undefined
        ? spawn(process.execPath, [...script, directory])
        : spawn('unshare', [...container, ...mount, process.execPath, ...script]);
    children.push(child);
    return new Promise((resolve, reject) => {
      let errors = '';
      child.stderr.on('data', (text) => {
        errors += text;
      });
      child.on('exit', () => reject(new Error(errors)));
      child.stdout.on('data', (text) => resolve({ child, output: `${text}`.trim() }));
    });
  }

  const killed = (child: ChildProcess): Promise<void> =>
    new Promise((resolve) => {
      child.removeAllListeners('exit');
      child.on('exit', () => resolve());
      child.kill('SIGKILL');
    });

  const kindOf = async (place: string): Promise<string> => {
    const locked = await lockDirectory(place);
    if (!locked.ok) return locked.error.kind;
    await locked.value.release();
    return 'ok';
  };

  it("a second process is refused with the holder's pid, until the lock is released", async () => {
    const first = await lockDirectory(directory);
    if (!first.ok) throw new Error(first.error.message);
    const second = await lockDirectory(directory);
    expect(second.ok ? null : second.error).toMatchObject({ kind: 'in-use', pid: process.pid });
    expect(await isDirectoryLocked(directory)).toBe(true);
    const other = await otherProcess();
    expect(other.output).toBe(`in-use ${process.pid}`);
    await first.value.release();
    expect(await isDirectoryLocked(directory)).toBe(false);
    expect(await kindOf(directory)).toBe('ok');
  });

  it.runIf(process.platform === 'linux')(
    'can be released while a caller keeps its connection to the lock socket open',
    async () => {
      const locked = await lockDirectory(directory);
      if (!locked.ok) throw new Error(locked.error.message);
      const { dev, ino } = await stat(directory, { bigint: true });
      const caller = connect({ path: `\0kimberlite-${dev}-${ino}`, allowHalfOpen: true });
      onTestFinished(() => void caller.destroy());
      expect(String(await once(caller, 'data'))).toBe(String(process.pid));
      let released = false;
      void locked.value.release().then(() => {
        released = true;
      });
      await eventually('it is released', () => released);
    },
  );

  it('kill -9 of the holder frees it at once', async () => {
    const { child, output } = await otherProcess();
    expect(output).toBe('locked');
    const refused = await lockDirectory(directory);
    expect(refused.ok ? null : refused.error.pid).toBe(child.pid);
    await killed(child);
    expect(await kindOf(directory)).toBe('ok');
  });

  describe.runIf(canUnshare)('across containers (needs permission to run unshare)', () => {
    beforeEach(() => mkdir(join(directory, 'volume')));

    it('holds while the holder is paused, ends with kill -9, and leaves no file', async () => {
      const { child, output } = await otherProcess(namespaces);
      expect(output).toBe('locked');
      child.kill('SIGSTOP');
      expect([await kindOf(directory), await isDirectoryLocked(directory)]).toEqual(['in-use', true]);
      expect(await readdir(directory)).toEqual(['volume']);
      await killed(child);
      expect([await isDirectoryLocked(directory), await kindOf(directory)]).toEqual([false, 'ok']);
    });

    it('goes to exactly one of several simultaneous starts', async () => {
      const started = await Promise.all([1, 2, 3, 4].map(() => otherProcess([...namespaces, ...ownPids])));
      expect(started.map(({ output }) => output.split(' ')[0]).sort()).toEqual([
        'in-use',
        'in-use',
        'in-use',
        'locked',
      ]);
    });
  });

  it.runIf(process.platform === 'linux')('respects the lock of release 0.1.0', async () => {
    const { dev, ino } = await stat(directory, { bigint: true });
    const released = createServer((socket) => socket.end('1')).listen(`\0kimberlite-${dev}-${ino}`);
    onTestFinished(() => void released.close());
    await once(released, 'listening');
    expect(await kindOf(directory)).toBe('in-use');
  });

  it.runIf(process.platform === 'linux')('warns where flock does not work, and still holds locally', async () => {
    await writeFile(join(directory, 'flock'), '#!/bin/sh\necho No locks available >&2; exit 1', { mode: 0o755 });
    vi.stubEnv('PATH', directory);
    onTestFinished(() => void vi.unstubAllEnvs());
    const locked = await lockDirectory(directory);
    if (!locked.ok) throw new Error(locked.error.message);
    onTestFinished(locked.value.release);
    expect(locked.value.warning).toMatch(/other containers \(No locks available\); install/);
    expect(await kindOf(directory)).toBe('in-use');
  });

  it('holds when the directory is reached through a symlink', async () => {
    const first = await lockDirectory(directory);
    const link = `${directory}-link`;
    await symlink(directory, link);
    try {
      expect(await kindOf(link)).toBe('in-use');
    } finally {
      await rm(link);
    }
    if (first.ok) await first.value.release();
  });

  it('reports a missing directory, and a path that is not a directory', async () => {
    expect(await kindOf(join(directory, 'none'))).toBe('missing-directory');
    expect(await kindOf(built)).toBe('not-a-directory');
  });

  it('uses a file with the process id outside Linux', async () => {
    const place = join(directory, 'd');
    await mkdir(place);
    const first = await lockDirectory(place, { platform: 'darwin' });
    const second = await lockDirectory(place, { platform: 'darwin' });
    expect(second.ok ? null : second.error).toMatchObject({ kind: 'in-use', pid: process.pid });
    if (first.ok) await first.value.release();
    const third = await lockDirectory(place, { platform: 'darwin' });
    expect(third.ok).toBe(true);
  });
});
