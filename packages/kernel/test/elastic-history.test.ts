import { describe, expect, test } from 'vitest';
import {
  applyBatch,
  ChangeReading,
  changeBytesMax,
  changeBytesPerTenantDefault,
  decode,
  encode,
  QueryRun,
  recomputeStateHash,
  stateHash,
  validateQuery,
} from '../src/index.ts';
import { tenantKey } from '../../language/src/packed/key.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;
const secondUs = 1_000_000;

function kernelWith(version: number, rows: number, rowBytes: number): Kernel {
  const kernel = Object.assign(new Kernel(), { version });
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int', n: 'int', text: 'text' }, primaryKey: ['id'] });
  for (let id = 0; id < rows; id++)
    kernel.run({ type: 'Insert', ...at, row: { id, n: 0, text: 'x'.repeat(rowBytes) } });
  return kernel;
}

const logOf = ({ state }: Kernel) => state.changes.get(tenantKey(1));

/** Updates rows `from` up to `to`, one every `stepUs`. */
function update(kernel: Kernel, from: number, to: number, stepUs = 0, rows = to): void {
  for (let i = from; i < to; i++) {
    kernel.timestamp += stepUs;
    kernel.run({ type: 'Update', ...at, key: { id: i % rows }, set: { n: 1 + i } });
  }
}

describe('the default retention', () => {
  test.each([
    [2, false],
    [3, true],
  ])('under version %i keeps a slow rewrite of a 20 MB table: %s', (version, isKept) => {
    const kernel = kernelWith(version, 200, 100_000);
    const { position } = kernel.state;
    update(kernel, 0, 200, 10 * secondUs);
    expect(logOf(kernel).floor <= position).toBe(isKept);
  });

  test('returns to its minimum after an hour', () => {
    const kernel = kernelWith(3, 200, 100_000);
    update(kernel, 0, 200);
    kernel.timestamp += 3_601 * secondUs;
    update(kernel, 0, 2);
    expect(logOf(kernel).version2Bytes).toBeLessThanOrEqual(changeBytesPerTenantDefault);
  });

  test('keeps a burst on a small table for ten seconds only', () => {
    const kernel = kernelWith(3, 1, 100_000);
    update(kernel, 0, 200, 0, 1);
    expect(logOf(kernel).floor).toBe(1);
    update(kernel, 0, 2, 11 * secondUs, 1);
    expect(logOf(kernel).version2Bytes).toBeLessThan(changeBytesPerTenantDefault + 500_000);
  });

  test('takes at most 24 MiB and half of the free budget', () => {
    const kernel = kernelWith(3, 50, 200_000);
    kernel.run({ type: 'SetBudget', budgetBytes: 30_000_000 });
    update(kernel, 0, 120, 0, 1);
    expect(Math.round((kernel.state.changeBytes - 24 * 1_048_576) / 1_000_000)).toBe(10);
  });

  test('a long retention yields to the budget, and to ReclaimHistory', () => {
    const kernel = kernelWith(3, 1, 200_000);
    kernel.run({ type: 'SetRetention', tenantId: 1, retainSeconds: 60 });
    kernel.run({ type: 'SetBudget', budgetBytes: 20_000_000 });
    update(kernel, 0, 250, 0, 1);
    expect(kernel.state.changeBytes).toBeLessThan(changeBytesMax + 20_000_000);
    expect(kernel.state.changeBytes).toBeGreaterThan(changeBytesMax + 15_000_000);
    const { position, op, timestamp } = kernel.state;
    const command = { type: 'ReclaimHistory', limitBytes: 5_000_000 } as const;
    const { state } = applyBatch(kernel.state, [
      { position: position + 1, op, timestamp, session: 0, version: 3, command },
    ]);
    expect(state.changeBytes).toBeLessThan(changeBytesMax + 5_000_000);
    expect(state.changeBytes).toBeGreaterThan(changeBytesMax);
  });
});

