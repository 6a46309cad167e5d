import { expect, it } from 'vitest';
import { encode, validateInVersion } from '../src/index.ts';
import { pack } from '../../language/src/packed/packed.ts';
import { Kernel } from './kernel.ts';

// Limits on what one command may add to the state, and on the cost of reading it.

const withTable = (): Kernel => {
  const kernel = new Kernel();
  const columns = { id: 'int', j: 'json?' } as const;
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', tenantId: 1, table: 't', columns, primaryKey: ['id'] });
  return kernel;
};

it("shows a projection's conditions at any depth", () => {
  const kernel = withTable();
  let deep: unknown = 1;
  for (let i = 0; i < 32; i++) deep = [deep];
  const aggregates = { n: 'count' };
  const where = { j: { eq: deep } };
  const made = kernel.run({
    type: 'CreateProjection',
    tenantId: 1,
    table: 't',
    projection: 'p',
    where,
    aggregates,
  } as never);
  expect(made.ok).toBe(true);
  expect(kernel.rows({ tenantId: 1, table: '$projections' })).toHaveLength(1);
});

it('rejects an AlterTable that makes the schema too large for a checkpoint', () => {
  const kernel = withTable();
  const add = (i: number) => ({ [`c${i}`]: { type: 'text', default: 'x'.repeat(1_000_000) } }) as const;
  const outcomes = Array.from({ length: 18 }, (_, i) =>
    kernel.run({ type: 'AlterTable', tenantId: 1, table: 't', add: add(i) }),
  );
  expect(outcomes.at(-1)).toMatchObject({ ok: false, error: { code: 'RowTooLarge' } });
  expect(() => encode(kernel.state)).not.toThrow();
});

it('accepts 256 values in a condition and rejects 257 under protocol version 2', () => {
  const asked = (count: number, more: object = {}) => {
    const where = { id: { in: Array.from({ length: count }, (_, i) => i) }, ...more };
    return validateInVersion({ type: 'Query', tenantId: 1, table: 't', where }, 2);
  };
  expect(asked(256)).toMatchObject({ ok: true });
  expect(asked(257)).toMatchObject({ ok: false, error: { path: 'where.id.in' } });
  expect(asked(255, { j: null })).toMatchObject({ ok: true });
  expect(asked(256, { j: null })).toMatchObject({ ok: false, error: { path: 'where' } });
});

it('accepts any number of empty conditions in every command that has conditions', () => {
  const kernel = withTable();
  const at = { tenantId: 1, table: 't' } as const;
  kernel.run({ type: 'Insert', ...at, row: { id: 1 } });
  const nothing = Array.from({ length: 300_000 }, () => ({}));
  const key = { id: 1 };
  for (const where of [{ and: nothing }, { or: [...nothing, { id: 2 }] }]) {
    const commands = [{ type: 'Update', table: 't', key, set: { j: 1 } }] as const;
    expect(kernel.run({ type: 'Transaction', tenantId: 1, if: [{ table: 't', key, where }], commands }).ok).toBe(true);
    expect(kernel.rows({ ...at, where })).toHaveLength(1);
    const aggregates = { n: 'count' } as const;
    const made = kernel.run({ type: 'CreateProjection', ...at, projection: 'p', where, groupBy: [], aggregates });
    expect(made).toMatchObject({ ok: true, result: { groups: 1 } });
    kernel.run({ type: 'DropProjection', tenantId: 1, projection: 'p' });
  }
});

it('uses bounded memory for a condition on an oversized key', () => {
  const kernel = new Kernel();
  const at = { tenantId: 1, table: 't' } as const;
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { a: 'text', b: 'text' }, primaryKey: ['a', 'b'] });
  kernel.run({ type: 'Insert', ...at, row: { a: 'a', b: 'b' } });
  const many = Array.from({ length: 250 }, (_, i) => `b${i}`);
  const before = process.memoryUsage().heapUsed;
  const asked = kernel.ask({ ...at, where: { a: '\u0000'.repeat(1_000_000), b: { in: many } } });
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(100_000_000);
  expect(asked).toMatchObject({ ok: true, value: { rows: [] } });
});

it("scans a tenant's schemas without holding all of them in memory", () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  // Six times as long as text.
  const columns = { id: 'int', d: { type: 'text', default: '\u0001'.repeat(1_000_000) } } as const;
  for (let i = 0; i < 40; i++)
    kernel.run({ type: 'CreateTable', tenantId: 1, table: `t${i}`, columns, primaryKey: ['id'] });
  const before = process.memoryUsage().heapUsed;
  expect(kernel.rows({ tenantId: 1, table: '$tables', select: ['table'], limit: 1 })).toEqual([{ table: 't0' }]);
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(100_000_000);
});

it("does not repack a projection's conditions for every command during its build", () => {
  const kernel = withTable();
  const at = { tenantId: 1, table: 't' } as const;
  const rows = Array.from({ length: 2_000 }, (_, id) => ({ type: 'Insert', ...at, row: { id } }) as const);
  kernel.run(...rows);
  const where = { and: Array.from({ length: 200_000 }, () => ({})) };
  const aggregates = { n: 'count' } as const;
  const made = kernel.run({ type: 'CreateProjection', ...at, projection: 'p', where, aggregates });
  expect(made).toMatchObject({ result: { state: 'building' } });
  // CPU time, because a busy host interrupts long work more often than short work.
  const timeOf = (work: () => void): number => {
    const began = process.cpuUsage();
    work();
    const { user, system } = process.cpuUsage(began);
    return (user + system) / 1000;
  };
  const readOnceMs = Math.min(...Array.from({ length: 5 }, () => timeOf(() => pack(where))));
  const ms = timeOf(() => kernel.run(...rows.slice(0, 100)));
  // Less than one repacking per command.
  expect(ms / readOnceMs).toBeLessThan(100);
});
