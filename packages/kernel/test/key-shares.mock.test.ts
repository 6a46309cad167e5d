import { tenantKey } from '@kimberlite/language/packed';
import { describe, expect, test, vi } from 'vitest';
import { budgetUseBytes, idempotencyAgeMaxUs, outcomesOf } from '../src/index.ts';
import { Draw } from './histories/draw.ts';
import { Copying, newSource, Side } from './move-copy/copying.ts';

// With these limits, a few commands fill the journal of a move, and a full budget takes back keys.
vi.mock('../../language/src/limits/limits.ts', async (original) => ({
  ...(await original<object>()),
  moveTableBytesMax: 1_500,
  idempotencyWindowMin: 20,
  reclaimSliceBytes: 100,
}));

/** Caller 0 has no token. */
const [tokenless, ada, bob, eve] = [0, 1, 2, 3];

function tenant(idempotencyWindow: number, version = 6): Side {
  const side = Object.assign(newSource(), { version });
  side.do('SetQuota', { idempotencyWindow });
  return side;
}

function write(side: Side, caller: number, count: number, result = '1'): void {
  side.share = caller === tokenless ? undefined : String(caller).padStart(12, '0');
  for (let i = 0; i < count; i++)
    side.do('Transaction', { result, fingerprint: 'f', idempotencyId: `${caller} ${side.state.position}` });
}

const windowOf = (side: Side) => side.state.idempotency.get(tenantKey(1));
const keysOf = (side: Side, caller: number): string[] =>
  Array.from(outcomesOf(windowOf(side)), (each) => each.idempotencyId).filter((id) => id.startsWith(`${caller} `));
const counts = (side: Side, ...callers: number[]) => callers.map((caller) => keysOf(side, caller).length);

test.each([
  [ada, eve],
  [tokenless, eve],
  [ada, tokenless],
])('the keys of caller %i outlast a flood by caller %i, before and after it begins', (quiet, flooding) => {
  const side = tenant(200);
  write(side, quiet, 3);
  write(side, flooding, 300);
  side.check();
  write(side, quiet, 80);
  write(side, flooding, 300);
  expect(counts(side, quiet, flooding)).toEqual([83, 117]);
  expect(keysOf(side, flooding)[0]).toBe(`${flooding} ${side.state.position - 117}`);
  side.check();
});

test('a lone caller has the whole window, and two floods halve what the others leave', () => {
  const side = tenant(42);
  write(side, eve, 100);
  expect(counts(side, eve)).toEqual([42]);
  write(side, ada, 2);
  write(side, bob, 100);
  expect(counts(side, ada, bob, eve)).toEqual([2, 20, 20]);
});

test('among many small callers, a busy one keeps a sixteenth of the window', () => {
  const side = tenant(160);
  for (let caller = 10; caller < 170; caller++) write(side, caller, 1);
  write(side, eve, 50);
  expect(counts(side, eve, 19, 20)).toEqual([10, 0, 1]);
});

test('keys from before the upgrade count as those of one caller', () => {
  const side = tenant(10, 5);
  write(side, ada, 1);
  write(side, bob, 10);
  expect([...counts(side, ada), windowOf(side).shares.keys]).toEqual([0, 0]);
  side.version = 6;
  write(side, eve, 30);
  expect(counts(side, bob, eve)).toEqual([5, 5]);
  side.check();
});

test('expired keys go first, and leave no record of their share', () => {
  const side = tenant(10);
  write(side, ada, 3);
  side.timestamp += idempotencyAgeMaxUs;
  write(side, eve, 1);
  expect([...counts(side, ada), windowOf(side).shares.records.size]).toEqual([0, 2]);
});

test.each([
  ['many keys', 600, '1'],
  ['a few large results', 12, JSON.stringify('x'.repeat(20_000))],
])('a full budget takes back %s from their caller', (_, count, result) => {
  const side = tenant(1_000);
  write(side, ada, 30);
  side.do('SetBudget', { budgetBytes: budgetUseBytes(side.state) + 60_000 });
  write(side, eve, count, result);
  expect(counts(side, ada)).toEqual([30]);
  expect(keysOf(side, eve).length).toBeLessThan(count);
  side.check();
});

