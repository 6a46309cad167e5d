import { protocolVersion } from '@kimberlite/base';
import { parseCommand } from '@kimberlite/language/shapes';
import { expect, test } from 'vitest';
import { type CommandInput, encode, OptimisticBatch, validate } from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const table = 'counts';

function applyAll(inputs: readonly object[], isPrefetched: boolean) {
  const kernel = new ConstrainedKernel();
  kernel.version = protocolVersion;
  kernel.create(table, { n: 'int' });
  kernel.fill(table, 600, (n) => ({ n }));
  const commands = inputs.map((input) => {
    const valid = validate({ tenantId: 1, ...input } as CommandInput);
    return valid.ok ? parseCommand(valid.value) : expect.unreachable(valid.error.message);
  });
  const batch = new OptimisticBatch(kernel.state, undefined, undefined, undefined, { transactions: 0 });
  const when = { op: kernel.state.op + 1, timestamp: kernel.timestamp, session: 1, version: protocolVersion };
  let prefetchedTo = isPrefetched ? 0 : -1;
  const outcomes = commands.map((command, i) => {
    if (i === prefetchedTo) prefetchedTo = batch.prefetch(commands, i);
    return batch.applyParsed({ position: batch.position + 1, command, ...when });
  });
  return { outcomes, state: Buffer.concat(encode(batch.finish())).toString('base64') };
}

const add = (id: unknown) => ({ type: 'Increment', table, key: { id }, add: { n: 1 } });
const remove = (id: number) => ({ type: 'Delete', table, key: { id } });
const transaction = (...commands: object[]) => ({ type: 'Transaction', commands });
const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, i) => from + i);
const insert = (ids: number[]) => ({ type: 'InsertMany', table, rows: ids.map((id) => ({ id, n: 0 })) });
const columns = [
  { name: 'id', type: 'float' },
  { name: 'n', type: 'int' },
];

test.each<[string, object[]]>([
  ['move to other slots', [add(9), remove(5), add(6), add(5), insert([5]), add(5), add('5'), add(6)]],
  [
    'move to other pages',
    [add(590), insert(range(601, 900)), add(590), transaction(...range(1, 250).map(remove)), add(300)],
  ],
  ['are rolled back', range(1, 40).map((id) => transaction(add(id), add(id % 7 === 0 ? -1 : id), add(id + 1)))],
  [
    'get another type of key',
    [
      add(1),
      { type: 'DropTable', table },
      { type: 'CreateTable', table, columns, primaryKey: ['id'] },
      insert([1]),
      add(1),
    ],
  ],
])('a prefetch changes no result when rows %s', (_, commands) => {
  const expected = applyAll(commands, false);
  expect(expected.outcomes.at(-1)).toMatchObject({ ok: true });
  expect(applyAll(commands, true)).toEqual(expected);
});
