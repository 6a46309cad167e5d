import fc from 'fast-check';
import { expect, test } from 'vitest';
import { copyWindow } from '../src/state/mutable-copies.ts';
import {
  addOutcome,
  emptyWindow,
  findOutcome,
  forgetOldest,
  type IdempotencyWindow,
  outcomesOf,
} from '../src/state/idempotency-window.ts';
import { idempotencyAgeMaxUs, idempotencyEvictionsPerCommand } from '../src/limits.ts';
import { newEdit } from '../src/collections/ordered-map.ts';
import type { RememberedOutcome } from '../src/state/state.ts';
import { Kernel } from './kernel.ts';

const ids = ['a', 'b', 'ab', '日本', '本日', 'é'];

const outcome = (idempotencyId: string, position: number, timestamp: number): RememberedOutcome => {
  const told = { idempotencyId, position, timestamp, commandHash: '', bytes: position };
  return { ...told, outcome: { ok: true, position, op: 1, timestamp, isReplay: false }, a: position, b: 0, c: 0, d: 0 };
};

/** A window, and what it is to hold. */
interface Version {
  readonly window: IdempotencyWindow;
  readonly timestamp: number;
  readonly held: readonly RememberedOutcome[];
}

function next({ window, timestamp, held }: Version, id: string, waitUs: number, skip: number): Version {
  const added = outcome(id, window.newest + skip, timestamp + waitUs);
  const own = copyWindow(window, newEdit());
  addOutcome(own, added);
  forgetOldest(own, added.timestamp);
  const others = held.filter((each) => each.idempotencyId !== id);
  const aged = others.filter((each) => added.timestamp - each.timestamp > idempotencyAgeMaxUs);
  const left = others.slice(Math.min(aged.length, idempotencyEvictionsPerCommand));
  return { window: own, timestamp: added.timestamp, held: [...left, added] };
}

test('a window has the newest outcome of each id, the oldest first, whatever others made of the same one', () => {
  const step = fc.record({
    from: fc.nat(3),
    id: fc.constantFrom(...ids),
    waitUs: fc.constantFrom(0, 1, idempotencyAgeMaxUs / 2, idempotencyAgeMaxUs),
    skip: fc.integer({ min: 1, max: 3 }),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const versions: Version[] = [{ window: emptyWindow(1, null), timestamp: 0, held: [] }];
      for (const { from, id, waitUs, skip } of steps) {
        versions.push(next(versions[Math.max(0, versions.length - 1 - from)] as Version, id, waitUs, skip));
      }
      for (const { window, held } of versions) {
        expect([...outcomesOf(window)]).toEqual(held);
        expect(window.size).toBe(held.length);
        expect(window.usedBytes).toBe(held.reduce((sum, { bytes }) => sum + bytes, 0));
        for (const id of ids) expect(findOutcome(window, id)).toBe(held.find((each) => each.idempotencyId === id));
      }
    }),
    { numRuns: 500 },
  );
});

test('what is forgotten and no longer counted does not stay in memory', () => {
  let version: Version = { window: emptyWindow(1, null), timestamp: 0, held: [] };
  for (let i = 0; i < 1_000; i++) version = next(version, `old ${i}`, 0, 1);
  version = next(version, 'a day later', idempotencyAgeMaxUs + 1, 1);
  for (let i = 0; i < 400; i++) version = next(version, `new ${i}`, 0, 1);
  const { window } = version;
  const kept = window.runs.reduce((sum, { outcomes }) => sum + outcomes.length, 0);
  expect(window.size).toBeLessThan(500);
  expect(kept).toBeLessThanOrEqual(2 * window.size + 1);
});

test('an id may be any text: a retry finds its outcome among thousands', () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'clinic' });
  // Spread over many scripts, in no order.
  const touch = (i: number) =>
    kernel.run({
      type: 'DropTable',
      tenantId: 1,
      table: 'none',
      idempotencyId: String.fromCharCode(0x100 + ((i * 7_919) % 0xd000), 0x100 + ((i * 104_729) % 0xd000)),
    });
  const first = Array.from({ length: 3_000 }, (_, i) => touch(i));
  expect(first.map((_, i) => touch(i))).toEqual(first);
});
