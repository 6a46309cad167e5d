import { bytesEqual, concatBytes, unreachable } from '@kimberlite/base';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { chunksOf } from '../src/history/change-log.ts';
import {
  applyBatch,
  type CommandInput,
  chunkBytes,
  decode,
  decoder,
  encode,
  encodeChunks,
  initialState,
  type KernelState,
  type LoggedCommand,
  recomputeStateHash,
  recordBytesMax,
  rowBytesMax,
  stateHash,
  changesOf,
  outcomesOf,
  type RowView,
} from '../src/index.ts';
import type { SortedMap } from '../src/storage/collections/sorted-map.ts';
import { accept, commands, committed } from './arbitrary.ts';
import { goldenCommands, goldenHash, goldenState } from './golden-state.ts';
import { namedKey } from '../../language/src/packed/key.ts';
import { plainEffect, plainRow } from './plain-effects.ts';

const whole = (state: KernelState): Uint8Array => concatBytes(encode(state));
const after = (list: readonly LoggedCommand[], from = initialState()): KernelState =>
  applyBatch(from, committed(from, list)).state;
const made = (...inputs: readonly CommandInput[]): KernelState => after(inputs.map(accept));

/** Cuts bytes at the given offsets, which may repeat. */
function cut(bytes: Uint8Array, places: readonly number[]): Uint8Array[] {
  const sorted = places.map((place) => place % (bytes.length + 1)).sort((a, b) => a - b);
  const ends = [...sorted, bytes.length];
  return ends.map((end, i) => bytes.subarray(i === 0 ? 0 : (ends[i - 1] as number), end));
}

/** Decodes the pieces from one buffer that is reused for each. */
function decodeAll(pieces: readonly Uint8Array[]): ReturnType<typeof decode> {
  const { push, finish } = decoder();
  for (const piece of pieces) {
    const lent = new Uint8Array(piece);
    const pushed = push(lent);
    lent.fill(0xa5);
    if (!pushed.ok) return pushed;
  }
  return finish();
}

function entriesOf<V>(map: SortedMap<V>, show: (value: V) => unknown = (value) => value): unknown[] {
  const entries: unknown[] = [];
  for (const at = map.ascend(); at.key !== undefined; at.next()) entries.push([at.key, show(at.value)]);
  return entries;
}

/** A row with its stored hash. */
const shownRow = (row: RowView): unknown => [plainRow(row), row.memory.bytes.slice(row.to, row.to + 16)];

/** All of a state's content, including what is derived. */
const contents = (state: KernelState): unknown => ({
  ...state,
  metrics: null,
  spent: null,
  tenants: entriesOf(state.tenants, (tenant) => ({ ...tenant, edit: null })),
  tables: entriesOf(state.tables, (table) => ({
    ...table,
    edit: null,
    rows: entriesOf(table.rows, shownRow),
    expiries: entriesOf(table.expiries),
  })),
  timers: entriesOf(state.timers),
  turns: entriesOf(state.turns),
  indexes: entriesOf(state.indexes, (index) => ({ ...index, edit: null, entries: entriesOf(index.entries) })),
  projections: entriesOf(state.projections, ({ view, ...projection }) => ({
    ...projection,
    edit: null,
    groups: entriesOf(view.rows.groups),
    frequencies: entriesOf(view.rows.frequencies),
  })),
  work: entriesOf(state.work),
  revocations: {
    ...state.revocations,
    signOuts: null,
    entries: entriesOf(state.revocations.entries),
    expiring: entriesOf(state.revocations.expiring),
  },
  idempotency: entriesOf(state.idempotency, (window) => ({
    ...window,
    edit: null,
    oldestUs: null,
    markKey: null,
    outcomesBeforeMark: null,
    ids: entriesOf(window.ids),
    outcomes: [...outcomesOf(window)].map(({ memory, at, to }) => memory.bytes.slice(at, to + 16)),
  })),
  changes: entriesOf(state.changes, (log) => ({
    ...log,
    edit: null,
    full: [...chunksOf(log)].map(({ link }) => link),
    open: [...changesOf(log)].map(plainEffect),
  })),
});

/** The initial state under either protocol version. */
const starts = fc.constantFrom(1, 2).map((accounting) => ({ ...initialState(), accounting }) as KernelState);

const places = fc.array(fc.nat(), { maxLength: 40, size: 'max' });

