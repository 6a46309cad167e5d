import { describe, expect, it } from 'vitest';
import {
  beginRestore,
  ChangeReading,
  decode,
  encode,
  finishRestore,
  type KernelState,
  recomputeStateHash,
  refounded,
  stateHash,
} from '../src/index.ts';
import { gapsMax, readRestored } from '../src/state/position-gaps.ts';
import { Kernel } from './kernel.ts';

const table = { tenantId: 1, table: 't' } as const;
const nowUs = Date.UTC(2026, 0, 1) * 1000;
const minuteUs = 60_000_000;
const idOf = (n: number): string => n.toString(16).padStart(32, '0');
const restore = (backup: KernelState, clockUs: number) => finishRestore(beginRestore(backup, idOf(clockUs)), clockUs);

function written(state: KernelState, ...ids: number[]): Kernel {
  const kernel = new Kernel();
  kernel.state = state;
  for (const id of ids) kernel.run({ type: 'Upsert', ...table, row: { id } });
  return kernel;
}

function original(): KernelState {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...table, columns: { id: 'int' }, primaryKey: ['id'] });
  return written(kernel.state, 1, 2).state;
}

const watch = (state: KernelState, through: number) => new ChangeReading(table).next(state, { through, taken: 0 });

describe.each([
  ['a cluster that was never restored', original],
  ['a cluster restored by protocol version 1', () => written(refounded(original()), 2).state],
  ['a restored cluster', () => written(restore(original(), nowUs - minuteUs), 2).state],
  ['a cluster restored with a clock in the future', () => written(restore(original(), 2 * nowUs), 2).state],
])('a backup of %s, restored twice', (_name, take) => {
  const backup = take();
  const source = written(backup, 3);
  const first = written(restore(backup, nowUs), 4, 5);
  const second = written(restore(backup, nowUs + minuteUs), 6, 7, 8);
  const oldest = second.state.position - 3;

  it('issues rising positions', () => {
    expect(first.state.position - 2).toBeGreaterThan(source.state.position);
    expect(oldest).toBeGreaterThan(first.state.position);
  });

  it('refuses the positions and cursors of both lost clusters', () => {
    for (const lost of [source, first]) {
      const at = lost.state.position;
      expect(watch(second.state, at)).toEqual({ type: 'gone', oldest });
      const error = { code: 'PositionUnavailable', retryable: false, oldest };
      expect(second.ask({ ...table, at })).toMatchObject({ error });
      const page = lost.ask({ ...table, limit: 1 });
      const next = { ...table, limit: 1, cursor: page.ok ? page.value.cursor : undefined };
      expect(lost.rows(next)).toEqual([{ id: 2 }]);
      expect(second.ask(next)).toMatchObject({ error: { code: 'InvalidCommand', path: 'cursor' } });
    }
  });

  it('serves the positions that the backup included', () => {
    for (const at of [backup.position, oldest]) {
      expect(second.rows({ ...table, at })).toEqual([{ id: 1 }, { id: 2 }]);
      expect(watch(second.state, at)).toMatchObject({ changes: [6, 7, 8].map((id) => ({ after: { id } })) });
    }
  });

  it('survives a checkpoint', () => {
    for (const state of [beginRestore(backup, idOf(1)), second.state]) {
      const read = decode(encode(state));
      expect(read.ok && read.value.restored).toEqual(state.restored);
      expect(read.ok && recomputeStateHash(read.value)).toBe(stateHash(state));
    }
  });
});

it('chooses the first position once', () => {
  const state = restore(original(), nowUs);
  expect(finishRestore(state, nowUs + minuteUs)).toBe(state);
});

it.each([0, nowUs, Number.MAX_SAFE_INTEGER])(
  'stays bounded over 500 restores with the clock stuck at %i',
  (clockUs) => {
    let state = original();
    const lost = state.position + 1;
    for (let i = 0; i < 500; i++) {
      const next = restore(state, clockUs);
      expect(next.position).toBeGreaterThan(state.position);
      state = next;
    }
    expect(state.position).toBeLessThan(2 ** 53 - 2 ** 48);
    expect(state.restored?.gaps).toHaveLength(gapsMax);
    expect(watch(state, lost).type).toBe('gone');
  },
);

it('refuses a position lost two restores of protocol version 1 ago', () => {
  const backup = original();
  const twice = written(refounded(written(refounded(backup), 3).state), 4);
  expect(watch(twice.state, backup.position + 1).type).toBe('gone');
});

it('rejects a malformed restore record', () => {
  const id = idOf(1);
  const badGaps = [[1], [2, 1], [1, 11], [-1, 2], 'x'].map((gap) => [id, false, gap]);
  for (const value of [null, [], ['x', true], [id, 1], ...badGaps]) expect(readRestored(value, 10)).toBeUndefined();
});
