import { beforeEach, expect, test } from 'vitest';
import { Auditor, decode, encode, recomputeStateHash, stateHash } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const columns = { id: 'int' } as const;
const createTable = (table: string) =>
  ({ type: 'CreateTable', tenantId: 1, table, columns, primaryKey: ['id'] }) as const;
const insert = (id: number, table = 't') => ({ type: 'Insert', tenantId: 1, table, row: { id } }) as const;

let kernel: Kernel;
beforeEach(() => {
  kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'bounded', quotaRows: 3, quotaTables: 2 });
  kernel.run(createTable('t'), createTable('u'));
});

test('the row quota covers all tables of a tenant, and deletes free it', () => {
  kernel.run(insert(1), insert(2), insert(1, 'u'));
  expect(kernel.error(insert(3))).toMatchObject({ code: 'QuotaExceeded', scope: 'rows', used: 3, limit: 3 });
  // Existing rows can still be changed.
  expect(kernel.run({ type: 'Upsert', tenantId: 1, table: 't', row: { id: 2 } })).toMatchObject({ ok: true });
  kernel.run({ type: 'Delete', tenantId: 1, table: 't', key: { id: 2 } });
  expect(kernel.run(insert(3))).toMatchObject({ ok: true });
  const commands = [insert(4), { type: 'Delete', tenantId: 1, table: 't', key: { id: 3 } }] as const;
  expect(kernel.error({ type: 'Transaction', tenantId: 1, commands })).toMatchObject({ at: 'commands[0]' });
  kernel.run({ type: 'DropTable', tenantId: 1, table: 't' });
  expect(kernel.run(insert(2, 'u'), insert(3, 'u'))).toMatchObject({ ok: true });
  expect(kernel.error(insert(4, 'u')).code).toBe('QuotaExceeded');
});

test('the table quota limits the number of tables', () => {
  expect(kernel.error(createTable('v'))).toMatchObject({ code: 'QuotaExceeded', scope: 'tables', used: 2, limit: 2 });
  kernel.run({ type: 'DropTable', tenantId: 1, table: 't' });
  expect(kernel.run(createTable('v'))).toMatchObject({ ok: true });
});

test('SetQuota changes only the quotas that it names, and null removes one', () => {
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaRows: 1, quotaCommandsPerSecond: 100 });
  kernel.run(insert(1));
  expect(kernel.error(insert(2)).message).toContain('raise quotaRows with SetQuota');
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaRows: null });
  expect(kernel.run(insert(2), insert(3), insert(4))).toMatchObject({ ok: true });
  const shown = ['rows', 'quotaBytes', 'quotaRows', 'quotaTables', 'quotaCommandsPerSecond'];
  expect(kernel.rows({ tenantId: 0, table: '$tenants', select: shown })).toEqual([
    { rows: 4, quotaBytes: null, quotaRows: null, quotaTables: 2, quotaCommandsPerSecond: 100 },
  ]);
});

test('a rate quota can be raised while it is used up', () => {
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaCommandsPerSecond: 1 });
  kernel.run(insert(1));
  expect(kernel.error(insert(2))).toMatchObject({ scope: 'rate' });
  expect(kernel.run({ type: 'SetQuota', tenantId: 1, quotaCommandsPerSecond: 2 }, insert(2))).toMatchObject({
    ok: true,
  });
});

test('quotas and counts survive a checkpoint', () => {
  kernel.run(insert(1), insert(2));
  const read = decode(encode(kernel.state));
  if (!read.ok) throw new Error(read.error);
  expect([stateHash(read.value), recomputeStateHash(kernel.state)]).toEqual(Array(2).fill(stateHash(kernel.state)));
  kernel.state = read.value;
  expect(kernel.run(insert(3))).toMatchObject({ ok: true });
  expect(kernel.error(insert(4))).toMatchObject({ scope: 'rows' });
  const auditor = new Auditor();
  let step = auditor.next(kernel.state);
  while (step.type === 'more') step = auditor.next(kernel.state);
  expect(step).toEqual({ type: 'whole' });
});

test('alerts at 90% of the row or table quota', () => {
  const alerts = () => kernel.effects.flatMap((effect) => (effect.type === 'TriggerAlert' ? [effect.message] : []));
  kernel.run(insert(1), insert(2));
  expect(alerts()).toEqual([]);
  kernel.run(insert(3));
  expect(alerts()).toEqual(['tenant 1 uses 3 of its 3 rows']);
  kernel.run({ type: 'DropTable', tenantId: 1, table: 't' });
  kernel.run(createTable('t'));
  expect(alerts()).toEqual(['tenant 1 uses 2 of its 2 tables']);
});

test('alerts at once when a quota is set that is already nearly used', () => {
  kernel.run(insert(1), insert(2), insert(3));
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaRows: 2 });
  expect(kernel.effects).toContainEqual(
    expect.objectContaining({ type: 'TriggerAlert', message: 'tenant 1 uses 3 of its 2 rows' }),
  );
});

test('a quota can be set while the budget is full', () => {
  kernel.run({ type: 'SetBudget', budgetBytes: kernel.state.usedBytes });
  const bounded = { type: 'SetQuota', tenantId: 1, quotaRows: 2, idempotencyId: 'bounded' } as const;
  expect(kernel.run(bounded)).toMatchObject({ ok: true });
});
