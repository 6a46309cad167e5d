import { concatBytes } from '@kimberlite/base';
import { expect, test, vi } from 'vitest';
import { changesOf } from '../src/history/change-log.ts';
import {
  applyBatch,
  changeBytesPerTenantDefault,
  changeChunkBytes,
  type CommandInput,
  decode,
  encode,
  initialState,
  type KernelState,
  recomputeStateHash,
  stateHash,
} from '../src/index.ts';
import { tenantKey } from '../../language/src/packed/key.ts';
import { accept, committed } from './arbitrary.ts';

const after = (state: KernelState, ...inputs: readonly CommandInput[]): KernelState =>
  applyBatch(state, committed(state, inputs.map(accept))).state;

const table = { tenantId: 1, table: 'notes' } as const;
const start = after(
  initialState(),
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
);
const text = 'x'.repeat(changeChunkBytes / 4);
const put = (id: number): CommandInput => ({ type: 'Upsert', ...table, row: { id: id % 3, text: `${id}${text}` } });
const logOf = (state: KernelState, tenantId = 1) => {
  const log = state.changes.get(tenantKey(tenantId));
  if (log === undefined) throw new Error(`tenant ${tenantId} has no change log`);
  return log;
};
const positions = (state: KernelState): number[] => [...changesOf(logOf(state))].map(({ position }) => position);
const bytes = (state: KernelState): Uint8Array => concatBytes(encode(state));

test('records every change in order, with its session and the row before and after', () => {
  const state = after(
    start,
    { type: 'Insert', ...table, row: { id: 1, text: 'a' } },
    { type: 'Insert', ...table, row: { id: 1, text: 'again' } },
    { type: 'Update', ...table, key: { id: 1 }, set: { text: 'b' } },
    { type: 'Delete', ...table, key: { id: 1 } },
    { type: 'DropTable', ...table },
  );
  const recorded = [...changesOf(logOf(state))].map(({ position, change, session, before, after: now }) => ({
    position,
    change,
    session,
    before: before?.cells[1] ?? null,
    after: now?.cells[1] ?? null,
  }));
  expect(recorded).toEqual([
    { position: 3, change: 'insert', session: 7, before: null, after: 'a' },
    { position: 5, change: 'update', session: 7, before: 'a', after: 'b' },
    { position: 6, change: 'delete', session: 7, before: 'b', after: null },
    { position: 7, change: 'drop', session: 7, before: null, after: null },
  ]);
});

test('trims the oldest whole chunks beyond the retention, and updates the hash and byte count', () => {
  let state = after(start, { type: 'SetRetention', tenantId: 1, retainBytes: 4 * changeChunkBytes });
  for (let i = 0; i < 60; i++) {
    state = after(state, put(i));
    expect(stateHash(state)).toBe(recomputeStateHash(state));
  }
  const log = logOf(state);
  expect(log.version1Bytes).toBeGreaterThan(2 * changeChunkBytes);
  expect(log.version1Bytes).toBeLessThan(6 * changeChunkBytes);
  expect(state.changeBytes).toBe(log.version1Bytes);
  const here = positions(state);
  expect(here[0]).toBe(log.floor + 1);
  expect(here.at(-1)).toBe(state.position);
});

test('a state restored from a checkpoint trims the same changes as the original', () => {
  let state = after(start, { type: 'SetRetention', tenantId: 1, retainBytes: 3 * changeChunkBytes });
  let restored = state;
  for (let i = 0; i < 40; i++) {
    const read = decode(encode(restored));
    if (!read.ok) throw new Error(read.error);
    restored = after(read.value, put(i));
    state = after(state, put(i));
    expect(logOf(restored).floor).toBe(logOf(state).floor);
  }
  expect(bytes(restored)).toEqual(bytes(state));
});

test('a new change trims those older than the retention', () => {
  let state = after(start, { type: 'SetRetention', tenantId: 1, retainSeconds: 3_600 });
  for (let i = 0; i < 12; i++) state = after(state, put(i));
  const { position } = state;
  state = { ...state, timestamp: state.timestamp + 3_601_000_000 };
  for (let i = 0; i < 12; i++) state = after(state, put(i));
  expect(positions(state)[0]).toBeGreaterThan(position - 8);
  expect(positions(state)).toContain(position + 1);
});

test('two successors of one state have independent logs', () => {
  const base = after(start, put(1));
  const one = after(base, put(2));
  const other = after(base, { type: 'Delete', ...table, key: { id: 1 } });
  expect([...changesOf(logOf(one))].map(({ change }) => change)).toEqual(['insert', 'insert']);
  expect([...changesOf(logOf(other))].map(({ change }) => change)).toEqual(['insert', 'delete']);
  expect([...changesOf(logOf(base))].map(({ change }) => change)).toEqual(['insert']);
});

test('deleting a tenant deletes its history', () => {
  const state = after(start, put(1), { type: 'DeleteTenant', tenantId: 1 });
  expect(state.changes.size).toBe(0);
  expect(state.changeBytes).toBe(0);
  const again = after(state, { type: 'CreateTenant', tenantId: 1, name: 'one' }, { type: 'SetRetention', tenantId: 1 });
  expect(logOf(again).floor).toBe(state.position + 1);
  expect(stateHash(again)).toBe(recomputeStateHash(again));
});

test('a checkpoint does not convert the column defaults of its changes to strings', () => {
  const large = { type: 'json', default: new Array<number>(10_000).fill(1) } as const;
  const columns = { id: 'int', large } as const;
  const create: CommandInput = { type: 'CreateTable', tenantId: 1, table: 'wide', columns, primaryKey: ['id'] };
  const state = after(start, create, { type: 'Insert', tenantId: 1, table: 'wide', row: { id: 1 } });
  const made = vi.spyOn(String, 'fromCharCode');
  const chunks = encode(state);
  const read = decode(chunks);
  const pieces = made.mock.calls.length;
  made.mockRestore();
  expect(read.ok).toBe(true);
  expect(pieces).toBeLessThan(10_000);
});

test('a tenant without a retention setting uses the default', () => {
  let state = start;
  const many = Array.from({ length: 1_500 }, (_, i) => put(i));
  state = after(state, ...many);
  expect(logOf(state).version1Bytes).toBeGreaterThan(changeBytesPerTenantDefault - 2 * changeChunkBytes);
  expect(logOf(state).version1Bytes).toBeLessThan(changeBytesPerTenantDefault + 3 * changeChunkBytes);
});
