import { ok } from '@kimberlite/base';
import { expect, test, vi } from 'vitest';
import { namedKey } from '../src/index.ts';
import { oncePerForm } from '../src/query/plan/query-forms.ts';
import type { TableState } from '../src/state/state.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;

function start(): Kernel {
  const kernel = Object.assign(new Kernel(), { version: 3 });
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    { type: 'CreateTable', ...at, columns: { id: 'int', a: 'int', b: 'int' }, primaryKey: ['id'] },
    ...[1, 2].map((id) => ({ type: 'Insert', ...at, row: { id, a: id, b: -id } })),
  );
  return kernel;
}

test('a repeated query follows the schema of the state that it reads', () => {
  const kernel = start();
  const answers = () => [
    ...kernel.rows({ ...at, select: ['id', 'a'], orderBy: ['a'], limit: 1 }),
    ...kernel.rows({ ...at, aggregates: { n: { sum: 'a' } } }),
    ...kernel.rows({ ...at, aggregates: { n: { max: 'a' } } }),
  ];
  const { state } = kernel;
  const before = answers();
  expect(before).toEqual([{ id: 1, a: 1 }, { n: 3 }, { n: 2 }]);
  kernel.run({ type: 'AlterTable', ...at, drop: ['a'] }, { type: 'AlterTable', ...at, rename: { b: 'a' } });
  expect(answers()).toEqual([{ id: 2, a: -2 }, { n: -3 }, { n: -1 }]);
  kernel.state = state;
  expect(answers()).toEqual(before);
});

test('a form is resolved once across writes, and again after an interruption or many other forms', () => {
  const kernel = start();
  const resolve = vi.fn(() => ok(null));
  const cached = oncePerForm(['select'], resolve);
  const ask = (name: string) => cached(kernel.state.tables.get(namedKey(1, 't')) as TableState, { select: [name] });
  resolve.mockImplementationOnce(() => {
    throw new RangeError('stack overflow');
  });
  expect(() => ask('a')).toThrow(RangeError);
  expect(ask('a')).toEqual(ok(null));
  kernel.run({ type: 'Delete', ...at, key: { id: 1 } });
  ask('a');
  expect(resolve).toHaveBeenCalledTimes(2);
  for (let i = 0; i < 100; i++) ask(`c${i}`);
  ask('a');
  expect(resolve).toHaveBeenCalledTimes(103);
});
