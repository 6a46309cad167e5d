import fs, { readdirSync, rmSync, statSync, truncateSync, utimesSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { basesOf, packFileName, readCatalog } from '../../../packages/backup/src/archive/catalog.ts';
import { openDestination } from '../../../packages/backup/src/store/destination.ts';
import { neverAborted } from '../../../packages/backup/src/objects/object-store.ts';
import { openSpool } from '../../../packages/backup/src/store/open-spool.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { followHere, singleNode, workspace } from './fixture.ts';

function reportFull(fullPath: string): void {
  const { statfsSync } = fs;
  const spy = vi.spyOn(fs, 'statfsSync');
  spy.mockImplementation((path) => ({ ...statfsSync(path), ...(path === fullPath && { bavail: 0 }) }));
  syncBuiltinESMExports();
  cleanUp(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

/** A store with one base. It is a directory, whose transfers are counted. */
async function archived() {
  const space = workspace();
  const node = await singleNode(space);
  await node.insert(40, 'x'.repeat(20_000));
  const warn = vi.fn();
  const access = { env: {}, keys: null, usesMetadata: false, spoolDir: space.path('spool'), warn };
  const destination = await openDestination(space.path('store'), access, {});
  cleanUp(destination.close);
  const [read, write] = [vi.spyOn(destination.store, 'read'), vi.spyOn(destination.store, 'write')];
  const spool = await openSpool(destination, { isFollowing: true, expect: async () => {} }, neverAborted);
  /** Changes a row, takes a base and prunes the earlier one. Returns the packs' transfers. */
  const advance = async () => {
    await node.insert(1);
    const op = await node.checkpoint();
    for (const spy of [read, write]) spy.mockClear();
    const archiver = followHere(space, node, { path: spool.path, spool, baseEveryMs: 100, retainMs: 1 });
    await until('only the new base is left', () => {
      if (archiver.error() !== null) throw archiver.error();
      return archiver.saw('base') && basesOf(readCatalog(spool.path).catalog)[0].op >= op;
    });
    await archiver.stop();
    expect((await space.json('verify', 'store')).problems).toEqual([]);
    return {
      downloaded: read.mock.calls.map(([name]) => name).join(),
      uploadedBytes: write.mock.calls.reduce(
        (sum, [name, , , bytes]) => sum + (name.startsWith('pack-') ? bytes : 0),
        0,
      ),
    };
  };
  await advance();
  const newestPacks = () => basesOf(readCatalog(spool.path).catalog).at(-1).segments.packs;
  const file = packFileName(newestPacks().find(({ holds }) => holds === 'leaves'));
  const copy = join(spool.path, file);
  const objects = () =>
    readdirSync(space.path('store')).flatMap((name) => (name.startsWith(file) ? space.path('store', name) : []));
  return { spool, warn, advance, file, copy, objects, wholeBytes: statSync(copy).size };
}

test('a base and its pruning transfer no shared pack, unless the spool is too small', async () => {
  const { spool, warn, advance, file, wholeBytes } = await archived();
  const { downloaded, uploadedBytes } = await advance();
  expect(downloaded).not.toContain(file);
  expect(uploadedBytes).toBeLessThan(wholeBytes / 10);
  expect(warn).not.toHaveBeenCalled();

  reportFull(spool.path);
  expect((await advance()).uploadedBytes).toBeGreaterThan(wholeBytes);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('no space for two bases'));
});

test('the spool and the store repair a shared pack from each other', async () => {
  const { warn, advance, file, copy, objects, wholeBytes } = await archived();
  truncateSync(copy, 100);
  expect((await advance()).uploadedBytes).toBeLessThan(wholeBytes / 10);
  for (const object of objects()) rmSync(object);
  await advance();
  for (const object of objects()) truncateSync(object, 100);
  utimesSync(copy, 0, 0);
  await advance();
  const warning = [expect.stringContaining(`${file} is missing or damaged`)];
  expect(warn.mock.calls).toEqual([warning, warning]);
});
