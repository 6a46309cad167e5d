import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { NodeActions } from '../src/actions/node-actions.ts';
import { NodeReleases } from '../src/releases/node-releases.ts';
import { ReleaseFiles } from '../src/releases/release-files.ts';
import { decodeHead, packRelease, shortId } from '../src/releases/release-format.ts';
import { ReleaseState } from '../src/releases/release-state.ts';
import { Site } from '../src/site/site.ts';

afterEach(() => void vi.useRealTimers().restoreAllMocks());

const releaseOf = (...names: string[]) =>
  packRelease({ entry: 'app.js', imports: [] }, new Map(names.map((name) => [`site/${name}`, Buffer.from(name)])));
const [first, second] = [releaseOf('a.js'), releaseOf('b.js', 'docs/index.html')];
const read = async (name: string) => first.chunks.get(name) ?? second.chunks.get(name);

test('a node that cannot load its release gives up a primary role that it gets between two attempts', async () => {
  vi.useFakeTimers();
  vi.spyOn(ReleaseState.prototype, 'head').mockReturnValue(decodeHead(undefined));
  vi.spyOn(ReleaseFiles.prototype, 'removeOthers').mockResolvedValue();
  const stage = vi.fn(() => Promise.reject(new Error('a package is missing')));
  let isPrimary = false;
  new NodeReleases({
    functions: { stage, adopt: async () => {} },
    useSites: () => {},
    isPrimary: () => isPrimary,
    stepDown: () => (isPrimary = false),
    logger: { write: () => {} },
    closed: new AbortController().signal,
  }).start();
  while (stage.mock.calls.length < 3) await vi.advanceTimersByTimeAsync(100);
  // The second time, the other nodes cannot load it either, and have handed the role back.
  for (const staysPrimary of [false, true]) {
    isPrimary = true;
    await vi.advanceTimersByTimeAsync(100);
    expect(isPrimary).toBe(staysPrimary);
  }
});

test('a node that allows deploys leaves memory to the actions of a release that it has yet to load', () => {
  const metrics = { count: () => {}, watchGauge: () => {} };
  const bytesWith = (deploys, startedActionsProcess) =>
    new NodeActions({ config: { deploys, startedActionsProcess, actionMemoryBytes: 1000 }, metrics }).memoryBytes;
  expect([bytesWith('deny'), bytesWith('allow', 'shared')]).toEqual([0, 1000]);
  // The release may name an edition, whose started actions have their own process.
  expect(bytesWith('allow')).toBe(2000);
});

test('the files of an earlier process make space before a release is unpacked', async () => {
  const root = directoryForTest();
  await new ReleaseFiles(root, read).unpack(first.id);
  await new ReleaseFiles(root, read).unpack(second.id);
  expect(readdirSync(root)).toEqual([shortId(second.id)]);
});

test('a release that cannot be unpacked leaves no files', async () => {
  const root = directoryForTest();
  const failing = async (name: string) =>
    String(await read(name)) === 'docs/index.html' ? Promise.reject(new Error('no space')) : read(name);
  await expect(new ReleaseFiles(root, failing).unpack(second.id)).rejects.toThrow('no space');
  expect(readdirSync(root)).toEqual([]);
});

test('the site looks on disk only for the files that its releases have', async () => {
  const files = new ReleaseFiles(directoryForTest(), read);
  for (const { id } of [first, second]) writeFileSync(join((await files.unpack(id)).directory, 'site/stray'), '');
  const site = new Site(() => undefined);
  site.use(files.sitesOf([second.id, first.id]));
  const found = await Promise.all(['a.js', 'docs', 'stray'].map((name) => site.find(name, () => true)));
  expect(found.map((file) => file?.name)).toEqual(['a.js', 'docs/index.html', undefined]);
});
