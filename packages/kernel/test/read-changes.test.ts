import fc from 'fast-check';
import { expect, test } from 'vitest';
import { appendChange, changesOf, emptyChangeLog } from '../src/history/change-log.ts';
import {
  applyBatch,
  type Change,
  type ChangeFilter,
  type ChangePlace,
  ChangeReading,
  changeChunkBytes,
  changesExaminedMax,
  type CommandInput,
  initialState,
  type KernelState,
  refounded,
  validateChangeFilter,
} from '../src/index.ts';
import { tenantKey } from '../../language/src/packed/key.ts';
import { accept, commands, committed } from './arbitrary.ts';

const after = (state: KernelState, ...inputs: readonly CommandInput[]): KernelState =>
  applyBatch(state, committed(state, inputs.map(accept))).state;

const at = { tenantId: 1, table: 'notes' } as const;
const start = after(
  initialState(),
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  { type: 'CreateTable', ...at, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
);
const put = (id: number, text: string): CommandInput => ({ type: 'Upsert', ...at, row: { id, text } });
const beginning: ChangePlace = { through: 0, taken: 0 };

/** Reads until the reader has caught up. */
function readAll(state: KernelState, filter: ChangeFilter, from = beginning): { changes: Change[]; reads: number } {
  const reading = new ChangeReading(filter);
  const changes: Change[] = [];
  let place = from;
  for (let reads = 1; ; reads++) {
    const read = reading.next(state, place);
    if (read.type !== 'changes') throw new Error(read.type);
    changes.push(...read.changes);
    if (read.next.through === state.position) return { changes, reads };
    expect(read.next).not.toEqual(place);
    place = read.next;
  }
}

test('a reader sees every change of its tenant once and in order, under any commands', () => {
  fc.assert(
    fc.property(commands(50), fc.integer({ min: 1, max: 9 }), (list, step) => {
      let state = initialState();
      const expected: string[] = [];
      const seen: string[] = [];
      const reading = new ChangeReading({ tenantId: 1, table: null });
      let place = beginning;
      for (const [i, entry] of committed(state, list).entries()) {
        const applied = applyBatch(state, [entry]);
        state = applied.state;
        for (const effect of applied.effects[0] ?? []) {
          if (effect.type === 'WriteToLog' && effect.tenantId === 1)
            expected.push(`${effect.position} ${effect.change}`);
        }
        if (i % step !== 0) continue;
        const read = reading.next(state, place);
        // Deleting a tenant deletes its history.
        fc.pre(read.type === 'changes');
        if (read.type !== 'changes') return;
        seen.push(...read.changes.map(({ position, change }) => `${position} ${change}`));
        expect(read.next).toEqual({ through: state.position, taken: 0 });
        place = read.next;
        expect(seen).toEqual(expected);
      }
    }),
    { numRuns: 60 },
  );
});

test('changes show the rows as they were, and where tests both the old and the new row', () => {
  const state = after(start, put(1, 'a'), put(1, 'b'), put(2, 'c'), { type: 'Delete', ...at, key: { id: 1 } });
  const { changes } = readAll(state, { ...at, where: { text: 'b' } });
  expect(changes.map(({ change, before, after: now }) => [change, before?.['text'], now?.['text']])).toEqual([
    ['update', 'a', 'b'],
    ['delete', 'b', undefined],
  ]);
  expect(readAll(state, { tenantId: 1, table: 'others' }).changes).toEqual([]);
});

test('a long backlog is read in bounded slices', () => {
  const many = Array.from({ length: changesExaminedMax * 2 + 10 }, (_, id) => put(id, 'x'));
  const state = after(start, ...many);
  const { changes, reads } = readAll(state, at);
  expect(reads).toBe(3);
  expect(changes.map(({ position }) => position)).toEqual(many.map((_, i) => start.position + 1 + i));
});

test('a position with more changes than one slice is resumed in the middle', () => {
  const state = after(start, ...Array.from({ length: 3_000 }, (_, id) => put(id, 'x')));
  const log = state.changes.get(tenantKey(1));
  if (log === undefined) throw new Error('no log');
  // Put all changes at the last position, as a transaction would.
  const joined = emptyChangeLog(1, log.floor, null);
  for (const { op, timestamp, session, table, columns, key, before, after } of changesOf(log)) {
    const change = { key, before, after, beforeHash: log.link, afterHash: log.link };
    appendChange(joined, { position: state.position, op, timestamp, session }, table, columns, change);
  }
  const crowded = { ...state, changes: state.changes.set(tenantKey(1), joined) };
  const reading = new ChangeReading(at);
  const first = reading.next(crowded, { through: start.position, taken: 0 });
  expect(first.type === 'changes' && first.next).toEqual({ through: state.position - 1, taken: changesExaminedMax });
  expect(readAll(crowded, at, { through: start.position, taken: 0 }).changes).toHaveLength(3_000);
});

test('reading from a trimmed position fails with the oldest available one', () => {
  let state = after(start, { type: 'SetRetention', tenantId: 1, retainBytes: 0 });
  for (let id = 0; id < 6; id++) state = after(state, put(id, 'x'.repeat(changeChunkBytes)));
  const { floor } = state.changes.get(tenantKey(1)) ?? { floor: 0 };
  const reading = new ChangeReading(at);
  expect(reading.next(state, beginning)).toEqual({ type: 'gone', oldest: floor });
  expect(reading.next(state, { through: floor - 1, taken: 0 })).toEqual({ type: 'gone', oldest: floor });
  expect(readAll(state, at, { through: floor, taken: 0 }).changes.length).toBeGreaterThan(0);
  const deleted = after(state, { type: 'DeleteTenant', tenantId: 1 });
  expect(reading.next(deleted, { through: floor, taken: 0 })).toEqual({ type: 'gone', oldest: null });
  // A new tenant with the same id is a different tenant: a reader of the first has missed its last changes.
  const again = after(deleted, { type: 'CreateTenant', tenantId: 1, name: 'new' });
  expect(reading.next(again, { through: floor, taken: 0 })).toEqual({ type: 'gone', oldest: again.position });
  expect(reading.next(again, beginning).type).toBe('changes');
});

test('a watch whose where no longer fits the table ends after its remaining changes', () => {
  const written = after(start, put(1, 'a'));
  const beside = after(written, { type: 'AlterTable', ...at, add: { more: 'int?' } });
  const renamed = after(beside, { type: 'AlterTable', ...at, rename: { text: 'body' } });
  const dropped = after(beside, { type: 'AlterTable', ...at, drop: ['text'] });
  const reading = new ChangeReading({ ...at, where: { text: 'a' } });
  for (const state of [renamed, dropped]) {
    const end = { through: state.position, taken: 0 };
    expect(reading.next(state, beginning)).toMatchObject({ changes: [{ change: 'insert' }], next: end });
    const ended = {
      type: 'unfit',
      message: expect.stringContaining('unknown column "text" for table "notes"; available columns: id, '),
    };
    expect(reading.next(state, end)).toEqual(ended);
    expect(reading.next(state, { through: written.position, taken: 0 })).toEqual(ended);
    // A lagging replica still has the old schema.
    const next = { through: state.position + 1, taken: 0 };
    expect(reading.next(state, next)).toEqual({ type: 'changes', changes: [], next });
  }
  const through = { through: beside.position, taken: 0 };
  expect(reading.next(beside, through)).toEqual({ type: 'changes', changes: [], next: through });
  // Without its table the watch waits, because another table may get that name.
  const gone = after(renamed, { type: 'DropTable', ...at });
  expect(reading.next(gone, { through: gone.position, taken: 0 }).type).toBe('changes');
});

test('watch filters are validated', () => {
  expect(validateChangeFilter({ tenantId: 1, table: 'a', where: { id: 1 } })).toMatchObject({ ok: true });
  expect(validateChangeFilter({ tenantId: 1 })).toEqual({ ok: true, value: { tenantId: 1, table: null } });
  for (const bad of [null, {}, { tenantId: 0 }, { tenantId: 1, table: '$tables' }, { tenantId: 1, where: {} }]) {
    expect(validateChangeFilter(bad).ok).toBe(false);
  }
});

test("after a restore, a position of the old cluster is valid only up to the backup's last change", () => {
  const backup = after(start, put(1, 'a'), put(2, 'b'), { type: 'Compact' });
  const restored = after(refounded(backup), put(3, 'c'));
  const filter = { tenantId: 1, table: null };
  const textsFrom = (through: number) =>
    readAll(restored, filter, { through, taken: 0 }).changes.map((change) => change.after?.['text']);
  const [first, second] = [start.position + 1, start.position + 2];
  expect(textsFrom(0)).toEqual(['a', 'b', 'c']);
  expect(textsFrom(first)).toEqual(['b', 'c']);
  expect(textsFrom(second)).toEqual(['c']);
  // The old cluster may have issued this position after the backup.
  const lost = new ChangeReading(filter).next(restored, { through: second + 5, taken: 0 });
  const founded = refounded(backup).position;
  expect(lost).toEqual({ type: 'gone', oldest: founded });
  expect(textsFrom(founded)).toEqual(['c']);
  expect(refounded(restored).position).toBeGreaterThan(restored.position);
});
