import { concatBytes } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyBatch,
  Auditor,
  type Command,
  type CommandInput,
  decode,
  encode,
  initialState,
  type KernelState,
  recomputeStateHash,
  stateHash,
  workRowsMax,
  workRowsPerOp,
} from '../src/index.ts';
import type { RowCommandInput } from '../../language/src/commands/command.ts';
import { includes } from '../src/state/derived.ts';
import { indexEntryKey } from '../src/indexes/index-entry.ts';
import { accept, committed } from './arbitrary.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 'stock' } as const;
const rows = workRowsMax + 60;
const insert = (id: number, place: number): CommandInput => ({ type: 'Insert', ...at, row: { id, place } });
const createIndex = (index: string, column: string, unique = false): CommandInput => ({
  type: 'CreateIndex',
  ...at,
  index,
  columns: [column],
  unique,
});
const start: KernelState = (() => {
  const inputs: CommandInput[] = [
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    { type: 'CreateTable', ...at, columns: { id: 'int', place: 'int', zone: 'int?' }, primaryKey: ['id'] },
  ];
  for (let id = 0; id < rows; id++) inputs.push(insert(id * 10, id));
  return applyBatch(initialState(), committed(initialState(), inputs.map(accept))).state;
})();

function warehouse(): Kernel {
  const kernel = new Kernel();
  kernel.state = start;
  kernel.timestamp = start.timestamp;
  return kernel;
}

const indexRow = (kernel: Kernel, index: string) =>
  kernel.rows({ tenantId: 1, table: '$indexes', where: { index }, select: ['state', 'problem', 'entries'] })[0];

test('an index on a large table is created at once, and used only when its build is complete', () => {
  const kernel = warehouse();
  const created = kernel.run(createIndex('by_place', 'place'));
  expect(created).toMatchObject({ ok: true, result: { indexedRows: workRowsMax, state: 'building' } });
  expect(indexRow(kernel, 'by_place')).toMatchObject({ state: 'building', problem: null });
  const asked = { ...at, where: { place: rows - 1 }, select: ['id'], explain: true };
  expect(kernel.ask(asked)).toMatchObject({ value: { rows: [{ id: (rows - 1) * 10 }], plan: { access: 'scan' } } });
  expect(kernel.finishWork()).toBeGreaterThan(5);
  expect(indexRow(kernel, 'by_place')).toEqual({ state: 'ready', problem: null, entries: rows });
  expect(kernel.ask(asked)).toMatchObject({ value: { rows: [{ id: (rows - 1) * 10 }], plan: { access: 'index' } } });
});

test('new indexes and projections process a bounded number of rows in one op', () => {
  const kernel = warehouse();
  const drop: CommandInput = { type: 'DropIndex', tenantId: 1, index: 'by_place' };
  const create = createIndex('by_place', 'place');
  const entries = committed(
    kernel.state,
    Array.from({ length: 80 }, (_, i) => accept(i % 2 === 0 ? create : drop)),
  );
  const op = kernel.state.op + 1;
  const { state, outcomes } = applyBatch(
    kernel.state,
    entries.map((entry) => ({ ...entry, op, timestamp: kernel.timestamp })),
  );
  const taken = outcomes.map((outcome) =>
    outcome.ok && outcome.result !== undefined && 'indexedRows' in outcome.result ? outcome.result.indexedRows : 0,
  );
  expect(taken.reduce((sum, each) => sum + each, 0)).toBe(workRowsPerOp);
  kernel.state = state;
  expect(kernel.run(create)).toMatchObject({ result: { indexedRows: workRowsMax } });
});

test('ContinueWork advances a build by a large slice', () => {
  const kernel = warehouse();
  kernel.run(createIndex('by_place', 'place'));
  const { state } = applyBatch(kernel.state, committed(kernel.state, [{ type: 'ContinueWork' }]));
  expect(state.work.size).toBe(0);
  kernel.state = state;
  expect(indexRow(kernel, 'by_place')).toMatchObject({ state: 'ready' });
});

test('a build finishes although every transaction appends more rows', () => {
  const kernel = warehouse();
  kernel.run(createIndex('by_place', 'place'));
  for (let i = 0; i < 60; i++) {
    const commands = Array.from({ length: 8 }, (_, n) => insert(1e6 + i * 8 + n, 0) as RowCommandInput);
    kernel.run({ type: 'Transaction', tenantId: 1, commands });
  }
  expect(indexRow(kernel, 'by_place')).toMatchObject({ state: 'ready', entries: rows + 480 });
});

test('a unique index constrains new writes while it builds, and reports failure on an older duplicate', () => {
  const kernel = warehouse();
  const used = kernel.state.usedBytes;
  kernel.run(createIndex('u', 'place', true));
  // A new row is indexed at once, even ahead of the build, so a second one is rejected. A conflict with an old row is
  // found only when the build reaches that row.
  const last = rows * 10;
  expect(kernel.run(insert(last + 1, 7_000_000)).ok).toBe(true);
  expect(kernel.error(insert(last + 2, 7_000_000)).code).toBe('UniqueViolation');
  expect(kernel.run(insert(3, rows - 1)).ok).toBe(true);
  kernel.finishWork();
  const failed = indexRow(kernel, 'u');
  expect(failed).toMatchObject({ state: 'failed', entries: 0 });
  expect(failed?.['problem']).toContain(`place=${rows - 1}`);
  expect(kernel.run(insert(last + 2, 7_000_000)).ok).toBe(true);
  for (const id of [last + 1, last + 2, 3]) kernel.run({ type: 'Delete', ...at, key: { id } });
  kernel.run({ type: 'DropIndex', tenantId: 1, index: 'u' });
  expect(kernel.state.usedBytes).toBe(used);
});

