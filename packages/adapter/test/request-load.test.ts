import { sha256Hasher } from '@kimberlite/base';
import { applyBatch, type CommandInput, initialState, validate } from '@kimberlite/kernel';
import { encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const [large, small, wide] = ['large', 'small', 'wide'].map((table) => ({ tenantId: 7, table }));
const insertMany = (into: object | undefined, count: number, text = '') => ({
  type: 'InsertMany',
  ...into,
  rows: range(count).map((id) => ({ id, n: id, text })),
});
const increments = (of: object | undefined, count: number) =>
  range(count).map((id) => ({ type: 'Increment', ...of, key: { id }, add: { n: 1 } }));

const setup = [
  { type: 'CreateTenant', tenantId: 7, name: 'seven' },
  ...[large, small, wide].map((table) => ({
    type: 'CreateTable',
    ...table,
    columns: { id: 'int', n: 'int', text: 'text' },
    primaryKey: ['id'],
  })),
  { type: 'CreateIndex', ...large, index: 'by_n', columns: ['n'] },
  insertMany(large, 6_000),
  insertMany(small, 10),
  insertMany(wide, 1, 'x'.repeat(200_000)),
];
const { state } = applyBatch(
  initialState(),
  setup.map((raw, i) => {
    const command = validate(raw);
    if (!command.ok) throw new Error(command.error.message);
    return { position: i + 1, op: i + 1, timestamp: 1, session: 1, version: 3, command: command.value };
  }),
);
const transaction = { type: 'Transaction', tenantId: 7, commands: increments(large, 256) };

test.each([
  ['a full request of single writes', increments(large, 512), false, false],
  ['a search of a small table', [{ type: 'DeleteWhere', ...small, where: { text: 'a' } }], false, false],
  ['a search by an index', [{ type: 'DeleteWhere', ...large, where: { n: 5 } }], true, false],
  ['a narrow range of keys', [{ type: 'DeleteWhere', ...large, where: { id: { gt: 5, lt: 50 } } }], true, false],
  ['a wide range of an index', [{ type: 'DeleteWhere', ...large, where: { n: { gt: 5 } } }], true, true],
  ['a claim of one job', [{ type: 'DeleteWhere', ...large, where: { n: { gt: 5 } }, limit: 1 }], true, false],
  ['a search by a missing column', [{ type: 'DeleteWhere', ...large, where: { missing: 1 } }], true, false],
  ['an update of a whole table', [{ type: 'UpdateWhere', ...large, where: {}, set: { n: 0 } }], true, true],
  ['an insert of thousands of rows', [insertMany(small, 2_000)], true, false],
  ['a large insert', [insertMany(small, 10_000)], true, true],
  ['a large insert into a missing table', [insertMany({ tenantId: 7, table: 'missing' }, 10_000)], true, true],
  ['many large transactions', range(20).map(() => transaction), true, true],
  ['small writes to a large row', increments(wide, 20), true, true],
])('the load of %s', (_, commands, isBulk, fillsOp) => {
  const body = encodeCommands(commands as CommandInput[]);
  const load = createKernelStateMachine().weigh?.(state, { body, checksum: sha256Hasher(body) });
  expect([load?.group, load?.isBulk, (load?.work ?? 0) >= 1]).toEqual([7, isBulk, fillsOp]);
});
