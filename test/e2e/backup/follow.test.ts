import { appendFileSync, readdirSync, readFileSync, statSync, truncateSync } from 'node:fs';
import { connectMachine } from '@kimberlite/client/machine';
import { expect, test } from 'vitest';
import { ArchiveWriter } from '../../../packages/backup/src/network/archive-writer.ts';
import { prune } from '../../../packages/backup/src/network/retention.ts';
import { cleanUp, trackConcurrentTests } from '../../support/cleanup.ts';
import { bin, startCli } from '../../support/cli.ts';
import { upLine } from '../../support/dev.ts';
import { clientOf, formatSmall, planNodes, serve } from '../../support/nodes.ts';
import { freeBasePort } from '../../support/ports.ts';
import { startProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { writeModules } from '../machine/modules.ts';
import { metricOf, restoreOne, singleNode, startArchiver, statusOf, type Workspace, workspace } from './fixture.ts';

trackConcurrentTests();

const lastLogOf = ({ path }: Workspace): string =>
  path('archive', readdirSync(path('archive')).findLast((name) => name.startsWith('log-')) ?? '');

async function expectLiveState(space: Workspace, node, verdict: object = { gaps: [] }): Promise<void> {
  const { stateHash, stateHashOp } = await statusOf(node);
  expect(await space.json('verify', 'archive')).toMatchObject({ ok: true, stateHash, stateHashOp, ...verdict });
}

test.concurrent('the archiver resumes after a torn write, a failed write and a shortened file', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const resume = async () => {
    await node.insert(5);
    const archiver = startArchiver(space, [node]);
    await archiver.command.prints('following');
    await archiver.reaches((await statusOf(node)).op);
    await expectLiveState(space, node, { gaps: [], tornBytes: 0 });
    return archiver;
  };
  const first = await resume();
  const second = await space.json('backup', 'archive', '--follow', '--endpoints', node.endpoint);
  expect(second.error.code).toBe('DirectoryInUse');
  await first.command.kill();
  appendFileSync(lastLogOf(space), readFileSync(lastLogOf(space)).subarray(0, 150));
  await expectLiveState(space, node, { tornBytes: 150 });

  // A file size limit cuts a write short, as a full disk does.
  await node.insert(3, 'x'.repeat(30_000));
  const argv = [process.execPath, bin, 'backup', space.path('archive'), '--follow', '--endpoints', node.endpoint];
  const limited = startProcess('sh', ['-c', 'ulimit -f 80 && exec "$@"', 'sh', ...argv]);
  expect((await limited.ended).code).toBe(1);
  expect(limited.err).toContain('There is no space left');
  expect((await space.json('verify', 'archive')).ok).toBe(true);
  await (await resume()).stop();

  truncateSync(lastLogOf(space), statSync(lastLogOf(space)).size - 1000);
  expect((await space.json('verify', 'archive')).ok).toBe(false);
  expect((await resume()).command.err).toContain('has lost data');
});

test.concurrent('a gap is reported, and only the states around it can be restored', async () => {
  const space = workspace();
  const node = await singleNode(space, { checkpointInterval: '64' });
  const before = await node.insert(3);
  expect((await space.json('backup', 'archive', '--endpoints', node.endpoint)).position).toBe(before);
  expect(await metricOf(node, 'archive_last_success_timestamp_seconds')).toBeUndefined();
  const inGap = new Date(Date.now() + 1).toISOString();
  await until(
    'the first ops are trimmed',
    async () => (await node.insert(64)) > 0 && (await statusOf(node)).checkpoint >= 256,
  );
  await node.checkpoint();
  const after = await node.insert(3);

  const archiver = startArchiver(space, [node]);
  await archiver.reaches((await statusOf(node)).op);
  await until('the gap is counted', async () => (await metricOf(node, 'archive_gaps_total')) === 1);
  await archiver.stop();
  expect(archiver.command.err).toMatch(/error: Gap in the archive: the cluster trimmed ops \d+ to \d+/);
  await expectLiveState(space, node, { gaps: [{}], ranges: [{ lastPosition: before }, { lastPosition: after }] });
  expect((await space.cli('verify', 'archive')).out).toContain('! gap after op');

  const restore = async (at: string | number) => (await restoreOne(space, 'archive', '--at', String(at))).answer;
  for (const position of [before, after - 1]) expect(await restore(position)).toMatchObject({ ok: true, position });
  const message = expect.stringMatching(new RegExp(`positions 0 to ${before}, .*\npositions \\d+ to ${after}, `));
  expect((await restore(before + 1)).error).toMatchObject({ code: 'PositionInGap', message });
  expect((await restore(inGap)).error).toMatchObject({ code: 'PositionInGap', message });
  expect((await restore(after + 1)).error).toMatchObject({ code: 'PositionAhead', message });
  expect((await restore('2999-01-01')).error).toMatchObject({ code: 'PositionAhead', message });
});

