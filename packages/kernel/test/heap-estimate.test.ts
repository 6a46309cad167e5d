import { expect, test } from 'vitest';
import { budgetGrowthBytes, keyBytesMax, validate } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const table = { tenantId: 1, table: 't' };
const rows = 20;

test.each([
  { type: 'CreateIndex', ...table, index: 'i', columns: ['text'] },
  { type: 'CreateProjection', ...table, projection: 'p', groupBy: ['text'], aggregates: { n: 'count' } },
])('the estimate for $type reads no more of a value than a key can hold', (input) => {
  const kernel = new Kernel();
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
  );
  for (let id = 0; id < rows; id++)
    kernel.run({ type: 'Insert', ...table, row: { id, text: `${id}`.padEnd(50_000, 'é') } });
  const command = validate(input);
  if (!command.ok) throw new Error(command.error.message);
  const bytesPerRow = budgetGrowthBytes(kernel.state, command.value, 0) / rows;
  expect(bytesPerRow).toBeGreaterThan(keyBytesMax);
  expect(bytesPerRow).toBeLessThan(4 * keyBytesMax);
});
