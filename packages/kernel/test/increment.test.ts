import { expect, test } from 'vitest';
import { type ColumnInput, validate, type Value } from '../src/index.ts';
import { at, OneTable } from './writes.ts';

const key = { id: 1 };
const increment = (rest: object) => ({ type: 'Increment', table: 't', key, ...rest });
const int64Max = 2n ** 63n - 1n;
const safeMax = Number.MAX_SAFE_INTEGER;

test.each<[ColumnInput, Value, string, Value, Value]>([
  ['int', 5, 'add', -7, -2],
  ['int', safeMax, 'add', 2, 2n ** 53n + 1n],
  ['int', 2n ** 53n + 1n, 'add', -2, safeMax],
  ['int', -1, 'add', `${-int64Max}`, -int64Max - 1n],
  ['int?', null, 'add', 3, 3],
  ['float', 0.5, 'add', 0.25, 0.75],
  ['float', 2 ** 60, 'add', 2 ** 60, 2 ** 61],
  ['timestamp', 1_000, 'add', 500, 1_500],
  ['int', 5, 'min', 3, 3],
  ['int', 5, 'min', 7, 5],
  ['int', -1, 'max', int64Max, int64Max],
  ['int?', null, 'min', 7, 7],
  ['float', -1.5, 'max', -2, -1.5],
  ['timestamp', 0, 'max', '1970-01-01T00:00:01Z', 1_000_000],
  ['text', '\uffff', 'max', '\u{10000}', '\u{10000}'],
  ['bool', true, 'min', false, false],
  ['bytes', Uint8Array.of(1), 'max', 'AQA=', Uint8Array.of(1, 0)],
])('%s %s: %s %s gives %s', (type, current, operator, operand, expected) => {
  const table = new OneTable({ v: type }, [{ id: 1, v: current }]);
  const row = { id: 1, v: expected };
  expect(table.result(increment({ [operator]: { v: operand }, returning: true }))).toEqual({ row });
  expect(table.all).toEqual([row]);
});

test.each<[ColumnInput, Value, string, Value, string]>([
  ['int', int64Max, 'add', 1, 'NumericOverflow'],
  ['int', -int64Max, 'add', -2, 'NumericOverflow'],
  ['float', Number.MAX_VALUE, 'add', Number.MAX_VALUE, 'NumericOverflow'],
  ['int', 1, 'add', 0.5, 'TypeMismatch'],
  ['text', 'a', 'add', 'b', 'TypeMismatch'],
  ['timestamp', 0, 'add', '2026-01-01', 'TypeMismatch'],
  ['json', 1, 'max', 2, 'TypeMismatch'],
])('%s %s: %s %s is rejected with %s', (type, current, operator, operand, code) => {
  const table = new OneTable({ v: type }, [{ id: 1, v: current }]);
  expect(table.rejection(increment({ [operator]: { v: operand } }))).toMatchObject({ code, column: 'v' });
});

test('a guarded transfer moves the amount or nothing', () => {
  const rows = [1, 2].map((id) => ({ id, balance: 10 }));
  const table = new OneTable({ balance: 'int' }, rows);
  const commands = [
    increment({ key: { id: 2 }, add: { balance: 7 } }),
    increment({ add: { balance: -7 }, where: { balance: { gte: 7 } }, returning: ['balance'] }),
  ];
  expect(table.result({ commands })).toEqual({ results: [null, { row: { balance: 3 } }] });
  expect(table.rejection({ commands })).toMatchObject({ code: 'PreconditionFailed', at: 'commands[1]' });
  expect(table.all.map(({ balance }) => balance)).toEqual([3, 17]);
});

test('an increment starts from the default of an added column, and keeps the expiry unless it sets one', () => {
  const table = new OneTable({});
  table.result({ type: 'Insert', row: key, expiresAt: 9_000 });
  table.result({ type: 'AlterTable', add: { n: { type: 'int', default: 4 }, doc: 'json?' } });
  const returning = ['n', 'doc', '$expiresAt'];
  expect(table.result(increment({ add: { n: 1 }, set: { doc: { add: 1 } }, returning }))).toEqual({
    row: { n: 5, doc: { add: 1 }, $expiresAt: 9_000 },
  });
  expect(table.result(increment({ add: { n: 1 }, ttlMs: 1, returning }))).toMatchObject({ row: { $expiresAt: 2_000 } });
});

test("every condition in a command takes nulls: 'sql'", () => {
  const table = new OneTable({ n: 'int?' }, [key]);
  const below = { where: { n: { lt: 5 } }, nulls: 'sql' };
  expect(table.rejection(increment({ add: { n: 1 }, ...below })).code).toBe('PreconditionFailed');
  expect(table.rejection({ if: [{ table: 't', key, ...below }], commands: [increment({ add: { n: 1 } })] }).at).toBe(
    'if[0]',
  );
  expect(table.result({ type: 'UpdateWhere', add: { n: 1 }, ...below })).toEqual({ count: 0, more: false });
  table.result({ type: 'CreateProjection', projection: 'p', aggregates: { rows: 'count' }, ...below });
  expect(table.rows({ ...at, table: 'p' })).toEqual([{ rows: 0 }]);
  expect(table.result({ type: 'DeleteWhere', ...below })).toEqual({ count: 0, more: false });
  expect(table.result({ type: 'DeleteWhere', where: below.where })).toEqual({ count: 1, more: false });
});

test.each([
  ['', increment({})],
  ['add.n', increment({ add: { n: null } })],
  ['max.n', increment({ add: { n: 1 }, max: { n: 1 } })],
  ['returning', increment({ add: { n: 1 }, returning: 'n' })],
  ['returning[1]', increment({ add: { n: 1 }, returning: ['n', 'n'] })],
  ['where', { type: 'DeleteWhere' }],
  ['where.n', { type: 'DeleteWhere', where: { n: undefined } }],
  ['limit', { type: 'DeleteWhere', where: {}, limit: 10_001 }],
  ['rows', { type: 'InsertMany', rows: new Array(10_001).fill(key) }],
  ['rows[1].id', { type: 'InsertMany', rows: [key, { id: Number.NaN }] }],
  ['ifExists', { type: 'DropTable', ifExists: 1 }],
  ['ifNotExists', { type: 'DropTable', ifNotExists: true }],
])('validation names the field "%s"', (path, command) => {
  expect(validate({ ...at, ...command })).toMatchObject({ error: { code: 'InvalidCommand', path } });
});