test.concurrent('pruning keeps every state since the cutoff, and removes an erased tenant', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const archiver = startArchiver(space, [node], '--base-every', '1s', '--retain', '30d');
  await node.db.createTenant({ tenantId: 2, name: 'name-to-erase' });
  const start = await node.insert(2);
  await archiver.command.prints(`verified the base at op ${await node.checkpoint()}:`);
  const middle = await node.db.tenant(1).table('t').insert({ id: 0, text: '' });
  await node.db.exec({ type: 'DeleteTenant', tenantId: 2 });
  const erasedAt = await node.checkpoint();
  await node.db.exec({ type: 'Compact' });
  await until('a base follows the erasure', async () => {
    return (await space.json('inspect', 'archive', 'archive')).bases.at(-1).op >= erasedAt;
  });
  const end = await node.insert(2);
  await archiver.reaches((await statusOf(node)).op);
  await archiver.stop();
  expect(await space.json('backup', 'fresh', '--endpoints', node.endpoint)).toMatchObject({ position: end });
  expect(space.filesWith('fresh', 'name-to-erase')).toEqual([]);

  const writer = await ArchiveWriter.resume(space.path('archive'), expect.unreachable);
  expect(writer.catalog.retainMs).toBe(30 * 86_400_000);
  const base = writer.range.bases.find(({ op }) => op > 0);
  await prune(writer, base.timestamp + 1);
  const restore = async (at: string | number) => (await restoreOne(space, 'archive', '--at', String(at))).answer;
  expect(await restore(middle.position)).toMatchObject({ ok: true, position: middle.position });
  expect((await restore(start)).error.code).toBe('PositionGone');
  expect(space.filesWith('archive', 'name-to-erase')).not.toEqual([]);
  await expectLiveState(space, node);

  const shorter = startArchiver(space, [node], '--retain', '1s');
  await until('the tenant is pruned', () => shorter.command.out.includes('pruned to'));
  await shorter.stop();
  expect(space.filesWith('archive', 'name-to-erase')).toEqual([]);
  await expectLiveState(space, node);
});

test.concurrent('the archiver refuses another cluster, and another log under the same id', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await node.insert(5);
  await space.json('backup', 'archive', '--endpoints', node.endpoint);
  const follow = async ({ endpoint }) => {
    const { out } = await space.cli('backup', 'archive', '--follow', '--json', '--endpoints', endpoint);
    return JSON.parse(out.trim().split('\n').at(-1) ?? '').error.code;
  };
  expect(await follow(await singleNode(space))).toBe('WrongCluster');
  const twin = await singleNode(space, { clusterId: node.config.clusterId });
  expect(await follow(twin)).toBe('OtherHistory');
  await twin.insert(20);
  expect(await follow(twin)).toBe('OtherHistory');
  await expectLiveState(space, node);
});

test.concurrent('a restore ends inside an op or at a time, and its cluster can be backed up', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const table = node.db.tenant(1).table('t');
  const [first, second, third] = await Promise.all([1, 2, 3].map((id) => table.insert({ id, text: '' })));
  expect(third.op).toBe(first.op);
  await until('a millisecond has passed', () => Date.now() > third.timestamp / 1000 + 2);
  await table.insert({ id: 4, text: '' });
  await space.json('backup', 'archive', '--endpoints', node.endpoint);
  const time = new Date(third.timestamp / 1000).toISOString();
  expect((await restoreOne(space, 'archive', '--at', time)).answer.position).toBe(third.position);

  const restored = await restoreOne(space, 'archive', '--before', String(second.position));
  await serve(restored.node);
  const db = await clientOf([restored.node]);
  const { position } = await db.tenant(1).table('t').insert({ id: 2, text: 'again' });
  expect(await space.json('backup', 'next', '--endpoints', restored.node.endpoint)).toMatchObject({ position });
  expect((await restoreOne(space, 'next', '--before', String(position))).answer.ok).toBe(true);
});

test.concurrent("a machine's archive needs its module, and forks at a position", async () => {
  const space = workspace();
  const modules = writeModules(space.path());
  const [node] = await planNodes(space.path(), 1, { machine: modules.v1 });
  await formatSmall(node.config);
  await serve(node);
  const counterAt = async (endpoint: string) => {
    const counter = await connectMachine({ endpoints: [endpoint], machine: 'counter' });
    cleanUp(() => counter.close());
    return counter;
  };
  const counter = await counterAt(node.endpoint);
  await Promise.all([1, 10, 100].map((by) => counter.call('add', { by })));
  const backup = ['backup', 'archive', '--endpoints', node.endpoint];
  expect((await space.json(...backup)).error.code).toBe('WrongMachine');
  expect((await space.json(...backup, '--machine', modules.v1)).stateHash).toBe((await statusOf(node)).stateHash);
  expect((await space.json('verify', 'archive', '--machine', modules.other)).error.code).toBe('WrongMachine');
  const { rows } = await space.json('inspect', 'commands', 'archive', '--type', 'add', '--machine', modules.v1);
  expect(rows).toHaveLength(3);

  const port = await freeBasePort();
  const target = ['--before', String(rows[2].position), '--machine', modules.v1];
  const place = ['--base-port', String(port), '--data-dir', space.path('fork')];
  const fork = startCli(['fork', space.path('archive'), ...target, ...place]);
  cleanUp(() => fork.kill('SIGTERM'));
  await fork.prints(upLine);
  expect(await (await counterAt(`ws://127.0.0.1:${port}`)).query('state')).toMatchObject({ value: { count: 11 } });
});
