import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { upLine } from '../../support/dev.ts';
import { clientOf, endpointAt, planNodes, serve } from '../../support/nodes.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';
import { metricOf, singleNode, workspace } from './fixture.ts';

const app = `import { appendFileSync } from 'node:fs';
import { action, defineFunctions, z } from 'kimberlite/functions';
export default defineFunctions({ mail: action(z.string(), ({ runId }, file) => appendFileSync(file, runId + ';')) });`;

test('a backup keeps started actions, which a restored cluster runs and a fork does not', async () => {
  const space = workspace();
  const [functions, outbox] = [space.path('app.ts'), space.path('outbox')];
  writeFileSync(functions, app);
  writeFileSync(outbox, '');
  // Without a module, the node leaves them pending.
  const node = await singleNode(space);
  const start = { type: 'StartAction', tenantId: 1, name: 'mail', input: JSON.stringify(outbox) };
  await node.db.exec({ ...start, runId: 'checkpointed' });
  await node.db.exec({ ...start, runId: 'failed', error: 'refused' });
  await node.checkpoint();
  await node.db.exec({ ...start, runId: 'logged' });
  expect([await metricOf(node, 'actions_pending'), await metricOf(node, 'actions_failed')]).toEqual([2, 1]);
  expect(await metricOf(node, 'actions_overdue_seconds')).toBeGreaterThan(0);
  await space.json('backup', 'archive', '--endpoints', node.endpoint);
  expect(await space.json('export', '--backup', 'archive', '--out', 'all.jsonl')).toMatchObject({ actions: 3 });

  const port = await freeBasePort();
  const argv = ['fork', space.path('archive'), '--base-port', String(port), '--data-dir', space.path('fork')];
  const fork = startCli(argv, { env: { KIMBERLITE_FUNCTIONS: functions } });
  cleanUp(() => fork.kill('SIGTERM'));
  await fork.prints(upLine);

  const [restored] = await planNodes(space.path(), 1, { functions });
  await space.json('restore', 'archive', '--config', restored.file);
  await serve(restored);
  const db = await clientOf([restored]);
  const actionsOf = async (client) => (await client.query({ tenantId: 1, table: '$actions' })).rows;
  await until('the pending actions have run', async () => (await actionsOf(db)).length === 1);
  await db.exec({ type: 'RetryAction', tenantId: 1, runId: 'failed' });
  await until('the failed action has run', async () => (await actionsOf(db)).length === 0);

  expect(await actionsOf(await clientOf([{ endpoint: endpointAt(port) }]))).toMatchObject(
    Array(3).fill({ attempt: 0 }),
  );
  expect(readFileSync(outbox, 'utf8')).toBe('checkpointed;logged;failed;');
});

test('a restore counts and holds the due work, whose actions then run under their first ids', async () => {
  const space = workspace();
  const [functions, outbox] = [space.path('app.ts'), space.path('outbox')];
  writeFileSync(functions, app);
  writeFileSync(outbox, '');
  const node = await singleNode(space);
  const start = { type: 'StartAction', tenantId: 1, name: 'mail', input: JSON.stringify(outbox) };
  await node.db.exec(start);
  const { position } = await node.db.exec({ type: 'Schedule', tenantId: 1, timer: 'a', afterMs: 0, commands: [start] });
  const runIds = async () => (await node.db.query({ tenantId: 1, table: '$actions' })).rows.map(({ runId }) => runId);
  await until('the timer has run', async () => (await runIds()).length === 2);
  await space.json('backup', 'archive', '--endpoints', node.endpoint);

  const [restored] = await planNodes(space.path(), 1, { functions });
  const { work } = await space.json(
    'restore',
    'archive',
    '--at',
    String(position),
    '--hold',
    '--config',
    restored.file,
  );
  expect(work).toEqual({ held: true, timers: { due: 1, later: 0 }, actions: { due: 1, later: 0 } });
  await serve(restored);
  const { tenants } = await space.json('work', 'list', '--endpoints', restored.endpoint);
  expect(tenants).toMatchObject([{ held: true, dueTimers: 1, dueActions: 1 }]);
  const sent = () => readFileSync(outbox, 'utf8').split(';').slice(0, -1).sort();
  expect(sent()).toEqual([]);
  await space.json('work', 'release', '--endpoints', restored.endpoint);
  await until('both actions have run', () => sent().length === 2);
  expect(sent()).toEqual(await runIds());
});
