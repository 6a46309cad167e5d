import { expect, it } from 'vitest';
import {
  beginRestore,
  ChangeReading,
  decode,
  encode,
  finishRestore,
  recomputeStateHash,
  stateHash,
} from '../src/index.ts';
import { markArrival } from '../src/commands/schema/arrival.ts';
import { lineageOf, readLineage } from '../src/state/lineage.ts';
import { gapsMax } from '../src/state/position-gaps.ts';
import { changeTenant } from '../src/draft/change-tenant.ts';
import { Draft } from '../src/draft/draft.ts';
import { findTenant } from '../src/state/state.ts';
import { Kernel } from './kernel.ts';

const nowUs = Date.UTC(2026, 0, 1) * 1000;
const table = { tenantId: 1, table: 't' } as const;

const tenant = (tenantId: number, options = {}) => [
  { type: 'CreateTenant', tenantId, name: 'a', ...options },
  { type: 'CreateTable', tenantId, table: 't', columns: { id: 'int' }, primaryKey: ['id'] },
  ...[1, 2].map((id) => ({ type: 'Insert', tenantId, table: 't', row: { id } })),
];

function start(): Kernel {
  const kernel = Object.assign(new Kernel(), { version: 4, timestamp: nowUs });
  kernel.run(...tenant(1), { type: 'Compact' }, { type: 'Compact' });
  return kernel;
}

const watch = ({ state }: Kernel, through: number, tenantId = 1) =>
  new ChangeReading({ tenantId, table: 't' }).next(state, { through, taken: 0 }).type;

function restore(kernel: Kernel, digit: string): void {
  kernel.timestamp += 1_000;
  kernel.state = finishRestore(beginRestore(kernel.state, digit.repeat(32)), kernel.timestamp);
}

/** Both kernels have the same rows, so only the lineage has to travel. */
function move({ state }: Kernel, to: Kernel): void {
  to.timestamp += 10_000;
  to.run({ type: 'Compact' });
  const draft = new Draft(to.state);
  changeTenant(draft, 1, { lineage: lineageOf(state, findTenant(state, 1)) });
  markArrival(draft, 1, state.position);
  to.state = draft.finish();
}

function expectIntact({ state }: Kernel): void {
  expect(recomputeStateHash(state)).toBe(stateHash(state));
  expect(stateHash(decode(encode(state)).value)).toBe(stateHash(state));
}

it('an imported tenant refuses earlier positions, and the others keep theirs and their cursors', () => {
  const kernel = start();
  const { cursor } = kernel.ask({ ...table, limit: 1 }).value;
  expect(kernel.error(tenant(1, { imported: true })[0]).code).toBe('TenantAlreadyExists');
  expect(kernel.state.position).toBe(7);
  expect(kernel.run(...tenant(2, { imported: true })).position).toBe(nowUs + 3);
  expect([0, 9, nowUs - 1, nowUs].map((from) => watch(kernel, from, 2))).toEqual([
    'changes',
    'gone',
    'gone',
    'changes',
  ]);
  expect(watch(kernel, 6)).toBe('changes');
  expect(kernel.rows({ ...table, cursor })).toEqual([{ id: 2 }]);
  expectIntact(kernel);
  restore(kernel, 'a');
  expect(kernel.state.position).toBe(kernel.timestamp);
});

it("a moved tenant keeps the source's gaps and cursors, and takes only the target's later restores", () => {
  const [source, target] = [start(), start()];
  restore(source, 'a');
  source.run({ type: 'Compact' });
  target.timestamp += 5_000;
  restore(target, 'b');
  const released = source.state.position;
  const { cursor } = source.ask({ ...table, limit: 1 }).value;
  move(source, target);
  const arrived = target.state.position;
  const verdicts = () => [6, 7, released, released + 1].map((from) => watch(target, from));
  expect(verdicts()).toEqual(['changes', 'gone', 'changes', 'gone']);
  expect(target.rows({ ...table, cursor })).toEqual([{ id: 2 }]);
  expect(target.ask({ ...table, at: released + 1 }).error.code).toBe('PositionUnavailable');
  restore(target, 'c');
  expect(verdicts()).toEqual(['changes', 'gone', 'changes', 'gone']);
  expect([watch(target, arrived), watch(target, arrived + 1)]).toEqual(['changes', 'gone']);
  expect(target.ask({ ...table, cursor }).ok).toBe(false);
  expectIntact(target);
});

it('positions rise and gaps stay bounded when a tenant moves often, also to a slow clock', () => {
  let [from, to] = [start(), start()];
  to.timestamp *= 2;
  for (let i = 0; i < gapsMax + 5; i++, [from, to] = [to, from]) {
    move(from, to);
    expect(to.state.position).toBeGreaterThan(from.state.position);
  }
  expect(findTenant(from.state, 1).lineage.gaps).toHaveLength(gapsMax);
  expect(watch(from, 7)).toBe('gone');
  expectIntact(from);
});

it('a malformed lineage is not read', () => {
  const values = [
    1,
    [],
    ['x', null],
    [null, -1],
    [null, 5, [1, 6]],
    [null, null, [3, 3]],
    [null, null, [1, 5], [4, 6]],
  ];
  expect(values.filter(readLineage)).toEqual([]);
});