test('a build that exceeds the budget fails and releases its bytes', () => {
  const kernel = warehouse();
  kernel.run(createIndex('by_place', 'place'));
  const { usedBytes } = kernel.state;
  kernel.run({ type: 'SetBudget', budgetBytes: usedBytes });
  kernel.finishWork();
  expect(indexRow(kernel, 'by_place')).toMatchObject({ state: 'failed', entries: 0 });
  expect(kernel.state.usedBytes).toBeLessThan(usedBytes);
});

test('one command drops a large table and frees its name', () => {
  const kernel = warehouse();
  kernel.run(createIndex('by_place', 'place'));
  kernel.run({ type: 'DropTable', ...at });
  expect(kernel.state.work.size).toBe(0);
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int' }, primaryKey: ['id'] });
  expect(kernel.rows(at)).toEqual([]);
  kernel.run({ type: 'DeleteTenant', tenantId: 1 });
  expect(kernel.state.usedBytes).toBe(0);
});

const bytes = (state: KernelState): string => Buffer.from(concatBytes(encode(state))).toString('latin1');

function workOf({ work }: KernelState): readonly string[] {
  const list: string[] = [];
  for (const at = work.ascend(); at.key !== undefined; at.next()) list.push(at.value.key);
  return list;
}

/** Checks that every index has exactly the entries of the rows that it includes. */
function checkIndexes(state: KernelState): void {
  for (const i = state.indexes.ascend(); i.key !== undefined; i.next()) {
    const index = i.value;
    const table = state.tables.ascend().value;
    const expected: string[] = [];
    for (const row = table.rows.ascend(); row.key !== undefined; row.next()) {
      if (!includes(index, row.key, row.value.version)) continue;
      expected.push(indexEntryKey(table, index, row.key, row.value));
    }
    const actual: string[] = [];
    for (const entry = index.entries.ascend(); entry.key !== undefined; entry.next()) actual.push(entry.key);
    expect(actual.join() === expected.sort().join()).toBe(true);
  }
  const auditor = new Auditor();
  let step = auditor.next(state);
  while (step.type === 'more') step = auditor.next(state);
  expect(step).toEqual({ type: 'whole' });
}

// Rows on both sides of a build's progress.
const id = fc.integer({ min: workRowsMax - 5, max: rows + 5 }).map((n) => n * 10);
const place = fc.oneof(fc.integer({ min: 0, max: rows }), fc.integer({ min: 1e6, max: 1e6 + 5 }));
const command = fc.oneof(
  fc.tuple(id, place).map(([i, p]) => insert(i, p)),
  fc.tuple(id, place).map(([i, p]) => ({ type: 'Update', ...at, key: { id: i }, set: { place: p, zone: p % 5 } })),
  id.map((i) => ({ type: 'Delete', ...at, key: { id: i } })),
  fc.tuple(fc.constantFrom('place', 'zone'), fc.boolean()).map(([c, u]) => createIndex(`by_${c}`, c, u)),
  fc.constantFrom('by_place', 'by_zone').map((index) => ({ type: 'DropIndex', tenantId: 1, index })),
  fc.constant({ type: 'AlterTable', ...at, add: { later: { type: 'int', default: 1 } } }),
);

test('during index builds, batches equal single commands, a restart resumes, and entries match the rows', () => {
  const states = new Set<unknown>();
  fc.assert(
    fc.property(fc.array(command, { minLength: 5, maxLength: 40, size: 'max' }), fc.nat(), (raw, cut) => {
      const list: readonly Command[] = [createIndex('by_place', 'place', true), ...raw].map(accept);
      const entries = committed(start, list);
      const whole = applyBatch(start, entries).state;
      const first = applyBatch(start, entries.slice(0, (cut % entries.length) + 1)).state;
      const restored = decode(encode(first));
      if (!restored.ok) throw new Error(restored.error);
      expect(workOf(restored.value)).toEqual(workOf(first));
      expect(restored.value.usedBytes).toBe(first.usedBytes);
      let state = restored.value;
      for (const entry of entries.slice((cut % entries.length) + 1)) state = applyBatch(state, [entry]).state;
      expect(bytes(state) === bytes(whole)).toBe(true);
      expect(state.usedBytes).toBe(whole.usedBytes);
      expect(stateHash(state)).toBe(recomputeStateHash(whole));
      checkIndexes(first);
      checkIndexes(whole);
      for (const i = whole.indexes.ascend(); i.key !== undefined; i.next()) {
        states.add(i.value.problem !== null ? 'failed' : i.value.filled === null ? 'ready' : 'building');
      }
    }),
    { numRuns: 25, seed: 20261123 },
  );
  expect([...states].sort()).toEqual(['building', 'failed', 'ready']);
});
