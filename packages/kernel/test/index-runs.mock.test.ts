import { expect, test, vi } from 'vitest';
import { applyBatch, type CommandInput, decode, encode, type KernelState, mergedRunBytes } from '../src/index.ts';
import { recomputeStateHash, stateHash } from '../src/index.ts';
import { forkBranch } from '../src/storage/collections/ordered-map.ts';
import { accept, committed } from './arbitrary.ts';
import { audit, StoredReplica, valueOf } from './catalog/stored-replica.ts';
import { Draw } from './histories/draw.ts';
import { Kernel } from './kernel.ts';

// With these limits, a table of a hundred rows needs several merges.
vi.mock('../../language/src/limits/limits.ts', async (original) => ({
  ...(await original<object>()),
  workRowsMax: 4,
  workRowsPerCommand: 2,
  indexRuns: { runBytes: 300, countMax: 4, mergedPerRow: 2, mergedBytesPerRow: 100 },
}));

const target = { tenantId: 1, table: 't' } as const;
const create = { type: 'CreateIndex', ...target, index: 'i' } as const;
const drop = { type: 'DropIndex', tenantId: 1, index: 'i' } as const;
const idle = { type: 'Compact' } as const;
const rowCount = 100;

function filled(valuesOf: (id: number) => object, columns: object = { n: 'int?', s: 'text?' }): Kernel {
  const kernel = new Kernel();
  kernel.version = 4;
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    { type: 'CreateTable', ...target, columns: { id: 'int', ...columns }, primaryKey: ['id'] },
    { type: 'InsertMany', ...target, rows: Array.from({ length: rowCount }, (_, id) => ({ id, ...valuesOf(id) })) },
  );
  kernel.version = 5;
  return kernel;
}

const runsOf = ({ indexes }: KernelState) => (indexes.size === 0 ? null : indexes.ascend().value.runs);
const progressOf = (state: KernelState) => ({ ...runsOf(state), maps: runsOf(state)?.maps.map(({ size }) => size) });
const shown = (kernel: Kernel) => kernel.rows({ tenantId: 1, table: '$indexes' })[0];
const scattered = (id: number): number => (id * 37) % rowCount;

const definitions = [
  { columns: ['s', 'n'] },
  { columns: ['n'], unique: true },
  { columns: ['s'], ignoreCase: true },
  { columns: ['s'], search: true },
] as const;

function someText(draw: Draw): string | null {
  return draw.chance(0.1) ? null : draw.some(['a', 'A', 'bb', 'é', 'long'.repeat(20)], 3).join(' ');
}

function someCommand(draw: Draw, index: CommandInput): CommandInput {
  const id = draw.below(rowCount + 10);
  const row = { id, n: draw.chance(0.2) ? null : draw.below(20 * rowCount), s: someText(draw) };
  const upsert = { type: 'Upsert', ...target, row } as const;
  return draw.weighted<CommandInput>([
    [60, () => idle],
    [10, () => upsert],
    [10, () => ({ type: 'Update', ...target, key: { id }, set: draw.oneOf([{ n: row.n }, { s: row.s }]) })],
    [10, () => ({ type: 'Delete', ...target, key: { id } })],
    // The insert fails, and undoes the upsert.
    [5, () => ({ type: 'Transaction', tenantId: 1, commands: [upsert, { ...upsert, type: 'Insert' }] })],
    [1, () => ({ type: 'DeleteWhere', ...target, where: { id: { gte: id, lt: id + 30 } } })],
    [1, () => ({ type: 'AlterTable', ...target, change: { n: { type: 'float' } } })],
    [1, () => drop],
    [10, () => index],
  ]);
}