test.each([
  [6, 5],
  [6, 6],
  [7, 6],
  [7, 7],
])('a tenant moves from protocol version %i to %i while its callers evict keys', (from, version) => {
  for (let seed = 1; seed <= 12; seed++) {
    const [draw, source] = [new Draw(seed), tenant(12, from)];
    if (seed % 2 === 0) source.create('t');
    write(source, ada, 2);
    const copying = new Copying(source, Object.assign(new Side(), { version }));
    for (let step = 0; step < 25; step++) {
      write(source, draw.oneOf([tokenless, bob, eve]), draw.oneOf([0, 1, 1, 2, 3, 30]));
      copying.next(draw.oneOf([1, 300, 100_000]));
      if (draw.chance(0.7)) copying.confirm();
    }
    copying.finish();
    write(copying.target, eve, 20);
    expect(counts(copying.target, ada)).toEqual([version >= 6 ? 2 : 0]);
  }
});

describe('from protocol version 7', () => {
  test('a busy caller keeps a whole batch in a window that others have filled', () => {
    const side = tenant(160, 7);
    for (let caller = 10; caller < 50; caller++) write(side, caller, 4);
    write(side, eve, 100);
    // Ten of her keys are her fair part, and the others are kept in addition.
    expect([...counts(side, eve), windowOf(side).outcomes.size]).toEqual([100, 250]);
    side.check();
    for (let caller = 10; caller < 50; caller++) write(side, caller, 6);
    expect(windowOf(side).outcomes.size).toBe(160);
  });

  test("a flood keeps the window's number of keys, and quiet callers keep theirs too", () => {
    const side = tenant(42, 7);
    write(side, eve, 100);
    expect(counts(side, eve)).toEqual([42]);
    write(side, ada, 2);
    write(side, bob, 100);
    expect(counts(side, ada, bob, eve)).toEqual([2, 42, 20]);
  });

  test('a full budget leaves the newest keys, although one caller has made them', () => {
    const side = tenant(1_000, 7);
    for (let caller = 10; caller < 40; caller++) write(side, caller, 1);
    side.do('SetBudget', { budgetBytes: budgetUseBytes(side.state) });
    write(side, eve, 15);
    expect(counts(side, eve)).toEqual([15]);
    expect(windowOf(side).outcomes.size).toBeLessThan(45);
    side.check();
  });

  test.each([8, 20, 64, 80])('a window of %i keeps what versions 5 and 6 both would, within twice that', (limit) => {
    const draw = new Draw(limit);
    const sides = [5, 6, 7].map((version) => tenant(limit, version));
    const idsOf = (side: Side) => Array.from(outcomesOf(windowOf(side)), (each) => each.idempotencyId);
    let reloaded = tenant(limit, 7);
    for (let step = 0; step < 40; step++) {
      const caller = draw.chance(0.5) ? draw.oneOf([tokenless, ada, bob, eve]) : 10 + (step % 7);
      const count = caller < 10 ? draw.oneOf([1, 3, limit / 2, 2 * limit]) : 1;
      for (const side of [...sides, reloaded]) write(side, caller, count);
      const [newest, fair, kept] = sides.map(idsOf);
      expect(kept).toEqual(expect.arrayContaining(newest));
      // Versions 6 and 7 may break a tie between the largest shares differently, so compare only quiet
      // callers' keys, in windows where those are below the fair part.
      expect(kept).toEqual(expect.arrayContaining(fair.filter((id) => limit > 20 && Number.parseInt(id, 10) >= 10)));
      expect(kept.length).toBeLessThanOrEqual(2 * limit);
      // The mark of a window is not stored, and must not affect what it keeps.
      expect(idsOf(reloaded)).toEqual(kept);
      reloaded = reloaded.reloaded();
    }
  });

  test('a window follows a change of its size', () => {
    const side = tenant(60, 7);
    write(side, ada, 2);
    write(side, eve, 100);
    for (const idempotencyWindow of [20, 50, 10]) {
      side.do('SetQuota', { idempotencyWindow });
      write(side, eve, 60);
      expect(counts(side, ada, eve)).toEqual([2, idempotencyWindow]);
    }
  });
});
