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
