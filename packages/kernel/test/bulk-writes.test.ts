import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyBatch,
  applyCommitted,
  budgetGrowthBytes,
  budgetUseBytes,
  bulkRowsMax,
  changesOf,
  keepsSize,
  type Outcome,
  type Row,
  stateHash,
} from '../src/index.ts';
import { accept } from './arbitrary.ts';
import { at, OneTable, onTable, range } from './writes.ts';

const small = fc.integer({ min: 0, max: 4 });
const someRows = fc.array(fc.record({ a: fc.option(small), b: small }), { maxLength: 12 });
const selection = fc.record(
  {
    where: fc.oneof(fc.constant({}), fc.record({ a: fc.option(small) }), fc.record({ b: fc.record({ gte: small }) })),
    orderBy: fc.constantFrom<unknown>(['a'], ['b', 'a'], [{ column: 'b', direction: 'desc' }]),
    limit: fc.integer({ min: 1, max: 5 }),
  },
  { requiredKeys: ['where'] },
);

test('UpdateWhere and DeleteWhere equal a query followed by a transaction of single writes', () => {
  const seen = new Set<string>();
  const columns = { a: 'int?', b: 'int' } as const;
  fc.assert(
    fc.property(someRows, selection, fc.boolean(), fc.boolean(), (values, selected, isIndexed, isDelete) => {
      const [bulk, single] = [0, 1].map(() => {
        const table = new OneTable(
          columns,
          values.map((row, id) => ({ id, ...row })),
        );
        if (isIndexed) table.result({ type: 'CreateIndex', index: 'i', columns: ['b'] });
        table.result({ type: 'CreateProjection', projection: 'p', groupBy: ['a'], aggregates: { b: { sum: 'b' } } });
        return table;
      }) as [OneTable, OneTable];
      const matches = single.rows({ ...at, ...selected, limit: 100 });
      const taken = matches.slice(0, selected.limit);
      const changed = (row: Row) => ({ a: Math.max(Number(row['a']), 2), b: Number(row['b']) + 1 });
      const command = isDelete ? { type: 'DeleteWhere' } : { type: 'UpdateWhere', add: { b: 1 }, max: { a: 2 } };
      const more = matches.length > taken.length;
      expect(bulk.result({ ...command, ...selected, returning: true })).toEqual({
        count: taken.length,
        more,
        rows: isDelete ? taken : taken.map((row) => ({ ...row, ...changed(row) })),
      });
      const commands = taken.map((row) => ({
        table: 't',
        key: { id: row['id'] },
        ...(isDelete ? { type: 'Delete' } : { type: 'Update', set: changed(row) }),
      }));
      single.result(commands.length > 0 ? { commands } : { type: 'InsertMany', rows: [] });
      expect(stateHash(bulk.state)).toBe(stateHash(single.state));
      seen.add(`${Math.min(taken.length, 2)} ${more}`);
    }),
    { numRuns: 150 },
  );
  expect([...seen].sort()).toEqual(['0 false', '1 false', '1 true', '2 false', '2 true']);
});

test('a rejected row undoes the rows before it, alone or in a transaction', () => {
  const table = new OneTable(
    { n: 'int' },
    [1, 5, 6].map((n) => ({ id: n, n })),
  );
  table.result({ type: 'CreateIndex', index: 'i', columns: ['n'], unique: true });
  const before = table.all;
  const update = { type: 'UpdateWhere', table: 't', where: {}, add: { n: 1 } };
  const insert = { type: 'InsertMany', table: 't', rows: [2, 3, 2].map((n) => ({ id: n, n })) };
  expect(table.rejection(update).code).toBe('UniqueViolation');
  expect(table.rejection({ commands: [update] }).code).toBe('UniqueViolation');
  expect(table.rejection(insert)).toMatchObject({ code: 'DuplicateKey', at: 'rows[2]' });
  const { message } = table.error(onTable({ commands: [insert], idempotencyId: 'x' }));
  expect(message).toMatch(/^commands\[0\]\.rows\[2\]: table/);
  table.restart();
  expect(table.rejection({ commands: [insert], idempotencyId: 'x' })).toMatchObject({
    message,
    at: 'commands[0].rows[2]',
  });
  expect(table.all).toEqual(before);
});

