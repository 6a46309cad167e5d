import { readdirSync, renameSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readCatalog, writeCatalog } from '../../../packages/backup/src/archive/catalog.ts';
import { clientOf, createTable, formatSmall, type PlannedNode, planNodes, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { eraseLog, followHere, metricOf, singleNode, statusOf, workspace, type Workspace } from './fixture.ts';

const settings = { checkpointInterval: '16', failureTimeoutMs: '2000' };

const warningsOf = async (node: PlannedNode): Promise<Record<string, string>> =>
  Object.fromEntries((await statusOf(node)).warnings.map(({ code, message }) => [code, message]));

/** Runs an archiver until it has the node's log, and returns its gaps. */
async function archiveOnce(space: Workspace, node: PlannedNode) {
  const { commit } = await statusOf(node);
  const archiver = followHere(space, node);
  await until('the archive is current', async () => {
    if (archiver.error() !== null) throw archiver.error();
    const { ranges = [] } = await space.json('inspect', 'archive', 'archive');
    return ranges.at(-1)?.lastOp >= commit;
  });
  await archiver.stop();
  return archiver.events.filter(({ event }) => event === 'gap');
}

/** Overwrites a row until the node has trimmed a whole log file. */
async function fillLogFile(node: Awaited<ReturnType<typeof singleNode>>): Promise<void> {
  const table = node.db.tenant(1).table('t');
  for (let i = 0; i < 400; i++) await table.upsert({ id: 0, text: `${i}`.padEnd(12_000, 'x') });
  await until('a log file is held', async () => (await metricOf(node, 'archive_held_bytes')) > 0);
}

const isReleased = async (node: PlannedNode) => !readdirSync(node.config.dataDir).includes('segment-00000001.wal');

test('a node holds its log for a stopped archiver across a restart, also if the archive moves', async () => {
  const [space, elsewhere] = [workspace(), workspace()];
  const node = await singleNode(space, { ...settings, archiveHoldBytes: String(6 * 2 ** 20) });
  const status = () => space.cli('status', '--check', '--endpoints', node.endpoint);
  expect(await status()).toMatchObject({ code: 0, out: expect.stringContaining('No backup') });
  await archiveOnce(space, node);
  await fillLogFile(node);
  await node.running.stop();
  await serve(node);
  await node.insert(1);

  const { code, out } = await status();
  expect(code).toBe(0);
  expect(out).toMatch(/archiver-stopped.*holds 4 of at most 6 MiB.*\n.*archive-hold-filling/);
  expect(out).not.toContain('No backup');

  renameSync(space.path('archive'), elsewhere.path('archive'));
  expect(await archiveOnce(elsewhere, node)).toEqual([]);
  expect(await elsewhere.json('verify', 'archive')).toMatchObject({ ok: true, gaps: [] });
  followHere(elsewhere, node);
  await until('the warnings clear', async () => Object.keys(await warningsOf(node)).length === 0);
  await until('the file is deleted', () => isReleased(node));
});

test('an erasure does not wait for a stopped archiver, and status says so', async () => {
  const space = workspace();
  const node = await singleNode(space, settings);
  await archiveOnce(space, node);
  await fillLogFile(node);
  await eraseLog(node);
  await until('the file is deleted', () => isReleased(node));
  await until('the gap is announced', async () => (await warningsOf(node))['archiver-stopped'].includes('gap'));
});

test('every node holds the log, until the operator retires the archive', async () => {
  const space = workspace();
  const nodes = await planNodes(space.path(), 3, settings);
  for (const { config } of nodes) await formatSmall(config);
  const running = await Promise.all(nodes.map((node) => serve(node)));
  const table = await createTable(await clientOf(nodes));
  await archiveOnce(space, nodes[0]);
  const { primary } = await space.json('status', '--endpoints', nodes[0].endpoint);
  const other = nodes[(primary + 1) % 3];
  await running[primary].stop();
  for (let id = 0; id < 120; id++) await table.insert({ id });
  expect(await archiveOnce(space, other)).toEqual([]);

  const retire = (name: string) => space.cli('backup', '--retire', name, '--endpoints', other.endpoint);
  expect(await retire('typo')).toMatchObject({ code: 1, err: expect.stringContaining(space.path('archive')) });
  expect((await retire('archive')).err).toContain(`replica ${primary} does not answer`);
  await serve(nodes[primary]);
  const [, id] = /--retire (\w+)/.exec((await warningsOf(nodes[primary]))['archiver-stopped']);
  expect(await retire(id)).toMatchObject({ code: 0 });
  for (const node of nodes) expect([await warningsOf(node), await metricOf(node, 'archive_retired')]).toEqual([{}, 1]);
});

test.each(['this release', 'release 0.5.0'])(
  'an archive that %s began before any row continues after a gap',
  async (by) => {
    const space = workspace();
    const node = await singleNode(space, { ...settings, archiveHoldBytes: '0' });
    await archiveOnce(space, node);
    const { catalog } = readCatalog(space.path('archive'));
    if (by === 'this release') expect(catalog.firstOp).not.toBeNull();
    else writeCatalog(space.path('archive'), { ...catalog, id: undefined, firstOp: null });
    await node.insert(120);
    expect(await archiveOnce(space, node)).toHaveLength(1);
  },
);