test('a build in runs survives writes, rollbacks, drops, an upgrade, checkpoints and both encodings', () => {
  const seen = { scanning: 0, merging: 0 };
  for (let seed = 0; seed < 8; seed++) {
    const draw = new Draw(seed);
    let kept = filled((id) => ({ n: scattered(id), s: someText(draw) })).state;
    const replica = new StoredReplica(valueOf(decode(encode(kept))), draw.oneOf([0, 1_000_000]));
    const index = { ...create, ...definitions[seed % definitions.length] };
    const upgradeAt = draw.oneOf([0, draw.below(20)]);
    for (let step = 0; step < 40 || kept.work.size > 0; step++) {
      const commands = step === 0 ? [index] : [0, 1].map(() => (step < 60 ? someCommand(draw, index) : idle));
      const header = { op: kept.op + 1, version: step < upgradeAt ? 4 : 5 };
      const entries = committed(kept, commands.map(accept)).map((entry) => ({ ...entry, ...header }));
      const applied = applyBatch(kept, entries);
      kept = applied.state;
      const before = replica.state;
      const forked = applyBatch({ ...before, branch: forkBranch }, entries);
      expect([forked.outcomes, progressOf(forked.state)]).toEqual([applied.outcomes, progressOf(kept)]);
      const again = applyBatch(before, entries);
      replica.state = again.state;
      expect(again.outcomes).toEqual(applied.outcomes);
      draw.oneOf([
        () => replica.cache.trim(),
        () => replica.adopt(replica.write(before)),
        () => expect(replica.restart()).toBe(new StoredReplica(kept).write().root),
        () => void (replica.state = valueOf(decode(encode(replica.state)))),
      ])();
      const totals = (state: KernelState) => [stateHash(state), state.usedBytes, mergedRunBytes(state)];
      expect(totals(replica.state), `seed ${seed}`).toEqual(totals(kept));
      valueOf(replica.verify());
      expect(audit(kept)).toEqual({ type: 'whole' });
      if (runsOf(kept) !== null) seen[runsOf(kept).merged === null ? 'scanning' : 'merging'] += 1;
      if (step < upgradeAt) expect(runsOf(kept)).toBeNull();
    }
    expect([runsOf(kept), mergedRunBytes(kept), recomputeStateHash(kept)]).toEqual([null, 0, stateHash(kept)]);
  }
  expect(Math.min(seen.scanning, seen.merging)).toBeGreaterThan(30);
});

test('a unique build finds a duplicate wherever its two rows are', () => {
  for (let first = 2; first < rowCount; first += 9) {
    for (let second = first + 3; second < rowCount; second += 11) {
      const kernel = filled((id) => ({ n: scattered(id === second ? first : id) }));
      kernel.run({ ...create, columns: ['n'], unique: true });
      kernel.finishWork();
      expect(shown(kernel)).toMatchObject({ state: 'failed', entries: 0 });
      expect(shown(kernel).problem).toContain(`${scattered(first)}`);
    }
  }
});

test('a duplicate that is written during a unique build is rejected, or fails the build', () => {
  const ends = new Set<string>();
  for (let steps = 0; steps < 60; steps += 3) {
    const kernel = filled((id) => ({ n: scattered(id) }));
    kernel.run({ ...create, columns: ['n'], unique: true }, ...Array(steps).fill(idle));
    const { ok } = kernel.run({ type: 'Insert', ...target, row: { id: -1, n: scattered(20) } });
    kernel.finishWork();
    ends.add(`${ok} ${shown(kernel).state}`);
  }
  expect([...ends]).toEqual(['true failed', 'false ready']);
});

test.each([
  ['int', 0],
  ['bool?', false],
  ['text', 'a\u0000\u0000'],
  ['bytes?', new Uint8Array(0)],
  ['decimal', '-1.5'],
  ['decimal', '10'],
])('a merge tells nulls from duplicates after a column of type %s', (type, a) => {
  for (const [n, state] of [
    [null, 'ready'],
    [0, 'failed'],
  ]) {
    const kernel = filled((id) => ({ a, n: id % 50 === 20 ? n : null }), { a: type, n: 'int?' });
    kernel.run({ ...create, columns: ['a', 'n'], unique: true });
    kernel.finishWork();
    expect(shown(kernel).state).toBe(state);
  }
});

test('the shown entries never decrease, and a merge needs no quota', () => {
  const kernel = filled((id) => ({ n: scattered(id) }));
  kernel.run({ ...create, columns: ['n'] });
  for (let entries = 0; entries < rowCount; entries = shown(kernel).entries as number) {
    kernel.run(idle);
    expect(shown(kernel).entries).toBeGreaterThanOrEqual(entries);
  }
  expect(runsOf(kernel.state)).toMatchObject({ merged: '' });
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaBytes: kernel.state.tenants.ascend().value.usedBytes });
  kernel.finishWork();
  expect(shown(kernel)).toMatchObject({ state: 'ready', entries: rowCount });
});
