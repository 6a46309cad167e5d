import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  idempotencyAgeMaxUs,
  idempotencyEvictionsPerCommand,
  initialState,
  type KernelState,
  outcomesOf,
} from '../src/index.ts';
import { Kernel } from './kernel.ts';
import { buffersOf } from './reachable.ts';

const ids = ['a', 'b', 'ab', 'a\u0000', '日本', '本日', 'é'];

/** A state, and the ids that its window should hold with their timestamps. */
interface Version {
  readonly state: KernelState;
  readonly held: readonly (readonly [id: string, timestamp: number])[];
}

function next({ state, held }: Version, idempotencyId: string, waitUs: number, version: number): Version {
  const timestamp = state.timestamp + waitUs;
  const kernel = Object.assign(new Kernel(), { state, timestamp, version });
  kernel.run({ type: 'Compact', idempotencyId });
  const isAged = ([, usedAt]: Version['held'][number]) => timestamp - usedAt > idempotencyAgeMaxUs;
  if (held.some((each) => each[0] === idempotencyId && !isAged(each))) return { state: kernel.state, held };
  const others = held.filter(([id]) => id !== idempotencyId);
  const left = others.slice(Math.min(others.filter(isAged).length, idempotencyEvictionsPerCommand));
  return { state: kernel.state, held: [...left, [idempotencyId, timestamp]] };
}

test('a window lists the newest outcome of each id, oldest first, independently of sibling states', () => {
  const step = fc.record({
    from: fc.nat(3),
    id: fc.constantFrom(...ids),
    waitUs: fc.constantFrom(0, 1, idempotencyAgeMaxUs / 2, idempotencyAgeMaxUs),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), fc.nat(10), (steps, upgradeAt) => {
      const versions: Version[] = [{ state: initialState(), held: [] }];
      for (const [i, { from, id, waitUs }] of steps.entries()) {
        versions.push(
          next(versions[Math.max(0, versions.length - 1 - from)] as Version, id, waitUs, i < upgradeAt ? 1 : 2),
        );
      }
      for (const { state, held } of versions.slice(1)) {
        const outcomes = [...outcomesOf(state.idempotency.ascend().value)];
        expect(outcomes.map(({ idempotencyId, timestamp }) => [idempotencyId, timestamp])).toEqual(held);
        expect(state.usedBytes).toBe(outcomes.reduce((sum, { bytes }) => sum + bytes, 0));
      }
    }),
    { numRuns: 300, seed: 20261225 },
  );
});

test('evicted outcomes do not stay in memory', () => {
  let version: Version = { state: initialState(), held: [] };
  for (let i = 0; i < 2_000; i++) version = next(version, `old ${i}`, 0, 2);
  version = next(version, 'a day later', idempotencyAgeMaxUs + 1, 2);
  for (let i = 0; i < 500; i++) version = next(version, `new ${i}`, 0, 2);
  const window = version.state.idempotency.ascend().value;
  expect(window.outcomes.size).toBe(501);
  expect(buffersOf(window).bytes).toBeLessThan(1.4 * window.usedBytes);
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
