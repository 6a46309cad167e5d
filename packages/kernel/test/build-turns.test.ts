import { expect, test } from 'vitest';
import { applyBatch, type CommandInput, decode, encode, stateHash, workRowsMax } from '../src/index.ts';
import { workRowsPerCommand } from '../../language/src/limits/limits.ts';
import { accept, committed } from './arbitrary.ts';
import { StoredReplica, valueOf } from './catalog/stored-replica.ts';
import { Kernel } from './kernel.ts';

const at = (tenantId: number) => ({ tenantId, table: 't' }) as const;
const builds = {
  index: { type: 'CreateIndex', index: 'by_n', columns: ['n'] },
  text: { type: 'CreateIndex', index: 'words', columns: ['s'], search: true },
  projection: { type: 'CreateProjection', projection: 'p', groupBy: ['n'], aggregates: { rows: 'count' } },
  alteration: { type: 'AlterTable', change: { n: { type: 'text' } } },
} as const;
const idle = { type: 'ContinueWork' } as const;
const small = accept({ type: 'Compact' });
const commandsPerSlice = workRowsMax / workRowsPerCommand;

/** Tenants from 1 on, each with a table of this many slices. */
class Tenants extends Kernel {
  constructor(version: number, ...slices: readonly number[]) {
    super();
    this.version = version;
    for (const [i, count] of slices.entries()) {
      this.run({ type: 'CreateTenant', tenantId: i + 1, name: 't' });
      this.run({ type: 'CreateTable', ...at(i + 1), columns: { id: 'int', n: 'int', s: 'text' }, primaryKey: ['id'] });
      const rows = Array.from({ length: count * workRowsMax }, (_, id) => ({ id, n: id, s: 'word' }));
      this.run({ type: 'InsertMany', ...at(i + 1), rows });
    }
  }

  build(tenantId: number, kind: keyof typeof builds): void {
    const outcome = this.run({ ...builds[kind], ...at(tenantId) } as CommandInput);
    expect(outcome).toMatchObject({ result: { state: 'building' } });
  }

  /** Applies the commands as one op. */
  op(commands: readonly (typeof small | typeof idle)[], rowsMax?: number): void {
    const { state, version, timestamp } = this;
    const entries = committed(state, commands).map((each) => ({
      ...each,
      op: state.op + 1,
      timestamp,
      version,
      rowsMax,
    }));
    this.state = applyBatch(state, entries).state;
  }

  get building(): readonly number[] {
    const tenants: number[] = [];
    for (const each = this.state.work.ascend(); each.key !== undefined; each.next())
      tenants.push(each.value.key.charCodeAt(7));
    return tenants;
  }

  /** The tenants that are still building when the first build ends. */
  afterFirstEnd(step: () => void): readonly number[] {
    const { size } = this.state.work;
    for (let i = 0; i < 50 && this.state.work.size === size; i++) step();
    return this.building;
  }
}

test.each(['index', 'text', 'projection', 'alteration'] as const)(
  "a small %s does not wait for another tenant's large one",
  (kind) => {
    const kernel = new Tenants(5, 6, 2);
    kernel.build(1, kind);
    kernel.build(2, kind);
    expect(kernel.afterFirstEnd(() => kernel.op([idle]))).toEqual([1]);
  },
);

test('protocol 4 finishes the oldest build first, and protocol 5 takes over the builds that it has begun', () => {
  const kernel = new Tenants(4, 6, 2);
  kernel.build(1, 'projection');
  kernel.build(2, 'projection');
  kernel.op([small, idle]);
  const { state } = kernel;
  expect(kernel.afterFirstEnd(() => kernel.op([idle]))).toEqual([2]);
  Object.assign(kernel, { state, version: 5 });
  expect(kernel.afterFirstEnd(() => kernel.op([idle]))).toEqual([1]);
});

test('a tenant has one turn however many builds it has', () => {
  const kernel = new Tenants(5, 3, 3);
  for (const kind of ['text', 'projection', 'index'] as const) kernel.build(1, kind);
  kernel.build(2, 'projection');
  for (let i = 0; i < 4; i++) kernel.op([idle]);
  expect(kernel.building).toEqual([1, 1]);
});

test('commands that alternate between small and large favour no tenant', () => {
  for (const commands of [
    [small, idle],
    [idle, small],
  ]) {
    const kernel = new Tenants(5, 6, 2);
    kernel.build(1, 'projection');
    kernel.build(2, 'projection');
    expect(kernel.afterFirstEnd(() => kernel.op(commands))).toEqual([1]);
  }
});

test('a text index keeps its turn if the op has no work left for it', () => {
  const kernel = new Tenants(5, 6, 2);
  kernel.build(1, 'text');
  kernel.build(2, 'text');
  expect(kernel.afterFirstEnd(() => kernel.op([idle, idle]))).toEqual([1]);
});

test('other tenants get the slices that a waiting text index cannot use, and it goes first in the next op', () => {
  const kernel = new Tenants(5, 3, 4, 4);
  kernel.build(1, 'text');
  for (const tenantId of [2, 3]) kernel.build(tenantId, 'projection');
  kernel.op(Array(6).fill(idle));
  expect(kernel.building).toEqual([1, 3]);
  kernel.op([idle]);
  expect(kernel.building).toEqual([3]);
});

test('a build gets its slices behind any number of waiting text indexes', () => {
  const kernel = new Tenants(5, ...Array(20).fill(2));
  for (let tenantId = 1; tenantId <= 20; tenantId++) kernel.build(tenantId, tenantId < 20 ? 'text' : 'index');
  kernel.op([idle, idle]);
  expect(kernel.building).not.toContain(20);
});

test('one large write gives slices to all tenants that can use them', () => {
  const kernel = new Tenants(5, 3, 4, 4);
  kernel.build(1, 'text');
  for (const tenantId of [2, 3]) kernel.build(tenantId, 'projection');
  const rows = Array.from({ length: 7 * commandsPerSlice }, (_, i) => ({ id: -1 - i, n: 0, s: '' }));
  kernel.run({ type: 'InsertMany', ...at(1), rows });
  expect(kernel.building).toEqual([1]);
});

test('small commands add up to a slice, which an op that is limited for lack of space leaves to a later one', () => {
  const kernel = new Tenants(5, 2);
  kernel.build(1, 'projection');
  kernel.op(Array(commandsPerSlice - 2).fill(small));
  kernel.op([small], 1);
  expect(kernel.building).toEqual([1]);
  kernel.op([small]);
  expect(kernel.building).toEqual([]);
});

test('both encodings keep the turn and the rows that are due', () => {
  const kernel = new Tenants(5, 3, 2);
  for (const tenantId of [2, 1]) kernel.build(tenantId, 'index');
  const steps = Array.from({ length: 3 }, () => Array(commandsPerSlice / 2 + 1).fill(small));
  const hashes = (reload: (state: Kernel['state']) => Kernel['state'], start: Kernel['state']) => {
    kernel.state = start;
    return steps.map((commands) => {
      kernel.state = reload(kernel.state);
      kernel.op(commands);
      return [stateHash(kernel.state), kernel.building];
    });
  };
  const { state } = kernel;
  const expected = hashes((same) => same, state);
  expect(kernel.state.buildTurns).toMatchObject({ tenantId: 1, dueRows: workRowsMax / 2 + 5 * workRowsPerCommand });
  expect(hashes((each) => valueOf(decode(encode(each))), state)).toEqual(expected);
  const replica = new StoredReplica();
  const restarted = (each: Kernel['state']) => {
    replica.state = each;
    replica.restart();
    return replica.state;
  };
  expect(hashes(restarted, state)).toEqual(expected);
});
