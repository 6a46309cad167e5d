import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import {
  applyBatch,
  Auditor,
  auditSliceEntries,
  type CommandInput,
  initialState,
  type KernelState,
  type LoggedCommand,
  changesOf,
  type RowView,
} from '../src/index.ts';
import { newEdit } from '../src/storage/collections/ordered-map.ts';
import type { SortedMap } from '../src/storage/collections/sorted-map.ts';
import { addEntry } from '../src/storage/pages/entry-map.ts';
import { accept, commands, committed } from './arbitrary.ts';
import { reachableFrom } from './reachable.ts';

const after = (list: readonly LoggedCommand[], from = initialState()): KernelState =>
  applyBatch(from, committed(from, list)).state;

const row = (id: number): CommandInput => ({
  type: 'Insert',
  tenantId: 1,
  table: 'patients',
  row: { id, name: `patient ${id}` },
  idempotencyId: `insert ${id}`,
});
const columns = { id: 'int', name: 'text', weight: { type: 'float', default: 0.5 } } as const;
const schema: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
  { type: 'CreateTable', tenantId: 1, table: 'patients', columns, primaryKey: ['id'] },
  { type: 'CreateIndex', tenantId: 1, table: 'patients', index: 'by_name', columns: ['name'] },
];
const grown = (rows: number, from?: KernelState): KernelState =>
  after([...schema, ...Array.from({ length: rows }, (_, id) => row(id + 1))].map(accept), from);

/** Audits slices until the pass ends, and returns the result. */
function auditPass(state: KernelState): { readonly calls: number; readonly where: string | null } {
  const auditor = new Auditor();
  for (let calls = 1; calls < 10_000; calls++) {
    const step = auditor.next(state);
    if (step.type !== 'more') return { calls, where: step.type === 'damaged' ? step.where : null };
  }
  throw new Error('it never ends');
}

test('an intact state passes, also with commands between the slices', () => {
  fc.assert(
    fc.property(commands(60), (list) => {
      expect(auditPass(after(list)).where).toBe(null);
      const auditor = new Auditor();
      let state = initialState();
      for (const command of list) {
        state = after([command], state);
        expect(auditor.next(state).type).not.toBe('damaged');
      }
    }),
  );
});

test('audits the current version of a table, and never rebuilds an old one', () => {
  const at = { tenantId: 1, columns: { id: 'int' }, primaryKey: ['id'] } as const;
  const names = [...Array.from({ length: 300 }, (_, i) => `many${i}`), 'written'];
  const create = names.map((table): CommandInput => ({ type: 'CreateTable', table, ...at }));
  const expiring = (id: number): LoggedCommand =>
    accept({ type: 'Insert', tenantId: 1, table: 'written', row: { id }, ttlMs: 1_000 });
  const first = after([...[schema[0] as CommandInput, ...create].map(accept), expiring(0)]);
  const old = first.tables.descend().value;
  const looks = [vi.spyOn(old.expiries, 'records'), vi.spyOn(old.rows, 'records')];
  const auditor = new Auditor();
  let state = first;
  let step = auditor.next(first);
  for (let id = 1; step.type === 'more'; id++) {
    state = after([expiring(id)], state);
    for (const look of looks) look.mockClear();
    step = auditor.next(state);
    for (const look of looks) expect(look).not.toHaveBeenCalled();
  }
  expect(step).toEqual({ type: 'whole' });
  expect(reachableFrom(auditor).has(state)).toBe(false);
});

test('a large state takes many slices, and the audit resumes across inserts and deletes', () => {
  const rows = 3 * auditSliceEntries;
  let state = grown(rows);
  expect(auditPass(state)).toMatchObject({ where: null });
  expect(auditPass(state).calls).toBeGreaterThan(5);
  const auditor = new Auditor();
  let [rounds, calls] = [0, 0];
  for (let id = rows; rounds < 2; id--) {
    calls += 1;
    if (auditor.next(state).type === 'whole') rounds += 1;
    state = after([accept({ type: 'Delete', tenantId: 1, table: 'patients', key: { id } })], state);
  }
  expect(calls).toBeGreaterThan(10);
});

const first = <V>(map: SortedMap<V>): V => map.ascend().value;
const firstRow = (state: KernelState): RowView => first(first(state.tables).rows);

function flipByte({ bytes }: { readonly bytes: Uint8Array }, at: number, bit = 1): void {
  bytes[at] ^= bit;
}

/** A negative offset counts from the end of the outcome's hash. */
function flipOutcome(state: KernelState, offset: number): void {
  const { memory, from, to } = first(first(state.idempotency).outcomes);
  flipByte(memory, offset < 0 ? to + 16 + offset : from + offset);
}

/** Changes values in place, as memory corruption would. */
const set = (target: object, values: Readonly<Record<string, unknown>>): void => void Object.assign(target, values);

