import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Result } from '@kimberlite/base';
import type { DiskError } from '@kimberlite/log';
import { afterEach, expect, it, vi } from 'vitest';
import { createFileDisk } from '../src/storage/file-disk.ts';

const openNow = fs.open;

afterEach(() => {
  fs.open = openNow;
  syncBuiltinESMExports();
});

/** Delays the callbacks of `fs.open` until `release` is called. */
function holdOpened() {
  const held: (() => void)[] = [];
  let started = 0;
  const open = (path: string, flags: number, opened: (cause: Error | null, fd: number) => void): void => {
    started++;
    openNow(path, flags, (cause, fd) => void held.push(() => opened(cause, fd)));
  };
  fs.open = open as typeof fs.open;
  syncBuiltinESMExports();
  const release = (): void => {
    fs.open = openNow;
    syncBuiltinESMExports();
    for (const callback of held) callback();
  };
  return { release, areAllHeld: () => started > 0 && held.length === started };
}

const call = <T>(start: (done: (result: Result<T, DiskError>) => void) => void): Promise<Result<T, DiskError>> =>
  new Promise(start);

it('a file that is replaced or removed while it is being opened is not cached under its old name', async () => {
  const directory = fs.mkdtempSync(join(tmpdir(), 'kimberlite-file-disk-'));
  for (const name of ['old', 'new', 'gone']) fs.writeFileSync(join(directory, name), name);
  const disk = createFileDisk({ directory });
  const textOf = async (file: string): Promise<string> => {
    const read = await call<Uint8Array>((done) => disk.read(file, 0, 3, done));
    return read.ok ? new TextDecoder().decode(read.value) : read.error.code;
  };
  const opens = holdOpened();
  const before = [textOf('old'), textOf('old'), textOf('gone')];
  await vi.waitUntil(opens.areAllHeld, { timeout: 10_000 });
  expect((await call<void>((done) => disk.rename('new', 'old', done))).ok).toBe(true);
  expect((await call<void>((done) => disk.remove('gone', done))).ok).toBe(true);
  opens.release();
  expect(await Promise.all(before)).toEqual(['old', 'old', 'gon']);
  expect([await textOf('old'), await textOf('gone')]).toEqual(['new', 'missing']);
  await new Promise<void>((resolve) => disk.close(resolve));
  fs.rmSync(directory, { recursive: true });
});

it.runIf(process.platform === 'linux')('a file system that reports no size counts as having free space', async () => {
  const disk = createFileDisk({ directory: '/proc', readOnly: true });
  expect(fs.statfsSync('/proc').blocks).toBe(0);
  expect(await call<number>((done) => disk.free(done))).toMatchObject({ ok: true, value: Number.MAX_SAFE_INTEGER });
});
