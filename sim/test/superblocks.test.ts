import { expect, test } from 'vitest';
import { FixedWriter, seedRandom } from '@kimberlite/base';
import { watchDisk } from '../src/checkers/superblocks.ts';
import { SimDisk } from '../src/environment/disk.ts';

const copyBytes = 16_384;

/** A copy of a superblock as far as checkers read it. */
function copyOfView(view: number): Uint8Array {
  const writer = new FixedWriter(copyBytes);
  writer.raw(new Uint8Array(128)).u64(view).u64(view).u64(0).u64(0).u32(0).u32(0);
  return writer.bytes;
}

const done = (): void => {};

function writeCopies(disk: ReturnType<typeof watchDisk>, copies: readonly number[], view: number): void {
  for (const copy of copies) disk.write('superblock', copy * copyBytes, copyOfView(view), done);
}

function watched(): {
  readonly storage: SimDisk;
  readonly disk: ReturnType<typeof watchDisk>;
  readonly heard: number[];
} {
  const storage = new SimDisk({ schedule: (_, run) => run(), random: seedRandom(1) });
  const heard: number[] = [];
  const disk = watchDisk(storage, {
    wrote: () => {},
    superblockWritten: () => {},
    superblockSynced: ({ view }) => heard.push(view),
    wiped: () => {},
    removed: () => {},
    synced: null,
  });
  disk.create('superblock', 4 * copyBytes, () => {});
  disk.syncDirectory(() => {});
  writeCopies(disk, [0, 1, 2, 3], 5);
  disk.sync('superblock', done);
  return { storage, disk, heard };
}

test('a superblock is reported once the sync of its last copies has ended', () => {
  const { disk, heard } = watched();
  writeCopies(disk, [0, 1], 6);
  disk.sync('superblock', done);
  writeCopies(disk, [2, 3], 6);
  expect(heard).toEqual([5]);
  disk.sync('superblock', done);
  expect(heard).toEqual([5, 6]);
});

test('copies that outlived their process count once the next one has synced them', () => {
  const { storage, disk, heard } = watched();
  writeCopies(disk, [0, 1, 2, 3], 6);
  storage.nextCrashKeeps = 'everything';
  disk.crash();
  expect(heard).toEqual([5]);
  disk.sync('superblock', done);
  expect(heard).toEqual([5, 6]);
});

test('copies lost in a power failure never count', () => {
  const { storage, disk, heard } = watched();
  writeCopies(disk, [0, 1, 2, 3], 6);
  storage.nextCrashKeeps = 'nothing';
  disk.crash();
  disk.sync('superblock', done);
  expect(heard).toEqual([5]);
});

test('a write that was cut short counts once the copies it lacks are written', () => {
  const { disk, heard } = watched();
  writeCopies(disk, [0, 1], 6);
  disk.sync('superblock', done);
  disk.crash();
  disk.sync('superblock', done);
  expect(heard).toEqual([5]);
  writeCopies(disk, [2, 3], 6);
  disk.sync('superblock', done);
  expect(heard).toEqual([5, 6]);
});

test('an interrupted write that leaves no copy is never reported', () => {
  const { storage, disk, heard } = watched();
  writeCopies(disk, [0, 1], 6);
  disk.sync('superblock', done);
  disk.crash();
  // A misdirected write put one copy in the place of the other.
  storage.replaceBytes('superblock', 0, copyOfView(5));
  storage.replaceBytes('superblock', copyBytes, new Uint8Array(copyBytes));
  disk.sync('superblock', done);
  writeCopies(disk, [1], 5);
  disk.sync('superblock', done);
  expect(heard).toEqual([5]);
  writeCopies(disk, [0, 1, 2, 3], 7);
  disk.sync('superblock', done);
  expect(heard).toEqual([5, 7]);
});
