import { expect, it } from 'vitest';
import { type CommandInput, workRowsMax } from '../src/index.ts';
import { Kernel } from './kernel.ts';

it('alerts once when a budget or quota is nearly used, and again after usage has dropped', () => {
  const kernel = new Kernel();
  const alerts = (): readonly string[] =>
    kernel.effects.flatMap((effect) => (effect.type === 'TriggerAlert' ? [effect.alert] : []));
  const row = (id: number) => {
    kernel.run({ type: 'Upsert', tenantId: 1, table: 't', row: { id, text: 'x'.repeat(1_000) } });
    return alerts();
  };
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one', quotaBytes: 10_000 });
  const columns = { id: 'int', text: 'text' } as const;
  kernel.run({ type: 'CreateTable', tenantId: 1, table: 't', columns, primaryKey: ['id'] });
  const alerted = [0, 1, 2, 3, 4, 5, 6, 7].map(row);
  expect(alerted.flat()).toEqual(['QuotaNearlyUsed']);
  const { usedBytes } = kernel.state;
  kernel.run({ type: 'Delete', tenantId: 1, table: 't', key: { id: 7 } });
  kernel.run({ type: 'Delete', tenantId: 1, table: 't', key: { id: 6 } });
  expect([6, 7].flatMap(row)).toEqual(['QuotaNearlyUsed']);
  kernel.run({ type: 'Delete', tenantId: 1, table: 't', key: { id: 7 } });
  kernel.run({ type: 'SetBudget', budgetBytes: Math.floor(usedBytes / 0.9) });
  expect(alerts()).toEqual([]);
  expect(row(7)).toContain('BudgetNearlyUsed');
});

it('alerts when an index build crosses the threshold, without notifying an unrelated client', () => {
  const kernel = new Kernel();
  const columns = { id: 'int', text: 'text' } as const;
  const at = { tenantId: 1, table: 't' } as const;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns, primaryKey: ['id'] },
  );
  const rows = Array.from({ length: workRowsMax * 2 }, (_, id): CommandInput => {
    return { type: 'Insert', ...at, row: { id, text: 'x'.repeat(900) } };
  });
  kernel.run(...rows);
  kernel.run({ type: 'CreateIndex', ...at, index: 'i', columns: ['text'] });
  const quotaBytes = Math.ceil((kernel.state.usedBytes + 100_000) / 0.9);
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaBytes }, { type: 'SetBudget', budgetBytes: quotaBytes });
  const alerted: string[] = [];
  while (kernel.state.work.size > 0) {
    kernel.run({ type: 'Compact' });
    for (const { type } of kernel.effects) if (type === 'TriggerAlert' || type === 'SendMessage') alerted.push(type);
  }
  expect(alerted).toEqual(['TriggerAlert', 'TriggerAlert']);
});

it('alerts when a budget is set that is already nearly used', () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'SetBudget', budgetBytes: kernel.state.usedBytes });
  expect(kernel.effects).toContainEqual(expect.objectContaining({ alert: 'BudgetNearlyUsed' }));
});

it('alerts when remembered outcomes take most of the space', () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int' }, primaryKey: ['id'] });
  kernel.run({ type: 'SetBudget', budgetBytes: 200_000 });
  const alerted: number[] = [];
  for (let id = 0; kernel.state.usedBytes < 185_000; id++) {
    kernel.run({ type: 'Insert', tenantId: 1, table: 't', row: { id }, idempotencyId: `${id}` });
    if (kernel.effects.some(({ type }) => type === 'TriggerAlert')) alerted.push(id);
  }
  expect(alerted).toHaveLength(1);
});
