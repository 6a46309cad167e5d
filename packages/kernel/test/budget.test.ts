import { describe, expect, test } from 'vitest';
import {
  budgetBytesMax,
  changeBytesMax,
  changeBytesPerTenantDefault,
  type ColumnInput,
  type CommandInput,
  idempotencyWindowDefault,
  idempotencyWindowMin,
  reclaimableBytes,
  type Row,
  stateHash,
  validateInVersion,
} from '../src/index.ts';
import { expectSound, restored } from './histories/compare-batches.ts';
import { Kernel } from './kernel.ts';
import { buffersOf } from './reachable.ts';

// What protocol version 2 counts against the budget, and how history and idempotency ids share it with rows.

const at = { tenantId: 1, table: 't' } as const;
const range = (count: number, from = 0): number[] => Array.from({ length: count }, (_, i) => from + i);
const upsert = (id: number, v: string, tenantId = 1): CommandInput => ({
  type: 'Upsert',
  tenantId,
  table: 't',
  row: { id, v },
});
const once = (n: number, tenantId = 1): CommandInput =>
  ({ ...upsert(0, `${n}`, tenantId), idempotencyId: `request ${n}` }) as CommandInput;

function started(version: number, columns: Record<string, ColumnInput> = { v: 'text' }): Kernel {
  const kernel = new Kernel();
  kernel.version = version;
  for (const tenantId of [1, 2]) {
    kernel.run({ type: 'CreateTenant', tenantId, name: 'one' });
    kernel.run({ type: 'CreateTable', tenantId, table: 't', columns: { id: 'int', ...columns }, primaryKey: ['id'] });
  }
  return kernel;
}

const coverage = (kernel: Kernel, tenantId = 1) =>
  kernel.rows({ tenantId, table: '$tenants' })[0] as Record<string, number>;
const totalBytes = ({ state }: Kernel): number => state.usedBytes + reclaimableBytes(state);

describe('counted bytes', () => {
  const wide = <T>(count: number, value: T) => Object.fromEntries(range(count).map((i) => [`c${i}`, value]));

  test.each<[string, number, Record<string, ColumnInput>, Row]>([
    ['key-only', 8_000, {}, {}],
    ['sparse', 3_000, wide(100, 'text?'), { c0: 'x' }],
    ['flag', 2_000, wide(100, 'bool'), wide(100, true)],
    ['bytes', 3_000, wide(8, 'bytes'), wide(8, new Uint8Array(16))],
    ['large', 12, { v: 'text' }, { v: '€'.padEnd(250_000, 'x') }],
  ])('of %s rows and their index are within a fifth of what is allocated', (_, count, columns, row) => {
    const kernel = started(2, columns);
    kernel.run({ type: 'CreateIndex', ...at, index: 'i', columns: ['id'] });
    kernel.run(
      ...range(count).map((i): CommandInput => ({ type: 'Insert', ...at, row: { id: (i * 7_919) % 100_003, ...row } })),
    );
    const { rows, rowBytes } = kernel.state.tables.ascend().value;
    const { entries, entryBytes } = kernel.state.indexes.ascend().value;
    const ratio = buffersOf([rows, entries]).bytes / (rowBytes + entryBytes);
    expect(ratio).toBeGreaterThan(0.8);
    expect(ratio).toBeLessThan(1.2);
  });

  test('are recounted by the first command of version 2, as a restart would count them', () => {
    const kernel = started(1);
    kernel.run({ type: 'CreateIndex', ...at, index: 'i', columns: ['v'] }, once(1));
    kernel.run(...range(50, 1).map((id) => ({ ...upsert(id, 'x'), ttlMs: 9_000 }) as CommandInput));
    const before = coverage(kernel)['usedBytes'] as number;
    kernel.version = 2;
    expect(kernel.run(once(1))).toMatchObject({ ok: true, isReplay: true });
    expect(coverage(kernel)['usedBytes']).toBe(before - 51 * (56 + 24) - 50 * 24);
    expectSound(kernel.state);
    expect(stateHash(restored(kernel.state))).toBe(stateHash(kernel.state));
  });
});

