import { expect, test } from 'vitest';
import { recordBytes } from '../../language/src/packed/record.ts';
import type { CommandInput, KernelState } from '../src/index.ts';
import { Draw } from './histories/draw.ts';
import { Kernel } from './kernel.ts';
import { buffersOf } from './reachable.ts';

const at = { tenantId: 1, table: 'wide' } as const;
const rowCount = 400;

function filled(): Kernel {
  const kernel = new Kernel();
  kernel.version = 6;
  const rows = Array.from({ length: rowCount }, (_, id) => ({ id, note: '', text: `${id}`.padEnd(1_000, 'x') }));
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', note: 'text', text: 'text' }, primaryKey: ['id'] },
    { type: 'InsertMany', ...at, rows },
  );
  return kernel;
}

const update = (id: number, note: string) => ({ type: 'Update', ...at, key: { id }, set: { note } }) as const;
const rowsOf = (state: KernelState) => state.tables.ascend().value.rows;

/** With their keys and hashes. */
function recordsOf(state: KernelState): Buffer {
  const records: Uint8Array[] = [];
  for (const each = rowsOf(state).records().seek('', true); each.memory !== null; each.next())
    records.push(each.memory.bytes.subarray(each.at, each.at + recordBytes(each.memory.data, each.at)));
  return Buffer.concat(records);
}

test('old states and rollbacks restore wide rows exactly', () => {
  const [kernel, draw] = [filled(), new Draw(1)];
  const write = () => {
    const [id, note] = [draw.below(40), 'n'.repeat(draw.below(9))];
    if (draw.chance(0.9)) return { ...update(id, note), expiresAt: draw.chance(0.1) ? 2 ** 52 : null };
    return { type: 'Upsert', ...at, row: { id: id * 20, note, text: 'y'.repeat(draw.oneOf([1, 900, 900, 10_000])) } };
  };
  const versions: [KernelState, Buffer][] = [];
  for (let step = 0; step < 40; step++) {
    const [before, isRejected] = [recordsOf(kernel.state), draw.chance(0.3)];
    versions.push([kernel.state, before]);
    const commands = [...Array.from({ length: draw.below(40) }, write), update(isRejected ? -1 : 0, '')];
    expect(kernel.run({ type: 'Transaction', tenantId: 1, commands } as CommandInput).ok).toBe(!isRejected);
    expect(recordsOf(kernel.state).equals(before)).toBe(isRejected);
    rowsOf(draw.oneOf(versions)[0]).catchUp(draw.below(30));
    if (draw.chance(0.2)) rowsOf(kernel.state).shrinkUndoLog();
  }
  expect(versions.findIndex(([state, records]) => !recordsOf(state).equals(records))).toBe(-1);
});

test('an old state shares its wide rows with history', () => {
  const kernel = filled();
  const old = kernel.state;
  for (let id = 0; id < rowCount; id++) kernel.run(update(id, 'new'));
  expect(buffersOf([old, kernel.state]).bytes - buffersOf(kernel.state).bytes).toBeLessThan(500 * rowCount);
});

test('an old table keeps little history of other tables alive', () => {
  const kernel = filled();
  const [old, other] = [rowsOf(kernel.state), { tenantId: 1, table: 'wider' }];
  const { bytes } = buffersOf(old);
  kernel.run({ type: 'CreateTable', ...other, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  for (let id = 0; id < 100; id++)
    kernel.run(update(id, ''), { type: 'Insert', ...other, row: { id, text: 'x'.repeat(7_500) } });
  expect(buffersOf(old).bytes - bytes).toBeLessThan(100 * 1_500);
});
