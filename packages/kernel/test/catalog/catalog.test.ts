import {
  type Checksum,
  decodeLinks,
  encodeLinks,
  concatBytes,
  type Segment,
  segmentBytesMax,
  SegmentUnavailable,
} from '@kimberlite/base';
import { expect, test } from 'vitest';
import { newEdit } from '../../src/storage/collections/ordered-map.ts';
import type { GroupRows } from '../../src/aggregates/group-rows.ts';
import { putCells } from '../../src/aggregates/group.ts';
import {
  Batch,
  type CommandInput,
  type KernelState,
  nextExpiry,
  parseCommand,
  readAhead,
  stateHash,
  StateStore,
} from '../../src/index.ts';
import type { ByteMap } from '../../src/storage/pages/byte-map.ts';
import { addEntry } from '../../src/storage/pages/entry-map.ts';
import { type Memory, valueAt, valueEnd } from '../../../language/src/packed/record.ts';
import type { TableState } from '../../src/state/state.ts';
import { accept, committed } from '../arbitrary.ts';
import { ConstrainedKernel } from '../constrained-kernel.ts';
import { Draw } from '../histories/draw.ts';
import { audit, drain, hasher, StoredReplica, valueOf } from './stored-replica.ts';

const at = { tenantId: 1, table: 't' } as const;

/** Has every kind of entry, if the rows are too many to alter at once. */
function sample(rows: number): ConstrainedKernel {
  const kernel = new ConstrainedKernel();
  kernel.version = 4;
  kernel.create('t', { n: 'int', text: 'text' }, { checks: { positive: { id: { gte: 0 } } } });
  kernel.do('CreateIndex', 't', { index: 'by_n', columns: ['n'] });
  kernel.do('CreateProjection', 't', { projection: 'p', groupBy: ['text'], aggregates: { most: { max: 'id' } } });
  kernel.fill('t', rows, (id) => ({ n: id, text: `secret ${id % 5}` }));
  kernel.do('Insert', 't', { row: { id: 0, n: 0, text: 'secret' }, ttlMs: 5_000, idempotencyId: 'secret' });
  kernel.run({ type: 'RevokeTokens', subject: 'ada' });
  kernel.do('AlterTable', 't', { change: { n: { type: 'float' } } });
  return kernel;
}

const tableOf = (state: KernelState): TableState => state.tables.ascend().value;
const holds = (bytes: Uint8Array | undefined, text: string): boolean => Buffer.from(bytes ?? []).includes(text);

test('opening and auditing a state read none of its data', () => {
  const { state } = sample(1_100);
  const replica = new StoredReplica(state);
  replica.restart();
  expect([stateHash(replica.state), nextExpiry(replica.state), replica.state.work.size]).toEqual([
    stateHash(state),
    5_001_000,
    1,
  ]);
  expect(audit(replica.state)).toEqual({ type: 'whole' });
  expect(replica.reads.filter((name) => holds(replica.segments.get(name), 'secret'))).toEqual([]);
  expect(replica.cache.misses).toBe(0);
});

test('a checkpoint leaves out idle tenants, and keeps nothing of a deleted one', () => {
  const kernel = sample(3);
  for (let tenantId = 2; tenantId < 400; tenantId++)
    kernel.run({ type: 'CreateTenant', tenantId, name: `idle ${tenantId}` });
  const replica = new StoredReplica(kernel.state);
  replica.checkpoint();
  kernel.run({ type: 'DeleteTenant', tenantId: 1 }, { type: 'SetQuota', tenantId: 7, quotaRows: 5 });
  replica.state = kernel.state;
  const root = replica.checkpoint();
  expect(replica.written.filter((name) => holds(replica.segments.get(name), 'idle'))).toHaveLength(1);
  expect([...replica.segments.values()].some((bytes) => holds(bytes, 'secret') || holds(bytes, 'by_n'))).toBe(false);
  expect(stateHash(valueOf(replica.open(root)))).toBe(stateHash(kernel.state));
});