test('an invalid command is rejected even if no row matches', () => {
  const table = new OneTable({ n: 'int' });
  for (const mistake of [{ set: { m: 1 } }, { add: { m: 1 } }, { add: { n: 1 }, returning: ['m'] }]) {
    expect(table.rejection({ type: 'UpdateWhere', where: {}, ...mistake }).code).toBe('ColumnNotFound');
  }
});

test('a command stops at 10,000 rows, and reports exactly whether more match', () => {
  const table = new OneTable(
    { n: 'int' },
    range(bulkRowsMax).map((id) => ({ id, n: 0 })),
  );
  expect(table.result({ type: 'UpdateWhere', where: {}, add: { n: 1 } })).toEqual({ count: bulkRowsMax, more: false });
  table.result({ type: 'Insert', row: { id: -1, n: 0 } });
  expect(table.result({ type: 'DeleteWhere', where: {} })).toEqual({ count: bulkRowsMax, more: true });
  expect(table.all).toEqual([{ id: bulkRowsMax - 1, n: 1 }]);
  table.restart();
  expect([...changesOf(table.state.changes.ascend().value)]).toHaveLength(3 * bulkRowsMax + 1);
});

const large = { text: { type: 'text', default: 'x'.repeat(200_000) } } as const;
const ids = (count: number, from = 0): Row[] => range(count, from).map((id) => ({ id }));

test('large rows end UpdateWhere and DeleteWhere early, and make InsertMany fail', () => {
  const table = new OneTable({ ...large, n: 'int?' }, ids(60));
  expect(table.rejection({ type: 'InsertMany', rows: ids(90, 100) }).message).toContain('insert fewer');
  expect(table.rejection({ type: 'InsertMany', rows: ids(6, 100), returning: true })).toMatchObject({
    code: 'StateTransitionFailed',
    retryable: false,
  });
  expect(table.result({ type: 'UpdateWhere', where: {}, add: { n: 1 } })).toEqual({ count: 42, more: true });
  expect(table.result({ type: 'DeleteWhere', where: {}, returning: true })).toMatchObject({ count: 5, more: true });
  expect(table.rows({ ...at, select: ['id'] })).toEqual(ids(55, 5));
});

/** Applies the commands as one op, both in a batch and one by one, and returns each outcome. */
function inOneOp(table: OneTable, commands: readonly object[], sessionOf = (_: number) => 1): readonly string[] {
  const { state } = table;
  const entries = commands.map((command, i) => ({
    position: state.position + 1 + i,
    op: state.op + 1,
    timestamp: state.timestamp,
    session: sessionOf(i),
    command: accept(onTable(command)),
    version: 2,
  }));
  const batch = applyBatch(state, entries);
  table.state = entries.reduce((before, entry) => applyCommitted(before, entry).state, state);
  expect(stateHash(table.state)).toBe(stateHash(batch.state));
  const verdict = (outcome: Outcome): string =>
    outcome.ok ? 'ok' : 'scope' in outcome.error ? outcome.error.scope : outcome.error.code;
  return batch.outcomes.map(verdict);
}

const times = <T>(count: number, item: T): T[] => new Array<T>(count).fill(item);

test('an op shares a limit on work, which rejected transactions use too, and single writes do not', () => {
  const table = new OneTable({ n: 'int?' }, ids(10_000));
  const scan = { type: 'DeleteWhere', table: 't', where: { n: 1 } };
  const missing = { type: 'Delete', table: 't', key: { id: -1 } };
  const increment = { type: 'Increment', key: { id: 1 }, add: { n: 2 }, returning: true };
  const claim = { type: 'UpdateWhere', where: {}, set: { n: 3 }, limit: 1 };
  expect(inOneOp(table, [{ commands: [...times(19, scan), missing] }, scan, scan, increment, claim])).toEqual([
    'RowNotFound',
    'ok',
    'batch',
    'ok',
    'ok',
  ]);
  expect(inOneOp(table, [scan])).toEqual(['ok']);
  expect(table.rejection({ commands: times(21, scan) })).toMatchObject({ retryable: false, at: 'commands[20]' });
});

