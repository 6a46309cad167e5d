import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { replayBackup } from '@kimberlite/backup';
import { expect, test, vi } from 'vitest';
import { ArchiveWriter } from '../../../packages/backup/src/network/archive-writer.ts';
import { basesOf, packFileName, readCatalog } from '../../../packages/backup/src/archive/catalog.ts';
import { prune } from '../../../packages/backup/src/network/retention.ts';
import { Workspace } from '../../../packages/backup/src/segments/workspace.ts';
import { OpenLog } from '../../../packages/log/src/log.ts';
import { cleanUp, trackConcurrentTests } from '../../support/cleanup.ts';
import { clientOf, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { followHere, restoreOne, singleNode, statusOf, workspace } from './fixture.ts';
import { behindProxy } from './proxy-fixture.ts';
import { archiveTo, storeWorkspace } from './store-fixture.ts';

trackConcurrentTests();

type Node = Awaited<ReturnType<typeof singleNode>>;

const secret = 'value-to-erase';
const packsIn = (path: string): string[] => readdirSync(path).filter((name) => name.startsWith('pack-'));

/** Gives tenant 1 many segments, and tenant 2 the secret. */
async function fill(node: Node): Promise<number> {
  await node.insert(20, 'x'.repeat(20_000));
  await node.db.createTenant({ tenantId: 2, name: 'two' });
  await node.db.tenant(2).createTable('t', { columns: { id: 'text' }, primaryKey: ['id'] });
  await node.db.tenant(2).table('t').insert({ id: secret });
  return node.checkpoint();
}

async function erase(node: Node): Promise<void> {
  const before = packsIn(node.config.dataDir);
  await node.db.exec({ type: 'DeleteTenant', tenantId: 2 });
  await node.checkpoint();
  await node.db.exec({ type: 'Compact' });
  await until('the node has erased', () => packsIn(node.config.dataDir).every((name) => !before.includes(name)));
}

async function addBase(space: ReturnType<typeof workspace>, node: Node, op: number) {
  const archiver = followHere(space, node, { baseEveryMs: 100 });
  await until('the base is verified', () => {
    if (archiver.error() !== null) throw archiver.error();
    return archiver.events.some(({ baseOp }) => baseOp >= op);
  });
  await archiver.stop();
  return archiver.events;
}

/** Counts the bytes of segments that the node sends. */
async function counted(beforeRequest?: (url: string) => Promise<void>) {
  const sent = { bytes: 0 };
  const count = (url: string, chunk: Buffer): Buffer => {
    if (url.startsWith('/backup/segments')) sent.bytes += chunk.length;
    return chunk;
  };
  return { sent, ...(await behindProxy(count, beforeRequest)) };
}

test.concurrent('a base fetches only its new segments, and shares no pack that holds a deleted tenant', async () => {
  const { space, node, sent } = await counted();
  const format = (): number => JSON.parse(readFileSync(space.path('archive', 'archive.json'), 'utf8')).format;
  await addBase(space, node, 0);
  expect(format()).toBe(1);
  await addBase(space, node, await fill(node));
  expect(format()).toBe(3);
  const wholeBytes = sent.bytes;
  await node.insert(1);
  await addBase(space, node, await node.checkpoint());
  expect((await space.json('inspect', 'archive', 'archive')).baseBytes).toBeLessThan(1.2 * wholeBytes);
  await node.db.exec({ type: 'DeleteTenant', tenantId: 2 });
  await addBase(space, node, await node.checkpoint());
  expect(sent.bytes).toBeLessThan(1.2 * wholeBytes);
  expect(space.filesWith('archive', secret)).toContainEqual(expect.stringMatching(/^pack-/));

  const writer = await ArchiveWriter.resume(space.path('archive'), expect.unreachable);
  const { stateHash } = await statusOf(node);
  const [, , kept, newest] = basesOf(writer.catalog);
  const branches = space.path(
    'archive',
    packFileName(newest.segments.packs.findLast(({ holds }) => holds === 'branches')),
  );
  renameSync(branches, space.path('away'));
  await expect(prune(writer, newest.timestamp)).rejects.toThrow('missing');
  expect(basesOf(writer.catalog)).toHaveLength(4);
  await prune(writer, kept.timestamp);
  expect(basesOf(writer.catalog)).toEqual([kept, newest]);
  renameSync(space.path('away'), branches);
  expect(await space.json('verify', 'archive')).toMatchObject({ ok: true, stateHash });
  await prune(writer, newest.timestamp);
  expect(space.filesWith('archive', secret)).toEqual([]);
  expect(await space.json('verify', 'archive')).toMatchObject({ ok: true, stateHash });
  expect(packsIn(space.path('archive'))).toHaveLength(newest.segments.packs.length);
});

test.concurrent('an encrypted store frees the packs of a deleted tenant too', async () => {
  const space = storeWorkspace({});
  await space.cli('backup', '--new-key', 'key');
  space.env['KIMBERLITE_BACKUP_KEY_FILE'] = space.path('key');
  const node = await singleNode(space);
  await fill(node);
  await space.cli('backup', 'archive', '--endpoints', node.endpoint);
  const first = packsIn(space.path('archive'));
  await node.db.exec({ type: 'DeleteTenant', tenantId: 2 });
  const op = await node.checkpoint();
  const run = async (text: string, ...flags: string[]): Promise<void> => {
    const archiver = archiveTo(space, 'archive', ['--endpoints', node.endpoint, ...flags]);
    await archiver.command.prints(text);
    await archiver.stop();
  };
  await run(`verified the base at op ${op}:`, '--base-every', '1s');
  await run('pruned to', '--retain', '1s');
  expect(packsIn(space.path('archive')).filter((name) => first.includes(name))).toEqual([]);
  expect(await space.json('verify', 'archive')).toMatchObject({
    ok: true,
    stateHash: (await statusOf(node)).stateHash,
  });
});

test.concurrent('a new base does not depend on a damaged pack', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await addBase(space, node, await fill(node));
  const [base] = basesOf(readCatalog(space.path('archive')).catalog);
  const file = packFileName(base.segments.packs.find(({ holds }) => holds === 'leaves'));
  writeFileSync(space.path('archive', file), readFileSync(space.path('archive', file)).subarray(0, -1));
  const position = await node.insert(1);
  const events = await addBase(space, node, await node.checkpoint());
  expect(events).toContainEqual({ event: 'problem', message: expect.stringContaining(file) });
  expect((await restoreOne(space, 'archive')).answer.position).toBeGreaterThanOrEqual(position);
  await prune(await ArchiveWriter.resume(space.path('archive'), expect.unreachable), Number.MAX_SAFE_INTEGER);
  expect((await space.json('verify', 'archive')).problems).toEqual([]);
});

