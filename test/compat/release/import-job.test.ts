import { defineTable } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { clientOf } from '../../support/nodes.ts';
import { createProject, plainNode } from '../examples/run-scenario.ts';

test('migrate accepts the definition that matched an import of release 0.2.0', async () => {
  const [id, other] = ['0b9f1c1e-7a52-4c0e-9d53-3f6f1a2b4c5d', '5c1d2e3f-1111-4222-8333-944455566677'];
  const csv = `id,owner,share,change,exact\n${id},${id},2.5,2.5,2.5\n${other},${id},0.10000000000000001,-0.0,0.12345678901234567891\n`;
  const directory = createProject({ 'readings.csv': csv });
  const endpoint = await plainNode(directory);
  const flags = ['--endpoints', endpoint, '--tenant', '1', '--table', 'readings', '--create'];
  expect((await cliInProcess(['import', 'readings.csv', ...flags], { directory })).code).toBe(0);
  const tenant = (await clientOf([{ endpoint }])).tenant(1);
  const columns = { id: 'text', owner: 'text?', share: 'float?', change: 'float?', exact: 'float?' } as const;
  const readings = defineTable('readings', { columns, primaryKey: ['id'] });
  const kept = ['change column readings.id from uuid to text', 'change column readings.exact from decimal? to float?'];
  const changes = ['change column readings.owner from uuid? to text?'];
  expect(await tenant.migrate([readings])).toEqual({ changes, refused: [], kept });
  expect(await tenant.migrate([readings])).toEqual({ changes: [], refused: [], kept });
  const { rows } = await tenant.table(readings).query({ where: { id: { prefix: '0b9f' } } });
  expect(rows).toEqual([{ id, owner: id, share: 2.5, change: 2.5, exact: 2.5 }]);
  expect(await tenant.table(readings).get({ id: 'guest' })).toBeNull();

  const different = defineTable('readings', { columns: { ...columns, exact: 'float' }, primaryKey: ['id'] });
  await expect(tenant.migrate([different])).rejects.toMatchObject({ code: 'InvalidCommand' });
});