describe('the encoded state', () => {
  test('matches the golden bytes, which still decode', () => {
    const bytes = Buffer.from(goldenState, 'base64');
    const state = after(goldenCommands.map(accept));
    expect(Buffer.from(whole(state)).toString('base64')).toBe(goldenState);
    const read = decode([bytes]);
    expect(read.ok && stateHash(read.value)).toBe(goldenHash);
    expect(read.ok && contents(read.value)).toEqual(contents(state));
  });

  test('decodes to an equal state, however it is split', () => {
    fc.assert(
      fc.property(commands(40), places, starts, (list, at, start) => {
        const state = after(list, start);
        const bytes = whole(state);
        const read = decodeAll(cut(bytes, at));
        expect(read.ok ? '' : read.error).toBe('');
        if (!read.ok) return;
        expect(stateHash(read.value)).toBe(stateHash(state));
        expect(recomputeStateHash(read.value)).toBe(stateHash(state));
        expect(whole(read.value)).toEqual(bytes);
        expect(contents(read.value)).toEqual(contents(state));
      }),
      { numRuns: 80 },
    );
  });

  test('restores indexes in order, for any number and order of rows', () => {
    const rows = 5_000;
    const table = { tenantId: 1, table: 't' };
    const columns = { id: 'int', n: 'int', text: 'text' } as const;
    const inserts = Array.from({ length: rows }, (_, id): CommandInput => {
      return { type: 'Insert', ...table, row: { id, n: (id * 7_919) % 1_009, text: `same beginning ${id % 97}` } };
    });
    const state = made(
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      { type: 'CreateTable', ...table, columns, primaryKey: ['id'] },
      { type: 'CreateIndex', ...table, index: 'by_n', columns: ['n'] },
      { type: 'CreateIndex', ...table, index: 'by_text', columns: ['text', 'n'] },
      ...inserts,
    );
    const read = decodeAll(cut(whole(state), [70_000]));
    const expected = entriesOf(state.indexes, (index) => entriesOf(index.entries));
    expect(read.ok && entriesOf(read.value.indexes, (index) => entriesOf(index.entries))).toEqual(expected);
    const found = read.ok ? read.value.indexes.get(namedKey(1, 'by_n')) : undefined;
    expect(found?.entries.size).toBe(rows);
    expect(found?.entries.get(found.entries.descend().key ?? '')).toBeDefined();
  });

  test('decodes large records that arrive one byte at a time', () => {
    const columns = { id: 'int', text: 'text', data: 'bytes' } as const;
    const state = made(
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      { type: 'CreateTable', tenantId: 1, table: 't', columns, primaryKey: ['id'] },
      { type: 'Insert', tenantId: 1, table: 't', row: { id: 1, text: 'é\u{1f600}'.repeat(1_500), data: '' } },
      { type: 'Insert', tenantId: 1, table: 't', row: { id: 2, text: '', data: new Uint8Array(5_000).fill(7) } },
    );
    const bytes = whole(state);
    const read = decodeAll(Array.from(bytes, (byte) => Uint8Array.of(byte)));
    expect(read.ok && contents(read.value)).toEqual(contents(state));
  });

  test('is a snapshot, unaffected by commands applied during encoding', () => {
    fc.assert(
      fc.property(commands(40), commands(40), fc.integer({ min: 1, max: 7 }), (list, later, size) => {
        const state = after([...wide, ...list]);
        const [bytes, was] = [whole(state), contents(state)];
        const drawn: Uint8Array[] = [];
        let now = state;
        let next = 0;
        for (const chunk of encodeChunks(state)) {
          drawn.push(chunk);
          now = after([...later.slice(next, next + size), ...wideChanged], now);
          next += size;
        }
        expect(drawn.length).toBeGreaterThan(2);
        expect(bytesEqual(concatBytes(drawn), bytes)).toBe(true);
        expect(contents(state)).toEqual(was);
        expect(bytesEqual(whole(now), bytes)).toBe(false);
      }),
      { numRuns: 20 },
    );
  });
});

const wideTable = { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] } as const;
const wideText = (i: number): string => String.fromCharCode(97 + (i % 26)).repeat(rowBytesMax / 4);
/** A table of a few chunks, and a change in it. */
const wide = [
  { type: 'CreateTenant', tenantId: 7, name: 'seven' },
  { type: 'CreateTable', tenantId: 7, table: 'wide', ...wideTable },
  ...Array.from({ length: 4 }, (_, id) => ({
    type: 'Insert',
    tenantId: 7,
    table: 'wide',
    row: { id, text: wideText(id) },
  })),
].map(accept);
const wideChanged = [
  { type: 'Update', tenantId: 7, table: 'wide', key: { id: 3 }, set: { text: 'changed' } },
  { type: 'Delete', tenantId: 7, table: 'wide', key: { id: 2 } },
].map(accept);

