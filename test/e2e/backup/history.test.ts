import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clientOf, type PlannedNode, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { eraseLog, followHere, singleNode, statusOf, workspace, type Workspace } from './fixture.ts';

const dataOf = ({ path }: Workspace) =>
  readdirSync(path('archive'))
    .filter((name) => name.endsWith('.bin'))
    .map((name) => [name, readFileSync(path('archive', name), 'base64')]);

/** Runs an archiver that would prune all it can, and expects it to change no data. */
async function expectRefusal(space: Workspace, node: PlannedNode, reason: string): Promise<void> {
  const before = dataOf(space);
  const archiver = followHere(space, node, { retainMs: 1, baseEveryMs: 60_000 });
  await until('the archiver fails or reports a gap', () => archiver.error() !== null || archiver.saw('gap'));
  expect(archiver.error()).toMatchObject({
    report: { code: 'OtherHistory' },
    message: expect.stringContaining(reason),
  });
  expect(dataOf(space)).toEqual(before);
}

test('the archiver neither extends nor prunes its archive for a cluster that was formatted again', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const first = followHere(space, node, { retainMs: 60_000, baseEveryMs: 100 });
  await until('there is a base', () => first.saw('base'));
  const baseOp = await node.checkpoint();
  await until('there is a second base', () => first.events.some((each) => each.baseOp === baseOp));
  await first.stop();

  const twin = await singleNode(space, { clusterId: node.config.clusterId });
  await twin.insert(10);
  await eraseLog(twin);
  await expectRefusal(space, twin, 'another first op');
});

test('the archiver keeps refusing a rolled-back cluster, and continues with the original', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const { dataDir } = node.config;
  const swap = async (running: { stop: () => Promise<unknown> }, save: string, load: string) => {
    await running.stop();
    cpSync(dataDir, space.path(save), { recursive: true });
    rmSync(dataDir, { recursive: true });
    cpSync(space.path(load), dataDir, { recursive: true });
    return serve(node);
  };
  let running = await swap(node.running, 'snapshot', 'snapshot');
  await node.insert(3);
  await space.json('backup', 'archive', '--endpoints', node.endpoint);

  running = await swap(running, 'true', 'snapshot');
  await expectRefusal(space, node, 'its log ends at op');
  await eraseLog(await rewritten(node));
  await expectRefusal(space, node, 'has met another log');

  running = await swap(running, 'other', 'true');
  const archiver = followHere(space, node);
  const current = await rewritten(node);
  const { op } = await statusOf(node);
  await until('the archive continues', async () => {
    return (await space.json('inspect', 'archive', 'archive')).ranges[0].lastOp >= op;
  });
  await archiver.stop();

  // A node that has forgotten its first op cannot show that it continues the archive after a gap.
  await eraseLog(current);
  await running.stop();
  rmSync(join(dataDir, 'peers.json'));
  await serve(node);
  await expectRefusal(space, node, 'first op is unknown');
});

/** Commits more ops than the archive holds, with a new client. */
async function rewritten(node: PlannedNode) {
  const db = await clientOf([node]);
  for (let i = 0; i < 8; i++) await db.createTenant({ tenantId: 10 + i, name: `tenant-${i}` });
  return { ...node, db };
}
