import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { startCli } from '../../support/cli.ts';
import { clientOf, createTable, formatSmall, planNodes, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { metricOf, singleNode, startArchiver, statusOf, workspace } from './fixture.ts';

const writers = 8;

test('an archive taken under load and failover restores every row of a deleted tenant', async () => {
  const space = workspace();
  const nodes = await planNodes(space.path(), 3);
  for (const { config } of nodes) await formatSmall(config);
  const processes = nodes.map(({ file }) => startCli(['start', '--config', file]));
  const db = await clientOf(nodes);
  const [doomed, other] = [await createTable(db, 7), await createTable(db, 8)];
  let archiver = startArchiver(space, nodes, '--base-every', '1s');
  await archiver.reaches(1);

  // Both tenants are written until the deletion makes the writes of one fail.
  const acknowledged = new Map<number, number>();
  let next = 0;
  const load = Array.from({ length: writers }, async () => {
    for (;;) {
      const id = ++next;
      const result = await doomed.insert({ id }).catch((error) => void expect(error.code).toBe('TenantNotFound'));
      if (result === undefined) return;
      acknowledged.set(id, result.position);
      await other.insert({ id });
    }
  });
  const moreRows = (): Promise<void> => {
    const wanted = acknowledged.size + 300;
    return until('more rows are acknowledged', () => acknowledged.size >= wanted);
  };
  await moreRows();
  const { op: checkpointOp } = await db.exec({ type: 'Checkpoint' });
  await archiver.command.kill();
  archiver = startArchiver(space, nodes, '--base-every', '1s');
  await archiver.command.prints(`verified the base at op ${checkpointOp}:`);
  const { primary } = await statusOf(nodes[0]);
  await processes[primary].kill();
  await moreRows();
  const deletion = await db.exec({ type: 'DeleteTenant', tenantId: 7 });
  await Promise.all(load);

  const survivors = nodes.filter((_, id) => id !== primary);
  const live = await statusOf(survivors[0]);
  await archiver.reaches(Math.max(deletion.op, live.stateHashOp));
  for (const node of survivors) {
    await until(
      'the node has a report',
      async () => (await metricOf(node, 'archive_last_success_timestamp_seconds')) > 0,
    );
  }
  await Promise.all(processes.map((node) => node.kill()));
  for (const { config } of nodes) rmSync(config.dataDir, { recursive: true });
  await archiver.stop();

  const verdict = await space.json('verify', 'archive', '--op', String(live.stateHashOp));
  expect(verdict).toMatchObject({ ok: true, gaps: [], stateHash: live.stateHash });
  const { rows: found } = await space.json('inspect', 'commands', 'archive', '--type', 'DeleteTenant');
  expect(found).toMatchObject([{ position: deletion.position, outcome: 'ok', command: { tenantId: 7 } }]);

  const fresh = await planNodes(space.path(), 3);
  const restored = [];
  for (const { file } of fresh) {
    restored.push(await space.json('restore', 'archive', '--before', String(found[0].position), '--config', file));
  }
  const { op, stateHash } = restored[0];
  expect(restored).toMatchObject(fresh.map(() => ({ ok: true, op, stateHash, position: deletion.position - 1 })));
  await Promise.all(fresh.map((node) => serve(node)));
  const again = await clientOf(fresh);
  const ids = [];
  for await (const { id } of again.tenant(7).table('t').scan()) ids.push(id);
  expect(ids).toEqual([...acknowledged.keys()].sort((a, b) => a - b));
  expect((await again.tenant(7).table('t').insert({ id: 0 })).position).toBeGreaterThan(live.position);
});

test('inspect commands finds a deletion inside a transaction', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await node.insert(2);
  const tenant = node.db.tenant(1);
  const { position } = await tenant.transaction((tx) => {
    tx.table('t').insert({ id: 3, text: 'new' });
    tx.table('t').delete({ id: 1 });
  });
  const find = ['inspect', 'commands', node.config.dataDir, '--type', 'delete'];
  expect(await space.json(...find)).toMatchObject({
    matches: 1,
    rows: [{ position, command: { type: 'Transaction' } }],
  });
  expect((await space.cli('inspect', 'superblock', node.config.dataDir, '--last', '1')).err).toContain(
    '--last is ignored',
  );
});