test.concurrent('a download pins its root, and after an erasure moves on without the erased data', async () => {
  const pinRoots = vi.spyOn(OpenLog.prototype, 'pinRoots');
  cleanUp(() => pinRoots.mockRestore());
  const roots: (string | null)[] = [];
  let erasure: Promise<void> | undefined;
  const { space, node, sent, backup } = await counted(async (url) => {
    const [path, query] = url.split('?');
    if (path === '/backup/segments' && roots.push(new URLSearchParams(query).get('root')) >= 2)
      await (erasure ??= erase(node));
  });
  await fill(node);
  expect(await backup()).toMatchObject({ ok: true });
  expect((await space.json('verify', 'copy')).problems).toEqual([]);
  expect(pinRoots).toHaveBeenCalledWith([roots[0]]);
  expect(new Set(roots).size).toBe(2);
  expect(sent.bytes).toBeLessThan(1.2 * (await space.json('inspect', 'archive', 'copy')).baseBytes);
  expect(space.filesWith('copy', secret)).toEqual([]);
});

test.concurrent('a replay that outgrows its cache gives the same checkpoint, and a restored node has every row', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await fill(node);
  await node.insert(10, 'y'.repeat(20_000));
  await space.cli('backup', 'taken', '--endpoints', node.endpoint);
  renameSync(space.path('taken'), space.path('archive'));
  await node.running.stop();
  const reporter = { note: () => {}, progress: () => {}, endProgress: () => {} };
  const contentOf = (path: string, cacheBytes?: number) =>
    new Workspace(space.path('scratch'), cacheBytes).use(async (files) => {
      const createPack = vi.spyOn(files, 'createPack');
      const replay = await replayBackup(path, { reporter, workspace: files });
      if (cacheBytes !== undefined) expect(createPack).toHaveBeenCalled();
      return Buffer.concat([...replay.content()]).toString('hex');
    });
  for (const path of [space.path('archive'), node.config.dataDir])
    expect(await contentOf(path, 65_536)).toBe(await contentOf(path));
  expect(readdirSync(space.path('scratch'))).toEqual([]);

  const restored = await restoreOne(space, 'archive');
  expect((await space.json('verify', restored.node.config.dataDir)).problems).toEqual([]);
  await serve(restored.node);
  const { rows } = await (await clientOf([restored.node])).query({
    tenantId: 1,
    table: 't',
    aggregates: { n: 'count' },
  });
  expect(rows).toEqual([{ n: 30 }]);
});
