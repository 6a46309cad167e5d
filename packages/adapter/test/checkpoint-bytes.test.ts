import { fc, test as property } from '@fast-check/vitest';
import { expect, test } from 'vitest';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { hasher } from '../../log/test/harness.ts';
import { createKernelStateMachine } from '../src/index.ts';

const at = { tenantId: 1, table: 't' };
const scramble = (id) => Math.imul(id + 1, 0x9e3779b1) >>> 0;

/** A stored table of about 1.5 MB, with an index in another order than its rows. */
function storedTable({ textLength = 500, cacheBytes = 2 ** 26 } = {}) {
  const machine = createKernelStateMachine();
  const segments = new Map();
  const states = machine.segmented({ source: { read: (name) => segments.get(name) }, hasher, cacheBytes });
  const rows = Math.floor(1_500_000 / (textLength + 60));
  let [state, op] = [machine.initial(), 0];
  const request = (commands, rowsMax) => {
    const body = encodeCommands(commands);
    return {
      op: ++op,
      timestamp: op * 1e6,
      client: 'c'.repeat(32),
      session: 1,
      version: 5,
      checksum: hasher(body),
      body,
      rowsMax,
    };
  };
  const measure = (run) => {
    const before = states.rewrittenBytes();
    const applied = run();
    return { applied, estimate: states.rewrittenBytes() - before + applied.changedBytes };
  };
  const apply = (commands, rowsMax) => {
    const { applied, estimate } = measure(() => machine.apply(state, request(commands, rowsMax)));
    ({ state } = applied);
    states.trim();
    return { estimate, results: decodeOutcomes(applied.reply).value.map(({ result }) => result) };
  };
  /** Returns the bytes of the new segments. */
  const checkpoint = () => {
    let bytes = 0;
    const steps = states.store(state);
    let step = steps.next();
    for (; !step.done; step = steps.next()) {
      if (step.value === null || segments.has(step.value.name)) continue;
      segments.set(step.value.name, step.value.bytes.slice());
      bytes += step.value.bytes.length;
    }
    Array.from(step.value.adopt(() => state));
    states.trim();
    return bytes;
  };
  apply([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'SetRetention', tenantId: 1, retainBytes: 0 },
    { type: 'CreateTable', ...at, columns: { id: 'int', n: 'int', text: 'text' }, primaryKey: ['id'] },
    { type: 'CreateIndex', ...at, index: 'by_n', columns: ['n'] },
  ]);
  for (let id = 0; id < rows; id += 100) {
    const batch = Array.from({ length: 100 }, (_, i) => ({
      id: id + i,
      n: scramble(id + i),
      text: 'x'.repeat(textLength),
    }));
    apply([{ type: 'InsertMany', ...at, rows: batch }]);
  }
  checkpoint();
  const dryRun = (commands) => measure(() => states.dryRun(state, request(commands))).estimate;
  return { rows, apply, dryRun, checkpoint, hash: () => machine.stateHash(state) };
}

const writes = {
  delete: (id) => ({ type: 'Delete', ...at, key: { id } }),
  update: (id) => ({ type: 'Update', ...at, key: { id }, set: { n: id } }),
  range: (id) => ({ type: 'DeleteWhere', ...at, where: { id: { gte: id } }, limit: 40 }),
  byIndex: (id) => ({ type: 'DeleteWhere', ...at, where: { n: { gte: scramble(id) } }, limit: 8 }),
};

property.prop(
  [
    fc.record({ textLength: fc.constantFrom(100, 2_000, 7_000), cacheBytes: fc.constantFrom(1, 2 ** 26) }),
    fc.array(fc.tuple(fc.constantFrom(...Object.keys(writes)), fc.nat()), { minLength: 5, maxLength: 30 }),
  ],
  { numRuns: 12 },
)('the estimate of scattered writes covers what the next checkpoint stores', (options, steps) => {
  const table = storedTable(options);
  const commands = steps.map(([kind, id]) => writes[kind](scramble(id) % table.rows));
  const { estimate } = table.apply(commands);
  expect(table.checkpoint()).toBeLessThanOrEqual(estimate + 16_384);
});

test('writes to neighbouring rows count about their own size, and no command counts more than its maps', () => {
  const table = storedTable();
  const range = table.apply([{ type: 'DeleteWhere', ...at, where: { id: { lt: 500 } } }]);
  expect(range.estimate).toBeLessThan(1_000_000);
  const scattered = table.apply([
    { type: 'UpdateWhere', ...at, where: { n: { gte: 0 } }, orderBy: ['n'], set: { text: '' } },
  ]);
  expect(scattered.estimate).toBeLessThan(4_000_000);
});

test('a dry run gives the estimate of the real one, and changes neither the state nor its next checkpoint', () => {
  const [table, control] = [storedTable(), storedTable()];
  const commands = [3, 900, 2_000].map(writes.delete);
  table.dryRun([{ type: 'DeleteWhere', ...at, where: {} }]);
  expect(table.checkpoint()).toBe(0);
  control.dryRun([]);
  control.dryRun([]);
  const predicted = table.dryRun(commands);
  const { estimate } = table.apply(commands);
  expect(Math.abs(predicted - estimate)).toBeLessThan(estimate / 4);
  control.apply(commands);
  expect([table.hash(), table.checkpoint()]).toEqual([control.hash(), control.checkpoint()]);
});

test("an op's limit ends writes to many rows early, except within a transaction", () => {
  const { apply } = storedTable();
  const where = (from) => ({ id: { gte: from, lt: from + 100 } });
  const { results } = apply(
    [
      { type: 'DeleteWhere', ...at, where: where(0) },
      { type: 'UpdateWhere', ...at, where: where(100), set: { text: '' } },
      { type: 'DeleteWhere', ...at, where: where(200), limit: 5 },
      { type: 'Transaction', tenantId: 1, commands: [{ type: 'DeleteWhere', table: 't', where: where(300) }] },
    ],
    10,
  );
  expect(results).toEqual([
    { count: 10, more: true },
    { count: 10, more: true },
    { count: 5, more: true },
    { results: [{ count: 100, more: false }] },
  ]);
});