test('a checkpoint frees the memory of writes that were rolled back', () => {
  const kernel = sample(3);
  const replica = new StoredReplica(kernel.state);
  replica.checkpoint();
  kernel.refuse('InsertMany', 't', { rows: [7, 8, 1].map((id) => ({ id, n: id, text: '' })) });
  replica.state = kernel.state;
  replica.cache.trim();
  expect(replica.cache.status().changedBytes).toBeGreaterThan(0);
  replica.checkpoint();
  expect(replica.cache.status().changedBytes).toBe(0);
});

test('a schema may be larger than a segment', () => {
  const kernel = new ConstrainedKernel();
  const column = { type: 'json', default: new Array(30_000).fill(0) };
  kernel.create('t', Object.fromEntries([...'abcdefghijkl'].map((name) => [name, column])));
  expect(kernel.state.usedBytes).toBeGreaterThan(segmentBytesMax);
  const replica = new StoredReplica(kernel.state);
  replica.restart();
  expect(stateHash(replica.state)).toBe(stateHash(kernel.state));
  expect(Math.max(...Array.from(replica.segments.values(), ({ length }) => length))).toBeLessThan(segmentBytesMax);
});

test('the largest outcomes are stored, evicted and read back', () => {
  const kernel = new ConstrainedKernel();
  kernel.version = 4;
  kernel.create('t', { n: 'int', list: 'json' });
  // Together they reach the limit of returned bytes, and an outcome packs each `0,` into nine bytes.
  kernel.fill('t', 2, () => ({ n: 0, list: new Array(116_500).fill(0) }));
  const replica = new StoredReplica(kernel.state);
  for (const idempotencyId of ['a', 'b', 'c']) {
    const command = { type: 'Update', ...at, set: { n: 1 }, returning: ['list'] } as const;
    const commands = [1, 2].map((id) => ({ ...command, key: { id } }));
    expect(kernel.run({ type: 'Transaction', tenantId: 1, commands, idempotencyId }).ok).toBe(true);
    replica.state = kernel.state;
    if (idempotencyId === 'a') replica.checkpoint();
    replica.cache.trim();
  }
  expect(kernel.state.idempotency.ascend().value.usedBytes).toBeGreaterThan(3 * 2 ** 21);
  replica.restart();
  expect(replica.verify().ok).toBe(true);
});

test('a checkpoint undoes later writes to the expiries in steps', () => {
  const kernel = sample(3);
  const replica = new StoredReplica(kernel.state, 1e9);
  const table = tableOf(kernel.state);
  const steps = new StateStore(replica.cache).store(kernel.state);
  // Stop in the history, which is stored after the table and before its entry.
  while (!holds((steps.next().value as Segment | null)?.bytes, 'nullable')) continue;
  const rows = Array.from({ length: 3_000 }, (_, i) => ({ id: 10 + i, n: i, text: '' }));
  kernel.do('InsertMany', 't', { rows, ttlMs: 9_000 });
  let { writes } = table.expiries.backlog;
  expect(writes).toBe(3_000);
  drain(steps, () => {
    expect(writes - table.expiries.backlog.writes).toBeLessThan(3_000);
    ({ writes } = table.expiries.backlog);
  });
});

test('a long history is adopted in steps', () => {
  const kernel = sample(3);
  kernel.create('long', { text: 'text' });
  for (let i = 0; i < 12; i++) kernel.fill('long', 100, () => ({ text: 'x'.repeat(5_000) }), 100 * i);
  const replica = new StoredReplica(kernel.state, 1e9);
  const steps = replica.write().adopt(() => kernel.state);
  steps.next();
  const { bytes } = replica.cache.changeBlocks;
  drain(steps);
  expect(bytes).toBeLessThan(replica.cache.changeBlocks.bytes / 2);
});

test('counts beyond 32 bits survive', () => {
  const { state } = sample(3);
  const bytes = 2 ** 40 - state.usedBytes;
  tableOf(state).rowBytes += bytes;
  const replica = new StoredReplica({ ...state, usedBytes: 2 ** 40 });
  replica.restart();
  expect([replica.state.usedBytes, tableOf(replica.state).rowBytes]).toEqual([2 ** 40, tableOf(state).rowBytes]);
});

const records = {
  'table t': (state: KernelState) => tableOf(state).rows.ascend().value,
  'the idempotency window': (state: KernelState) => state.idempotency.ascend().value.outcomes.ascend().value,
};