test('guards that decode a value use the limit on work, also if they fail', () => {
  const table = new OneTable({ n: 'int?', doc: 'json' }, [{ id: 0, doc: { text: 'x'.repeat(200_000) } }]);
  const guarded = (where: object) => times(40, { type: 'Increment', key: { id: 0 }, add: { n: 1 }, where });
  expect(inOneOp(table, guarded({ 'doc.state': 'closed' })).slice(-9)).toEqual([
    'PreconditionFailed',
    ...times(8, 'batch'),
  ]);
  expect(inOneOp(table, guarded({ id: 0 }))).toEqual(times(40, 'ok'));
});

test('matches are changed even if the search for a further one reaches the limit', () => {
  const table = new OneTable({ n: 'int?' }, [{ id: -1, n: 1 }]);
  for (const i of range(6)) table.result({ type: 'InsertMany', rows: ids(10_000, i * 10_000) });
  expect(table.result({ type: 'DeleteWhere', where: { n: 1 }, limit: 1 })).toEqual({ count: 1, more: true });
});

test('a request and an op each share a limit on returned rows, which repeated commands use too', () => {
  const table = new OneTable({ ...large, n: 'int?' }, ids(1));
  const write = { type: 'Increment', key: { id: 0 }, add: { n: 1 }, returning: true };
  expect(inOneOp(table, times(7, write), (i) => (i < 6 ? 1 : 2))).toEqual([...times(5, 'ok'), 'batch', 'ok']);
  expect(table.rows({ ...at, select: ['n'] })).toEqual([{ n: 6 }]);
  const repeated = times(21, { ...write, idempotencyId: 'x' });
  expect(inOneOp(table, repeated, (i) => i + 1)).toEqual([...times(20, 'ok'), 'batch']);
  expect(table.rows({ ...at, select: ['n'] })).toEqual([{ n: 7 }]);
});

test('remembered rows are evicted when the budget is full', () => {
  const table = new OneTable(
    { n: 'int?', data: 'bytes' },
    ids(4).map((key) => ({ ...key, data: new Uint8Array(250_000) })),
  );
  const write = { type: 'UpdateWhere', where: {}, add: { n: 1 }, returning: true };
  const budgetBytes = 5_000_000;
  table.run({ type: 'SetBudget', budgetBytes });
  for (const i of range(14)) table.result({ ...write, idempotencyId: `${i}` });
  expect(budgetUseBytes(table.state)).toBeLessThanOrEqual(budgetBytes);
  expect(table.run(onTable({ ...write, idempotencyId: '13' }))).toHaveProperty('isReplay', true);
});

test('each row counts towards the rate quota and advances a build', () => {
  const table = new OneTable({ n: 'int?' }, ids(2_000));
  table.run({ type: 'SetQuota', tenantId: 1, quotaCommandsPerSecond: 300 });
  expect(table.result({ type: 'CreateIndex', index: 'i', columns: ['n'] })).toMatchObject({ state: 'building' });
  table.result({ commands: [{ type: 'InsertMany', table: 't', rows: ids(400, 5_000) }] });
  expect(table.state.work.size).toBe(0);
  expect(table.rejection({ type: 'DeleteWhere', where: {} })).toMatchObject({ scope: 'rate' });
});

test('the estimate for admission covers what a command adds to the budget', () => {
  const table = new OneTable({ text: 'text?', n: 'int?' }, ids(500));
  const text = 'x'.repeat(1_000);
  for (const command of [
    { type: 'InsertMany', rows: ids(500, 1_000) },
    { type: 'UpdateWhere', where: {}, set: { text } },
    { type: 'UpdateWhere', where: {}, add: { n: 1 }, returning: true, idempotencyId: 'x' },
    { type: 'Increment', key: { id: 1 }, max: { text: `${text}${text}` } },
  ]) {
    const valid = accept(onTable(command));
    const { state } = table;
    const estimate = budgetGrowthBytes(state, valid, JSON.stringify(command).length);
    expect(keepsSize(state, valid)).toBe(false);
    table.result(command);
    expect(estimate).toBeGreaterThanOrEqual(table.state.usedBytes - state.usedBytes);
  }
  expect(keepsSize(table.state, accept(onTable({ type: 'Increment', key: { id: 1 }, add: { n: 1 } })))).toBe(true);
  table.run({ type: 'SetBudget', budgetBytes: 1 });
  expect(table.result({ type: 'DeleteWhere', where: {}, idempotencyId: 'y' })).toMatchObject({ count: 1_000 });
});