describe('the idempotency window', () => {
  const many = range(idempotencyWindowMin + 4_000);

  test.each([
    [1, false, idempotencyWindowMin],
    [2, true, idempotencyWindowDefault],
  ])('of version %i recognises a retry after 20,000 other ids: %s', (version, isReplay, idempotencyWindow) => {
    const kernel = started(version);
    kernel.run(...many.map((n) => once(n)));
    kernel.timestamp += 90_000_000;
    expect(kernel.run(once(0))).toMatchObject({ ok: true, isReplay });
    expect(kernel.rows(at)).toEqual([{ id: 0, v: `${isReplay ? many.at(-1) : 0}` }]);
    const idempotencyIds = Math.min(many.length, idempotencyWindow);
    expect(coverage(kernel)).toMatchObject({ idempotencyIds, idempotencySeconds: 90 });
  });

  test('follows the setting of its tenant, which survives a restart', () => {
    const kernel = started(2);
    kernel.run({ type: 'SetQuota', tenantId: 1, idempotencyWindow: 3 });
    kernel.state = restored(kernel.state);
    expect(coverage(kernel)).toMatchObject({ idempotencyWindow: 3 });
    kernel.run(...range(5).flatMap((n) => [once(n), once(n, 2)]));
    expect([once(2), once(1), once(0, 2)].map((retry) => kernel.run(retry))).toMatchObject([
      { isReplay: true },
      { isReplay: false },
      { isReplay: true },
    ]);
    kernel.run({ type: 'SetQuota', tenantId: 1, idempotencyWindow: null });
    expect(coverage(kernel)).toMatchObject({ idempotencyWindow: null, idempotencyIds: 3 });
  });

  test('shrinks to the size of version 1 when rows need the budget', () => {
    const kernel = started(2);
    kernel.run(...many.map((n) => once(n)), ...range(10).map((n) => once(n, 2)));
    const budgetBytes = totalBytes(kernel) + 10_000;
    kernel.run({ type: 'SetBudget', budgetBytes });
    let rows = 0;
    for (; kernel.run(upsert(rows + 1, 'x'.repeat(10_000), 2)).ok; rows++) {
      expect(totalBytes(kernel)).toBeLessThanOrEqual(budgetBytes);
    }
    expect(rows).toBeGreaterThan(50);
    expect(coverage(kernel)['idempotencyIds']).toBeGreaterThanOrEqual(idempotencyWindowMin);
    expect(coverage(kernel)['idempotencyIds']).toBeLessThan(idempotencyWindowMin + 100);
    expect(coverage(kernel, 2)['idempotencyIds']).toBe(10);
    expectSound(restored(kernel.state));
  });
});

describe('history', () => {
  const text = 'x'.repeat(200_000);
  /** Each change holds two rows, so this writes 0.4 MB of history. */
  const rewrite = (kernel: Kernel, times: number, tenantId = 1): void =>
    void kernel.run(...range(times).map(() => upsert(0, text, tenantId)));

  test('that is retained by age uses the free budget, and shrinks when rows need it', () => {
    const kernel = started(2);
    kernel.run({ type: 'SetRetention', tenantId: 1, retainSeconds: 30 * 86_400 });
    rewrite(kernel, 5, 2);
    rewrite(kernel, 200);
    kernel.timestamp += 60_000_000;
    kernel.run({ type: 'SetBudget', budgetBytes: totalBytes(kernel) + 1_000 });
    expect(coverage(kernel)).toMatchObject({ historyFrom: 1, historySeconds: 60 });
    expect(coverage(kernel)['historyBytes']).toBeGreaterThan(changeBytesMax);

    const other = coverage(kernel, 2);
    for (const id of range(20, 1)) expect(kernel.run(upsert(id, text)).ok).toBe(true);
    expect(totalBytes(kernel)).toBeLessThanOrEqual(kernel.state.budgetBytes);
    expect(coverage(kernel, 2)).toEqual(other);
    const from = coverage(kernel)['historyFrom'] as number;
    expect(kernel.rows({ ...at, select: ['id'], at: from })).toEqual([{ id: 0 }]);
    expect(kernel.ask({ ...at, at: from - 1 })).toMatchObject({ error: { code: 'PositionUnavailable' } });
  });

  test.each([
    [1, { retainSeconds: 30 * 86_400 }],
    [2, {}],
  ])('of version %i with the retention %o keeps the default', (version, retention) => {
    const kernel = started(version);
    kernel.run({ type: 'SetRetention', tenantId: 1, ...retention });
    rewrite(kernel, 50);
    expect(coverage(kernel)['historyBytes']).toBeGreaterThan(changeBytesPerTenantDefault - 500_000);
    expect(coverage(kernel)['historyBytes']).toBeLessThanOrEqual(changeBytesPerTenantDefault);
  });
});

test.each([
  [1, { ok: true }],
  [2, { error: { code: 'QuotaExceeded', limitBytes: budgetBytesMax } }],
  [3, { error: { code: 'QuotaExceeded', limitBytes: budgetBytesMax } }],
])('under version %i, growth beyond what a checkpoint holds gives %o', (version, outcome) => {
  const kernel = started(version);
  expect(kernel.run({ type: 'SetBudget', budgetBytes: 2 * budgetBytesMax }).ok).toBe(true);
  kernel.state = { ...kernel.state, usedBytes: budgetBytesMax };
  expect(kernel.run(upsert(1, 'x'))).toMatchObject(outcome);
});

test('under version 4, the budget reaches up to 1 TiB', () => {
  const kernel = started(4);
  kernel.run({ type: 'SetBudget', budgetBytes: 2 ** 41 });
  kernel.state = { ...kernel.state, usedBytes: 2 ** 40 - 1_000 };
  expect(kernel.run(upsert(1, 'x')).ok).toBe(true);
  expect(kernel.error(upsert(2, 'x'.repeat(1_000)))).toMatchObject({ code: 'QuotaExceeded', limitBytes: 2 ** 40 });
});

test('version 1 has neither the new settings nor the new columns', () => {
  for (const command of [
    { type: 'SetQuota', tenantId: 1, idempotencyWindow: 5 },
    { type: 'CreateTenant', tenantId: 1, name: 'one', idempotencyWindow: 5 },
    { type: 'SetRetention', tenantId: 1, retainBytes: changeBytesMax + 1 },
  ]) {
    expect([1, 2].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
  }
  const asked = { type: 'Query', tenantId: 1, table: '$tenants', select: ['historyBytes'] } as const;
  expect([1, 2].map((version) => started(version).run(asked).ok)).toEqual([false, true]);
});
