import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Disk } from '@kimberlite/log';
import { expect, it, onTestFinished } from 'vitest';
import { DiskMeter } from '../src/storage/disk-meter.ts';
import { createFileDisk } from '../src/storage/file-disk.ts';
import { createMemoryDisk } from '../src/storage/memory-disk.ts';
import { StorageWatch } from '../src/storage/storage-watch.ts';

async function nodeDisk() {
  const directory = fs.mkdtempSync(join(tmpdir(), 'kimberlite-read-'));
  const files = createFileDisk({ directory });
  onTestFinished(async () => {
    await new Promise<void>((done) => files.close(done));
    fs.rmSync(directory, { recursive: true });
  });
  return { directory, disk: new DiskMeter((await StorageWatch.open(directory, files)).disk).disk };
}

function read(disk: Disk, file: string, offset: number, lengthBytes: number): string | undefined {
  const into = Buffer.alloc(lengthBytes + 1).subarray(1);
  const result = disk.readNow?.(file, offset, into);
  return result?.ok === true ? into.toString() : result?.error.code;
}

it.each(['file', 'memory'])('a %s disk reads synchronously from the file that has the name now', async (kind) => {
  const disk = kind === 'file' ? (await nodeDisk()).disk : createMemoryDisk();
  for (const file of ['old', 'new']) {
    await new Promise((done) => disk.create(file, 0, done));
    await new Promise((done) => disk.append(file, Buffer.from(`-${file}`), done));
    expect([read(disk, file, 1, 3), read(disk, file, 1, 4)]).toEqual([file, 'short']);
  }
  await new Promise((done) => disk.rename('new', 'old', done));
  expect([read(disk, 'old', 1, 3), read(disk, 'new', 1, 3)]).toEqual(['new', 'missing']);
  await new Promise((done) => disk.remove('old', done));
  expect(read(disk, 'old', 1, 3)).toBe('missing');
});

it.runIf(process.platform === 'linux')('reads many files with a bounded number of descriptors', async () => {
  const { directory, disk } = await nodeDisk();
  const files = Array.from({ length: 600 }, (_, i) => `${100 + i}`);
  for (const file of files) fs.writeFileSync(join(directory, file), file);
  const before = fs.readdirSync('/proc/self/fd').length;
  for (let pass = 0; pass < 2; pass++) expect(files.map((file) => read(disk, file, 0, 3))).toEqual(files);
  expect(fs.readdirSync('/proc/self/fd').length - before).toBeLessThanOrEqual(512);
});