test.each(Object.entries(records))('damage to %s in memory is reported and not stored', (where, recordOf) => {
  const { state } = sample(3);
  const { memory, from, to } = recordOf(state);
  // From the length of its key to the end of its hash.
  for (let place = from - 14; place < to + 16; place++) {
    for (const bit of [1, 32, 64, 128]) {
      const replica = new StoredReplica(state);
      memory.bytes[place] ^= bit;
      const { root, damage } = replica.write();
      expect(damage, `bit ${bit} at ${place - from}`).toBe(`a record of ${where} of tenant 1`);
      expect(replica.open(root).ok).toBe(false);
      memory.bytes[place] ^= bit;
    }
  }
});

const groupsOf = (state: KernelState): GroupRows => state.projections.ascend().value.view.rows;

test.each<[string, (state: KernelState) => ByteMap<unknown>]>([
  ['table t', (state) => tableOf(state).expiries],
  ['index by_n', (state) => state.indexes.ascend().value.entries],
  ['projection p', (state) => groupsOf(state).groups],
  ['projection p', (state) => groupsOf(state).frequencies],
  ['the idempotency window', (state) => state.idempotency.ascend().value.ids],
])('a damaged derived record of %s is not stored', (where, mapOf) => {
  const { state } = sample(3);
  const cursor = mapOf(state).records().seek('', true);
  const { bytes, data } = cursor.memory as Memory;
  for (let place = cursor.at; place < valueEnd(data, cursor.at); place++) {
    for (const bit of [1, 64, 128]) {
      bytes[place] ^= bit;
      expect(new StoredReplica(state).write().damage).toBe(`a record of ${where} of tenant 1`);
      bytes[place] ^= bit;
    }
  }
});

test('a write does not give a damaged group a valid checksum', () => {
  const kernel = sample(3);
  const cursor = groupsOf(kernel.state).groups.records().seek('', true);
  const { bytes, data } = cursor.memory as Memory;
  bytes[valueAt(data, cursor.at) + 8] ^= 4;
  expect(() => kernel.do('Insert', 't', { row: { id: 9, n: 9, text: 'secret' } })).toThrow('intact in memory');
});

test.each(['groups', 'frequencies'] as const)("verification finds any wrong cell in a projection's %s", (which) => {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { by: 'int', f: 'float', d: 'decimal' });
  const sums = { a: { sum: 'id' }, b: { avg: 'f' }, c: { sum: 'd' } };
  const aggregates = { ...sums, e: { min: 'id' }, g: { max: 'id' }, h: { countDistinct: 'f' } };
  kernel.do('CreateProjection', 't', { projection: 'p', groupBy: ['by'], aggregates });
  kernel.fill('t', 8, (id) => ({ by: id >> 2, f: id / 10, d: `-0.${id}${'1'.repeat(id === 1 ? 37 : 0)}` }));
  const replica = new StoredReplica(kernel.state);
  const rows = groupsOf(kernel.state);
  const { key = '', value: cells } = rows[which].ascend();
  expect(replica.verify().ok).toBe(true);
  for (const [place, cell] of cells.entries()) {
    for (const by of cell === null ? [] : [1, -1]) {
      const wrong = cells.with(place, typeof cell === 'number' ? cell + by : `${by}`);
      rows[which] = putCells(rows[which], key, wrong, newEdit());
      expect(replica.verify().ok, `cell ${place}`).toBe(false);
    }
  }
});

test.each(Object.entries(records))('the audit finds damage to a cached page of %s', (_, recordOf) => {
  const replica = new StoredReplica(sample(600).state, 1e9);
  replica.restart();
  const { memory, to } = recordOf(replica.state);
  replica.reads = [];
  expect(audit(replica.state).type).toBe('whole');
  memory.bytes[to - 1] ^= 1;
  expect([audit(replica.state).type, replica.reads]).toEqual(['damaged', []]);
});

test('a schema that was damaged in memory does not open', () => {
  const replica = new StoredReplica(sample(3).state);
  Object.assign(replica.state.indexes.ascend().value, { unique: true });
  expect(replica.open(replica.write().root)).toMatchObject({ error: expect.stringContaining('do not add up') });
});

