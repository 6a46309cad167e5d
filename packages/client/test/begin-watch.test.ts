import { expect, test } from 'vitest';
import { conditionsMax } from '@kimberlite/language';
import { Kernel } from '../../kernel/test/kernel.ts';
import { beginWatch } from '../src/api/begin-watch.ts';
import { KimberliteError } from '../src/session/failure.ts';
import { rejection } from '../src/session/rejection.ts';

const target = { tenantId: 1, table: 't' } as const;
const kernel = new Kernel();
kernel.version = 4;
kernel.run(
  { type: 'CreateTenant', tenantId: 1, name: 't' },
  { type: 'CreateTable', ...target, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] },
  { type: 'InsertMany', ...target, rows: Array.from({ length: 500 }, (_, id) => ({ id, n: -1 })) },
);

async function examinedRows(where: object): Promise<number> {
  let examined = 0;
  const ask = async (query) => {
    const answer = kernel.ask({ ...query, explain: true });
    if (!answer.ok) throw new KimberliteError(rejection(answer.error));
    examined += answer.value.plan.examined;
    return answer.value;
  };
  await beginWatch({ watches: () => null }, ask, () => ({ ...target, where }), undefined);
  return examined;
}

test('a watch checks its condition without scanning the table', async () => {
  expect(await examinedRows({ n: 1 })).toBeLessThan(5);
  await expect(examinedRows({ other: 1 })).rejects.toThrow('unknown column "other"');
});

test('a watch accepts every condition that a query does', async () => {
  let where: object = { n: 1 };
  for (let i = 0; i < conditionsMax && kernel.ask({ ...target, where: { not: where } }).ok; i++) where = { not: where };
  expect(kernel.ask({ ...target, where: { or: [{}, where] } }).ok).toBe(false);
  expect(await examinedRows(where)).toBeGreaterThan(0);
});
