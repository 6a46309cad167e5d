import { createKernelStateMachine } from '@kimberlite/adapter';
import type { Checksum, ClientId, Op, SessionNumber, Timestamp } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { createCodec, decodeChanges, encodeChangeFilter, encodeCommands } from '../src/index.ts';

const machine = createKernelStateMachine();

function after(...commands: Parameters<typeof encodeCommands>[0]) {
  const when = { op: 1 as Op, timestamp: 5 as Timestamp, client: '' as ClientId, session: 3 as SessionNumber };
  return machine.apply(machine.initial(), { ...when, checksum: '' as Checksum, body: encodeCommands(commands) });
}

const at = { tenantId: 1, table: 't' } as const;
const { state, effects } = after(
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  { type: 'CreateTable', ...at, columns: { id: 'int', born: 'timestamp?' }, primaryKey: ['id'] },
  { type: 'Insert', ...at, row: { id: 2n ** 60n, born: 7 } },
  { type: 'AlterTable', ...at, add: { note: { type: 'text', default: 'none' } }, drop: ['born'] },
  { type: 'Update', ...at, key: { id: 2n ** 60n }, set: { note: 'x' } },
  { type: 'DropTable', ...at },
);

function read(body: Uint8Array) {
  const reader = machine.watch(body);
  if (!reader.ok) throw new Error(reader.error.message);
  return reader.value.next(state, { through: 0, taken: 0 });
}

test('changes round trip, each with the columns that its table had', () => {
  const found = read(encodeChangeFilter({ tenantId: 1, table: null }));
  if (found.type !== 'changes' || found.body === null) throw new Error('there are changes');
  expect(found).toMatchObject({ next: { through: 6, taken: 0 }, more: false });
  const decoded = decodeChanges(found.body);
  const made = { session: 3, timestamp: 5, table: 't' };
  const id = 2n ** 60n;
  expect(decoded.ok && decoded.value).toEqual([
    {
      ...made,
      position: 3,
      change: 'insert',
      before: null,
      after: { id, born: 7 },
      types: { id: 'int', born: 'timestamp' },
    },
    {
      ...made,
      position: 5,
      change: 'update',
      before: { id, note: 'none' },
      after: { id, note: 'x' },
      types: { id: 'int', note: 'text' },
    },
    { ...made, position: 6, change: 'drop', before: null, after: null, types: { id: 'int', note: 'text' } },
  ]);
  expect(machine.messages(effects)).toEqual({ topics: new Set(['changes/1']), notices: [] });
});

test('a batch without matching changes has no body', () => {
  const found = read(encodeChangeFilter({ tenantId: 1, table: 'other' }));
  expect(found).toEqual({ type: 'changes', body: null, next: { through: 6, taken: 0 }, more: false });
  expect(decodeChanges(new Uint8Array(0))).toEqual({ ok: true, value: [] });
});

test('damaged changes and filters never throw', () => {
  const found = read(encodeChangeFilter({ tenantId: 1, table: null }));
  const whole = found.type === 'changes' && found.body !== null ? found.body : new Uint8Array(0);
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), fc.nat(), fc.integer({ min: 1, max: 255 }), (bytes, place, flip) => {
      const damaged = whole.slice();
      damaged[place % damaged.length] = (damaged[place % damaged.length] ?? 0) ^ flip;
      for (const body of [bytes, damaged]) {
        decodeChanges(body);
        machine.watch(body);
      }
    }),
    { numRuns: 500 },
  );
});

test('changes of rows that predate a long default are sent in messages that fit a frame', () => {
  const rows = Array.from({ length: 240 }, (_, id) => ({ id }));
  const old = after(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int' }, primaryKey: ['id'] },
    ...rows.map((row) => ({ type: 'Insert', ...at, row }) as const),
    { type: 'AlterTable', ...at, add: { note: { type: 'text', default: 'x'.repeat(20_000) } } },
    ...rows.map((key) => ({ type: 'Delete', ...at, key }) as const),
  ).state;
  const reader = machine.watch(encodeChangeFilter({ tenantId: 1, table: 't' }));
  if (!reader.ok) throw new Error(reader.error.message);
  let seen = 0;
  for (let place = { through: 0, taken: 0 }; place.through < old.position;) {
    const found = reader.value.next(old, place);
    if (found.type !== 'changes') throw new Error(found.type);
    const body = found.body ?? new Uint8Array(0);
    createCodec().encodeServerFrames([{ type: 'changes', watch: 1, through: null, body }]);
    const decoded = decodeChanges(body);
    seen += decoded.ok ? decoded.value.length : 0;
    place = found.next;
  }
  expect(seen).toBe(2 * rows.length);
});
