import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { neverAborted } from '../src/objects/object-store.ts';
import { usableBytes, whileDiskAllows, withinDiskShare } from '../src/store/disk-share.ts';

const free = vi.hoisted(() => ({ bavail: 0, bsize: 2 ** 20 }));
vi.mock('node:fs', async (original) => ({ ...(await original<object>()), statfsSync: () => free }));

const disk = { spoolPath: '/spool', sharesDisk: true };
const endless = (signal: AbortSignal) => sleep(600_000, undefined as never, { signal });

test('a node keeps 4 GiB of a shared disk, or most of what a small one has', () => {
  expect([10_240, 4096, 400].map((mebibytes) => usableBytes(disk, mebibytes * 2 ** 20) / 2 ** 20)).toEqual([
    6144, 256, 100,
  ]);
  expect(usableBytes({ ...disk, sharesDisk: false }, 400)).toBe(400);
});

test('work that outgrows its share is stopped', async () => {
  free.bavail = 10_240;
  const work = withinDiskShare(disk, neverAborted, endless);
  free.bavail = 4000;
  await expect(work).rejects.toMatchObject({ report: { code: 'DiskLow' } });
});

test('fetching pauses until the unsent log is uploaded', async () => {
  free.bavail = 4096;
  let unsentBytes = 2 ** 30;
  const [stop, fetch] = [new AbortController(), vi.fn(endless)];
  const fetching = whileDiskAllows(disk, () => unsentBytes, stop.signal, fetch);
  const stopped = () => fetch.mock.calls.map(([signal]) => signal.aborted);
  await expect.poll(stopped).toEqual([true]);
  unsentBytes = 0;
  await expect.poll(stopped).toEqual([true, false]);
  stop.abort();
  await expect(fetching).rejects.toThrow('aborted');
});