test('verification finds a wrong index entry, and passes on a missing segment', () => {
  const replica = new StoredReplica(sample(3).state);
  const index = replica.state.indexes.ascend().value;
  const { key = '', value } = index.entries.ascend();
  index.entries = addEntry(index.entries, key, value.slice(1), newEdit());
  replica.restart();
  expect(replica.verify()).toEqual({ ok: false, error: "table t of tenant 1 differs from the state's hash or counts" });
  replica.restart();
  replica.segments.clear();
  expect(() => replica.verify()).toThrow(SegmentUnavailable);
});

test('a catalog with changed bytes is refused or has the same hash, and never throws', () => {
  const replica = new StoredReplica(sample(1_100).state);
  const rootBytes = replica.segments.get(replica.checkpoint()) as Uint8Array;
  const { branches = [], payloadAt = 0 } = decodeLinks(rootBytes) ?? {};
  const add = (bytes: Uint8Array): Checksum => {
    replica.segments.set(hasher(bytes), bytes);
    return hasher(bytes);
  };
  const draw = new Draw(1);
  const damage = (bytes: Uint8Array): Uint8Array => {
    const place = draw.below(bytes.length);
    return draw.chance(0.1)
      ? bytes.slice(0, place)
      : bytes.map((byte, i) => (i === place ? byte ^ (1 << draw.below(8)) : byte));
  };
  let refused = 0;
  for (let i = 0; i < 600; i++) {
    const names = branches.map((name) => (draw.chance(0.5) ? add(damage(replica.read(name))) : name));
    if (draw.chance(0.1)) names.splice(draw.below(names.length), draw.below(2), draw.oneOf(branches));
    const payload = rootBytes.subarray(payloadAt);
    const links = encodeLinks({ branches: names, leaves: [] });
    const opened = replica.open(add(concatBytes([links, draw.chance(0.1) ? damage(payload) : payload])));
    if (opened.ok)
      expect([opened.value.digest, opened.value.usedBytes]).toEqual([replica.state.digest, replica.state.usedBytes]);
    else refused += 1;
  }
  expect(refused).toBeGreaterThan(300);
});

test.each<[CommandInput, boolean]>([
  [{ type: 'Delete', ...at, key: { id: 1 } }, false],
  [{ type: 'Update', ...at, key: { id: 1 }, set: { n: 2 } }, true],
  [{ type: 'Update', ...at, key: { id: 1 }, set: { n: 'two' } }, false],
  [{ type: 'Update', ...at, key: { id: 1 }, set: { n: null, unknown: 1 } }, false],
  [{ type: 'InsertMany', ...at, rows: [{ id: 9, n: 9, text: '' }] }, true],
  [{ type: 'Transaction', tenantId: 1, commands: [{ type: 'Upsert', ...at, row: { id: 1, n: 1, text: '' } }] }, true],
])('command %# announces the segments of its row and new entry without reading them', (command, hasEntry) => {
  const replica = new StoredReplica(sample(3).state);
  replica.restart();
  [replica.reads, replica.announced] = [[], []];
  readAhead(replica.state, parseCommand(accept(command)));
  const announced = [...replica.announced];
  expect(replica.reads).toEqual([]);
  tableOf(replica.state).rows.ascend();
  if (hasEntry) replica.state.indexes.ascend().value.entries.ascend();
  expect(announced).toEqual(replica.reads);
});

const touchAll = { type: 'UpdateWhere', ...at, where: { id: { gte: 0 } }, set: { n: 1 } } as const;

test.each<CommandInput>([
  touchAll,
  { type: 'Transaction', tenantId: 1, commands: [touchAll, { type: 'Delete', ...at, key: { id: -1 } }] },
  { type: 'CreateIndex', ...at, index: 'by_text', columns: ['text'] },
  { type: 'CreateProjection', ...at, projection: 'q', groupBy: ['id'], aggregates: { most: { max: 'n' } } },
  { type: 'AlterTable', ...at, change: { n: { nullable: true } } },
])('a short $type counts the bytes that it changes in many rows', (command) => {
  const { state } = sample(200);
  const batch = new Batch(state);
  for (const entry of committed(state, [accept(command)])) batch.apply({ ...entry, version: 4 });
  expect(batch.changedBytes).toBeGreaterThan(200 * 32);
  expect(batch.changedBytes).toBeLessThan(200 * 1_024);
});