describe('chunks', () => {
  test('are bounded in size and produced one at a time', () => {
    const state = after(wide);
    for (const chunk of encode(state)) expect(chunk.length).toBeLessThan(chunkBytes + rowBytesMax + 100);
    const chunks = encodeChunks(state);
    const first = chunks.next();
    expect(first.done === true ? 0 : first.value.length).toBeLessThan(whole(state).length / 2);
  });

  test('share their memory only if the reader borrows them', () => {
    const state = after(wideChanged, after(wide));
    const chunks = encodeChunks(state);
    const copies: Uint8Array[] = [];
    const buffers = new Set<ArrayBufferLike>();
    for (let next = chunks.next(true); next.done !== true; next = chunks.next(true)) {
      copies.push(next.value.slice());
      buffers.add(next.value.buffer);
    }
    expect(bytesEqual(concatBytes(copies), whole(state))).toBe(true);
    expect(buffers.size).toBeLessThan(copies.length);
    expect(new Set(encode(state).map(({ buffer }) => buffer)).size).toBe(copies.length);
  });

  test('are produced in slices even if the tables are empty', () => {
    const tables = 5_000;
    const state = made(
      ...Array.from({ length: 5 }, (_, i): CommandInput => ({ type: 'CreateTenant', tenantId: i + 1, name: 't' })),
      ...Array.from({ length: tables }, (_, i): CommandInput => {
        const table = `t${i}`;
        return { type: 'CreateTable', tenantId: 1 + (i % 5), table, columns: { id: 'int' }, primaryKey: ['id'] };
      }),
      // The last of all tables.
      { type: 'Insert', tenantId: 5, table: 't999', row: { id: 1 } },
    );
    const chunks = encode(state);
    // All chunks are full except two: one that ends after many empty tables, and the last.
    const full = chunks.filter((chunk) => chunk.length >= chunkBytes).length;
    expect(chunks.length).toBe(full + 2);
    const read = decode(chunks);
    expect(read.ok && read.value.tables.size).toBe(tables);
  });
});

