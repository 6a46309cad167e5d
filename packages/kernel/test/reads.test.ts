import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  answerDigest,
  Fork,
  recomputeStateHash,
  stateHash,
  validate,
  validateInVersion,
  validateQuery,
} from '../src/index.ts';
import { accept } from './arbitrary.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;
const upsert = (id, n) => ({ type: 'Upsert', ...at, row: { id, n } });

function kernelWith(rows: number): Kernel {
  const kernel = Object.assign(new Kernel(), { version: 3 });
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] });
  kernel.run({ type: 'CreateIndex', ...at, index: 'by_n', columns: ['n'] });
  kernel.run({ type: 'CreateProjection', ...at, projection: 'p', groupBy: ['n'], aggregates: { rows: 'count' } });
  for (let id = 0; id < rows; id++) kernel.run(upsert(id, id % 3));
  return kernel;
}

const readOf = (kernel: Kernel, query, more = {}) => ({
  query,
  digest: answerDigest(kernel.ask(query).value),
  ...more,
});
const commit = (kernel: Kernel, reads, commands = [upsert(100, 9)]) => {
  const outcome = kernel.run({ type: 'Transaction', tenantId: 1, reads, commands });
  return outcome.ok ? 'ok' : `${outcome.error.code} at ${outcome.error.at}`;
};

describe('a transaction with reads', () => {
  test.each([
    ['a row that enters the range', upsert(50, 1), 'Conflict at reads[0]'],
    ['a row that leaves it', upsert(1, 2), 'Conflict at reads[0]'],
    ['the loss of the table', { type: 'DropProjection', tenantId: 1, projection: 'p' }, 'Conflict at reads[1]'],
    ['a row outside the range', upsert(50, 2), 'ok'],
    ['a write of the same values', upsert(1, 1), 'ok'],
  ])('after %s', (_, command, expected) => {
    const kernel = kernelWith(6);
    const reads = ['t', 'p'].map((table) => readOf(kernel, { tenantId: 1, table, where: { n: 1 } }));
    kernel.run(command);
    expect(commit(kernel, reads)).toBe(expected);
    expect(kernel.rows({ ...at, where: { id: 100 } })).toHaveLength(expected === 'ok' ? 1 : 0);
  });

  test('conflicts if an absent key has been inserted', () => {
    const kernel = kernelWith(0);
    const reads = [{ table: 't', key: { id: 100 }, version: 0 }];
    expect([commit(kernel, reads), commit(kernel, reads)]).toEqual(['ok', 'Conflict at reads[0]']);
  });

  test.each([1, 7])('checks a read after %i writes against those writes, and undoes them', (after) => {
    const kernel = kernelWith(0);
    expect(commit(kernel, [readOf(kernel, at, { after })])).toBe('Conflict at reads[0]');
    expect(kernel.rows(at)).toEqual([]);
  });

  test('repeats a later page of a snapshot in the present', () => {
    const kernel = kernelWith(6);
    const first = { ...at, limit: 3, at: kernel.state.position };
    const read = readOf(kernel, { ...first, cursor: kernel.ask(first).value.cursor });
    expect(commit(kernel, [read], [upsert(0, 9)])).toBe('ok');
    kernel.run(upsert(4, 9));
    expect(commit(kernel, [read])).toBe('Conflict at reads[0]');
  });

  test('is bounded in the work of its reads', () => {
    const kernel = kernelWith(300);
    expect(commit(kernel, Array(4_096).fill(readOf(kernel, at)))).toMatch(/^StateTransitionFailed at reads\[\d\d\d?\]/);
  });

  test.each([
    [{ reads: [{ table: 't', key: { id: 1 } }] }],
    [{ reads: [{ table: 't', key: { id: 1 }, version: 1, digest: 1 }] }],
    [{ reads: [{ query: { tenantId: 2, table: 't' }, digest: 1 }] }],
    [{ reads: [{ query: at, table: 't', digest: 1 }] }],
    [{ failure: 'Conflict' }],
    [{ result: '', failure: 'Other' }],
    [{ result: '\ud800' }],
  ])('refuses %j', (members) => {
    expect(validate({ type: 'Transaction', tenantId: 1, commands: [upsert(1, 1)], ...members }).ok).toBe(false);
  });
});

test.each([
  { type: 'Transaction', tenantId: 1, commands: [upsert(1, 1)], reads: [] },
  { type: 'Transaction', tenantId: 1, result: '' },
  { type: 'Schedule', tenantId: 1, timer: 't', afterMs: 1, call: { name: 'f', input: '' } },
  { type: 'Invoke', tenantId: 1, name: 'f', input: '' },
])('%j needs protocol version 3', (command) => {
  expect([1, 2, 3].map((version) => validateInVersion(command, version).ok)).toEqual([false, false, true]);
});

test('a fork reads what the log would give, and leaves its state unchanged', () => {
  const id = fc.nat(12);
  const write = fc.oneof(
    fc.tuple(id, fc.nat(2)).map(([key, n]) => upsert(key, n)),
    id.map((key) => ({ type: 'Delete', ...at, key: { id: key } })),
    fc.nat(2).map((n) => ({ type: 'DeleteWhere', ...at, where: { n }, limit: 2 })),
  );
  const queries = [
    at,
    { ...at, where: { n: 1 } },
    { ...at, aggregates: { n: 'count' } },
    { tenantId: 1, table: 'p' },
  ].map((query) => validateQuery(query).value);
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.array(write, { minLength: 1, maxLength: 4 }), fc.boolean())), (transactions) => {
      const [forked, model] = [kernelWith(8), kernelWith(8)];
      const before = stateHash(forked.state);
      const fork = new Fork(forked.state, { op: forked.state.op + 1, timestamp: forked.timestamp, version: 3 });
      for (const [commands, isKept] of transactions) {
        fork.record(1, (recording) => commands.every((command) => recording.write(accept(command)).ok) && isKept);
        if (isKept) model.run({ type: 'Transaction', tenantId: 1, commands });
        fork.record(1, (recording) => {
          expect(queries.map((query) => recording.query(query).value.rows)).toEqual(
            queries.map((query) => model.rows(query)),
          );
          return true;
        });
      }
      expect(recomputeStateHash(forked.state)).toBe(before);
      expect(queries.map((query) => forked.rows(query))).toEqual(queries.map((query) => kernelWith(8).rows(query)));
    }),
    { numRuns: 60 },
  );
});
