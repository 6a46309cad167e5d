import { expect, test, vi } from 'vitest';
import { applyBatch, changesOf, type CommandInput, opChangeBytesMax, stateHash } from '../src/index.ts';
import { PageTree } from '../src/storage/pages/page-tree.ts';
import { accept } from './arbitrary.ts';
import { expectSound, restored } from './histories/compare-batches.ts';
import { Kernel } from './kernel.ts';
import { buffersOf } from './reachable.ts';

// A small command can rewrite a large row, so memory and copying must not grow with the number of such commands.

const at = { tenantId: 1, table: 't' } as const;
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const update = (n: number, id = 0) => ({ type: 'Update', ...at, key: { id }, set: { n } }) as const;
const transaction = (...commands: ReturnType<typeof update>[]): CommandInput => ({
  type: 'Transaction',
  tenantId: 1,
  commands,
});

function withRow(textBytes: number): Kernel {
  const kernel = new Kernel();
  kernel.version = 2;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', n: 'int', text: 'text' }, primaryKey: ['id'] },
    { type: 'Insert', ...at, row: { id: 0, n: -1, text: 'x'.repeat(textBytes) } },
  );
  return kernel;
}

test.each([
  ['updates', range(2_000).map((n) => update(n)), 1_999],
  ['transactions', range(100).map((n) => transaction(...range(20).map(() => update(n)))), 99],
  ['rejected transactions', range(100).map((n) => transaction(...range(20).map(() => update(n)), update(n, 1))), -1],
])('an op of %s keeps a bounded amount of memory alive', (_, commands, n) => {
  const kernel = withRow(30_000);
  const before = kernel.state;
  const { op, timestamp, position } = before;
  const entries = commands.map((input, i) => ({
    position: position + 1 + i,
    op: op + 1,
    timestamp,
    session: 7,
    command: accept(input),
    version: 2,
  }));
  const { state, effects } = applyBatch(before, entries);
  const rows = effects.flat().map((effect) => effect.type === 'WriteToLog' && effect.after);
  // The retained history, the effects' rows and the undo log. The rows written take 120 MB.
  expect(buffersOf([before, state, rows]).bytes).toBeLessThan(4 * opChangeBytesMax);
  expect(kernel.rows({ ...at, select: ['n'] })).toEqual([{ n: -1 }]);
  kernel.state = state;
  expect(kernel.rows({ ...at, select: ['n'] })).toEqual([{ n }]);
  if (n >= 0) expect(effects.at(-1)?.[0]).toMatchObject({ type: 'BroadcastMessage', topic: 'changes/1' });
  expectSound(state);
});

test('a transaction of large rows keeps all its changes, and later ones share its memory', () => {
  const kernel = withRow(100_000);
  kernel.run(transaction(...range(10).map((n) => update(n))));
  const before = kernel.state;
  const values = [...changesOf(before.changes.ascend().value)].map(({ after }) => after?.cell(1));
  expect(values).toEqual([-1, ...range(10)]);
  expect(stateHash(restored(before))).toBe(stateHash(before));
  kernel.run(update(10));
  expect(buffersOf([before, kernel.state]).bytes).toBeLessThan(buffersOf(before).bytes + 600_000);
});

test('a key read of a captured state does not copy the writes since', () => {
  const kernel = withRow(0);
  const captured = Object.assign(new Kernel(), { state: kernel.state });
  kernel.run(
    update(1),
    ...range(500).map((i): CommandInput => ({ type: 'Insert', ...at, row: { id: i + 1, n: 0, text: '' } })),
  );
  const put = vi.spyOn(PageTree.prototype, 'put');
  expect(captured.rows({ ...at, where: { id: 0 } })).toEqual([{ id: 0, n: -1, text: '' }]);
  expect(captured.rows({ ...at, where: { id: 7 } })).toEqual([]);
  expect(put.mock.calls.length).toBeLessThan(5);
  put.mockRestore();
});

test('a shorter retention frees history at once', () => {
  const kernel = withRow(100_000);
  kernel.run(...range(20).map((n) => update(n)), { type: 'SetRetention', tenantId: 1, retainBytes: 0 });
  expect(kernel.state.changeBytes).toBeLessThan(250_000);
});