const flips: readonly { readonly what: string; readonly where: RegExp; readonly flip: (s: KernelState) => void }[] = [
  { what: 'the name of a tenant', where: /tenant/, flip: ({ tenants }) => set(first(tenants), { name: 'cliniC' }) },
  { what: 'a quota', where: /tenant/, flip: ({ tenants }) => set(first(tenants), { quotaBytes: 7 }) },
  { what: 'a count of bytes', where: /bytes in use/, flip: ({ tenants }) => set(first(tenants), { usedBytes: 7 }) },
  { what: 'the total of bytes', where: /bytes in use/, flip: (state) => set(state, { usedBytes: 7 }) },
  {
    what: 'the type of a column',
    where: /schema/,
    flip: (s) => set(first(s.tables).columns[1] as object, { type: 'bytes' }),
  },
  {
    what: 'the name of a column',
    where: /schema/,
    flip: (s) => set(first(s.tables).columns[1] as object, { name: 'namf' }),
  },
  {
    what: 'the places of columns',
    where: /schema/,
    flip: (s) => set(first(s.tables), { places: new Map([['id', 1]]) }),
  },
  { what: 'the seed of row hashes', where: /schema/, flip: (s) => set(first(s.tables).seed, { a: 1 }) },
  { what: 'the sum of a table', where: /hash of the whole/, flip: (s) => set(first(s.tables).digest, { a: 1 }) },
  { what: 'the sum of the state', where: /hash of the whole/, flip: (s) => set(s.digest, { d: 1 }) },
  { what: 'the columns of an index', where: /index definition/, flip: (s) => set(first(s.indexes), { unique: true }) },
  { what: 'a cell', where: /a row/, flip: (s) => flipByte(firstRow(s).memory, firstRow(s).locate(1) + 5) },
  { what: 'the version of a row', where: /a row/, flip: (s) => flipByte(firstRow(s).memory, firstRow(s).from + 7) },
  { what: 'the hash of a row', where: /a row/, flip: (s) => flipByte(firstRow(s).memory, firstRow(s).to) },
  { what: 'the length of a row', where: /a row/, flip: (s) => flipByte(firstRow(s).memory, firstRow(s).from - 4, 128) },
  { what: 'the length of a key', where: /cannot be read/, flip: (s) => flipByte(firstRow(s).memory, 0, 32) },
  {
    what: 'a slot',
    where: /tree position/,
    flip: (s) => flipByte(firstRow(s).memory, firstRow(s).memory.bytes.length - 16),
  },
  {
    what: 'an index entry',
    where: /index by_name/,
    flip: (s) => {
      const index = first(s.indexes);
      const at = index.entries.ascend();
      set(index, { entries: addEntry(index.entries, at.key ?? '', at.value.slice(1), newEdit()) });
    },
  },
  {
    what: 'a lost index entry',
    where: /index by_name/,
    flip: (s) =>
      set(first(s.indexes), {
        entries: first(s.indexes).entries.delete(first(s.indexes).entries.ascend().key ?? '', newEdit()),
      }),
  },
  {
    what: 'a remembered outcome',
    where: /remembered outcome/,
    flip: (s) => flipOutcome(s, -17),
  },
  {
    what: 'the hash of a remembered command',
    where: /remembered outcome/,
    flip: (s) => flipOutcome(s, 9),
  },
  // This hash is subtracted only on eviction, so the sums stay correct until then.
  {
    what: 'the hash of a remembered outcome',
    where: /remembered outcome/,
    flip: (s) => flipOutcome(s, -1),
  },
  {
    what: 'a remembered id',
    where: /remembered outcome/,
    flip: (s) => flipByte(first(s.idempotency).ids.newestTree.pages.ascend().value.block, 3),
  },
  { what: 'the sum of a window', where: /hash of the whole/, flip: (s) => set(first(s.idempotency).digest, { c: 5 }) },
  {
    what: 'the key of a change',
    where: /a change in the log/,
    flip: (s) => flipByte(first(s.changes).open.block, 40),
  },
  {
    what: 'who made a change',
    where: /a change in the log/,
    flip: (s) => flipByte(first(s.changes).open.block, 30, 4),
  },
  { what: 'the end of a change log', where: /hash of the whole/, flip: (s) => set(first(s.changes).link, { c: 5 }) },
];

test.each(flips)('corruption of $what is detected and located', ({ flip, where }) => {
  for (const accounting of [1, 2] as const) {
    const state = grown(20, { ...initialState(), accounting });
    expect(auditPass(state).where).toBe(null);
    flip(state);
    expect(auditPass(state).where).toMatch(where);
  }
});

test('detects a corrupted cell that only the change log still holds', () => {
  const state = after([accept({ type: 'Delete', tenantId: 1, table: 'patients', key: { id: 1 } })], grown(2));
  const row = [...changesOf(first(state.changes))][2]?.before as RowView;
  flipByte(row.memory, row.locate(1) + 5);
  expect(auditPass(state).where).toMatch(/a change in the log/);
});