describe('a reader below the floor', () => {
  function trimmed(version: number, topics: number): Kernel {
    const kernel = kernelWith(version, 1, 70_000);
    kernel.run({ type: 'SetRetention', tenantId: 1, retainBytes: 1 });
    for (let i = 0; i < topics; i++) kernel.run({ type: 'Publish', tenantId: 1, topic: `n${i}`, message: i });
    update(kernel, 0, 3, 0, 1);
    return kernel;
  }
  const resumes = (state, topic: string, through: number): boolean =>
    new ChangeReading({ tenantId: 1, table: null, topic }).next(state, { through, taken: 0 }).type === 'changes';

  test('continues exactly if it lost nothing, also from a checkpoint', () => {
    const { state } = trimmed(3, 2);
    const decoded = decode(encode(state));
    expect([stateHash(decoded.value), recomputeStateHash(state)]).toEqual([stateHash(state), stateHash(state)]);
    for (const each of [state, decoded.value]) {
      // n0 was published at position 5, and n1 at 6.
      expect([0, 4, 5].map((from) => resumes(each, 'n0', from))).toEqual([false, false, true]);
      expect([5, 6].map((from) => resumes(each, 'n1', from))).toEqual([false, true]);
      expect([0, 2].map((from) => resumes(each, 'quiet', from))).toEqual([true, true]);
    }
  });

  test('never skips a message, however many topics were trimmed', () => {
    const { state } = trimmed(3, 1_500);
    expect(logOf({ state } as Kernel).trimmed.positions.size).toBe(1_024);
    for (let i = 0; i < 1_500; i++) expect(resumes(state, `n${i}`, 4 + i)).toBe(false);
    expect(resumes(state, 'quiet', 1_000)).toBe(true);
  });

  test('continues after a large burst of messages has aged out', () => {
    const kernel = kernelWith(3, 0, 0);
    const publish = () => kernel.run({ type: 'Publish', tenantId: 1, topic: 'busy', message: 'x'.repeat(60_000) });
    for (let i = 0; i < 500; i++) publish();
    kernel.timestamp += 11 * secondUs;
    for (let i = 0; i < 8; i++) publish();
    expect(logOf(kernel).version2Bytes).toBeLessThan(changeBytesPerTenantDefault + 500_000);
    expect(resumes(kernel.state, 'quiet', 2)).toBe(true);
  });

  test('is refused under version 2, whose state does not record what was trimmed', () => {
    expect(resumes(trimmed(2, 2).state, 'quiet', 2)).toBe(false);
  });
});

test('the pages of a scan that updates its rows show the snapshot, without undoing the earlier pages again', () => {
  const kernel = kernelWith(3, 6_000, 10);
  const asked = { ...at, at: kernel.state.position, limit: 200, select: ['id', 'n'] };
  const rows = [];
  const examined: number[] = [];
  for (let cursor: string | undefined, isFirst = true; isFirst || cursor !== undefined; isFirst = false) {
    const run = new QueryRun(kernel.state, validateQuery({ ...asked, cursor, explain: true }).value);
    let answer;
    while (answer === undefined) answer = run.advance();
    update(kernel, rows.length, rows.length + answer.value.rows.length);
    kernel.run({ type: 'Insert', ...at, row: { id: 10_000 + rows.length, n: 0, text: '' } });
    // Rows that the scan has yet to reach change too.
    if (rows.length === 1_000) kernel.run({ type: 'Delete', ...at, key: { id: 5_999 } });
    if (rows.length === 2_000) update(kernel, 2_200, 2_201);
    rows.push(...answer.value.rows);
    examined.push(answer.value.plan.examined);
    cursor = answer.value.cursor;
  }
  expect(rows).toEqual(Array.from({ length: 6_000 }, (_, id) => ({ id, n: 0 })));
  expect(Math.max(...examined)).toBeLessThan(1_000);
});