describe('damaged bytes', () => {
  interface Damage {
    readonly kind: 'flip' | 'cut' | 'drop' | 'twice' | 'zero' | 'ones';
    readonly at: number;
    readonly length: number;
    readonly mask: number;
  }
  const damage: fc.Arbitrary<Damage> = fc.record({
    kind: fc.constantFrom<Damage['kind']>('flip', 'cut', 'drop', 'twice', 'zero', 'ones'),
    at: fc.nat(),
    length: fc.integer({ min: 1, max: 300 }),
    mask: fc.integer({ min: 1, max: 255 }),
  });

  function damaged(bytes: Uint8Array, { kind, at, length, mask }: Damage): Uint8Array {
    const start = at % bytes.length;
    const end = Math.min(start + length, bytes.length);
    const copy = bytes.slice();
    switch (kind) {
      case 'flip':
        copy[start] = (copy[start] as number) ^ mask;
        return copy;
      case 'cut':
        return copy.subarray(0, start);
      case 'drop':
        return concatBytes([bytes.subarray(0, start), bytes.subarray(end)]);
      case 'twice':
        return concatBytes([bytes.subarray(0, end), bytes.subarray(start)]);
      case 'zero':
        return copy.fill(0, start, end);
      case 'ones':
        return copy.fill(0xff, start, end);
      default:
        return unreachable(kind);
    }
  }

  test('give an error or a well-formed state, however they are split, and never throw', () => {
    let refused = 0;
    fc.assert(
      fc.property(
        commands(25),
        fc.array(damage, { minLength: 1, maxLength: 3 }),
        places,
        starts,
        (list, hurts, at, start) => {
          const bytes = hurts.reduce(
            (each, hurt) => (each.length === 0 ? each : damaged(each, hurt)),
            whole(after(list, start)),
          );
          const read = decodeAll(cut(bytes, at));
          const once = decode([bytes]);
          expect(read.ok).toBe(once.ok);
          if (!read.ok || !once.ok) {
            refused += 1;
            expect(read.ok ? '' : read.error).toBe(once.ok ? '' : once.error);
            return;
          }
          expect(whole(read.value)).toEqual(bytes);
          expect(stateHash(read.value)).toBe(recomputeStateHash(read.value));
          expect(contents(read.value)).toEqual(contents(once.value));
        },
      ),
      { numRuns: 300 },
    );
    expect(refused).toBeGreaterThan(150);
  });

  /** Splits encoded bytes into records. */
  function recordsOf(bytes: Uint8Array): Uint8Array[] {
    const data = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const records: Uint8Array[] = [];
    for (let at = 0; at < bytes.length;) {
      const valueAt = at + 9 + data.getUint32(at + 1);
      const end = valueAt + data.getUint32(valueAt - 4);
      records.push(bytes.subarray(at, end));
      at = end;
    }
    return records;
  }

  test('with reordered, repeated or orphaned records are refused', () => {
    const more = [1, 2].map((no) => ({ type: 'Insert', tenantId: 2, table: 'samples', row: { lot: 'x', no } }));
    const records = recordsOf(whole(after([...goldenCommands, ...more].map(accept))));
    expect(records.length).toBeGreaterThan(12);
    for (let i = 0; i < records.length; i++) {
      const [front, here, behind] = [records.slice(0, i), records.slice(i, i + 1), records.slice(i + 1)];
      expect(decode([...front, ...here, ...here, ...behind]).ok).toBe(false);
      const [next, ...rest] = behind;
      if (next !== undefined) expect(decode([...front, next, ...here, ...rest]).ok).toBe(false);
    }
    const without = (part: number): boolean => decode(records.filter((record) => record[0] !== part)).ok;
    expect([0, 1, 2, 3, 4, 5].map(without)).toEqual([false, false, false, true, true, true]);
  });

  test('that are arbitrary never throw', () => {
    const part = fc.integer({ min: 0, max: 6 }).map((byte) => Uint8Array.of(byte));
    const small = fc.integer({ min: 0, max: 20 }).map((length) => Uint8Array.of(0, 0, 0, length));
    const any = fc.uint8Array({ maxLength: 30 });
    fc.assert(
      fc.property(fc.array(fc.oneof(part, small, any), { maxLength: 30 }), (pieces) => {
        expect(decodeAll(pieces).ok).toBe(false);
      }),
      { numRuns: 2_000 },
    );
  });

  test('that declare an oversized record are refused before it is buffered', () => {
    const { push, finish } = decoder();
    expect(push(whole(initialState())).ok).toBe(true);
    const tenant = Uint8Array.of(1, 0, 0, 0, 1, 65, 0xff, 0xff, 0xff, 0xff);
    expect(push(tenant.subarray(0, 9)).ok).toBe(true);
    const refused = { ok: false, error: expect.stringMatching(/exceeds the limit of \d+ bytes/) };
    expect(push(tenant.subarray(9))).toEqual(refused);
    expect(push(new Uint8Array(0))).toEqual(refused);
    expect(finish()).toEqual(refused);
    expect(recordBytesMax).toBeGreaterThan(rowBytesMax * 2);
  });

  test('with a row that violates a unique index are refused', () => {
    const state = made(
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', v: 'int' }, primaryKey: ['id'] },
      { type: 'CreateIndex', tenantId: 1, table: 't', index: 'by_v', columns: ['v'] },
      { type: 'Insert', tenantId: 1, table: 't', row: { id: 1, v: 5 } },
      { type: 'Insert', tenantId: 1, table: 't', row: { id: 2, v: 5 } },
    );
    const bytes = Buffer.from(whole(state));
    bytes[bytes.indexOf('unique') + 'unique'.length] = 2;
    const read = decode([bytes]);
    expect(read).toEqual({ ok: false, error: expect.stringMatching(/conflicts with index "by_v"/) });
  });
});

test('a decoder returns its state once, and accepts no input afterwards', () => {
  const { push, finish } = decoder();
  const [header] = encode(initialState());
  expect(header === undefined ? '' : push(header)).toEqual({ ok: true, value: undefined });
  const state = finish();
  expect(state.ok && contents(state.value)).toEqual(contents(initialState()));
  expect(push(new Uint8Array(1)).ok).toBe(false);
  expect(finish().ok).toBe(false);
  expect(decoder().finish()).toEqual({ ok: false, error: 'the encoded state is empty' });
});
