import { concatBytes } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import {
  applyCommitted,
  Auditor,
  decode,
  encode,
  initialState,
  type KernelState,
  recomputeStateHash,
  stateHash,
} from '../src/index.ts';
import { accept, commands, committed, seeding } from './arbitrary.ts';

// With these limits, a few dozen commands reach what otherwise takes thousands: builds in slices, trimmed changes,
// evicted outcomes, and timers that fire over several ops.
vi.mock('../../language/src/limits/limits.ts', async (original) => ({
  ...(await original<object>()),
  workRowsMax: 1,
  workRowsPerOp: 2,
  workRowsPerCommand: 1,
  changeChunkBytes: 1_000,
  changeBytesPerTenantDefault: 4_000,
  changeBytesMax: 10_000,
  idempotencyWindowMin: 2,
  idempotencyWindowDefault: 5,
  reclaimSliceBytes: 100,
  reclaimedIdsPerOp: 2,
  trimmedChunksMax: 2,
  catchUpRecordsMin: 1,
  opChangeBytesMax: 300,
  idempotencyAgeMaxUs: 100,
  idempotencyEvictionsPerCommand: 1,
  expiredRowsMax: 1,
  timersWorkMax: 30,
  turnsPerOpMax: 1,
  chunkBytes: 500,
}));

/** Enough rows for an index to be built in several slices. */
const rows = Array.from({ length: 7 }, (_, id) =>
  accept({ type: 'Insert', tenantId: 1, table: 'a', row: { id, must: 100 + id, name: `${id % 2}` } }),
);
const index = accept({ type: 'CreateIndex', tenantId: 1, table: 'a', index: 'late', columns: ['score', 'must'] });
const history = commands(70).map((list) => [
  ...list.slice(0, seeding.length),
  ...rows,
  index,
  ...list.slice(seeding.length),
]);

const bytes = (state: KernelState): string => Buffer.from(concatBytes(encode(state))).toString('latin1');

function readBack(state: KernelState): KernelState {
  const read = decode(encode(state));
  if (!read.ok) throw new Error(read.error);
  return read.value;
}

function lookedThrough(state: KernelState): unknown {
  const auditor = new Auditor();
  let step = auditor.next(state);
  while (step.type === 'more') step = auditor.next(state);
  return step;
}

test('a state that is repeatedly restored behaves like the original, also during sliced work', () => {
  let amidWork = 0;
  fc.assert(
    fc.property(history, fc.integer({ min: 1, max: 5 }), fc.nat(60), (list, every, upgradeAt) => {
      let kept = initialState();
      let restored = initialState();
      for (const [i, made] of committed(kept, list).entries()) {
        const entry = { ...made, version: i < upgradeAt ? 1 : i < upgradeAt + 20 ? 2 : 3 };
        const applied = applyCommitted(kept, entry);
        const again = applyCommitted(restored, entry);
        // Compare only the notification, which has the outcome. The changes are part of the state.
        expect(again.effects.at(-1)).toEqual(applied.effects.at(-1));
        expect(again.effects.map(({ type }) => type)).toEqual(applied.effects.map(({ type }) => type));
        kept = applied.state;
        restored = again.state;
        expect(stateHash(restored)).toBe(stateHash(kept));
        // An op is two commands, and a checkpoint lies between two ops.
        if (i % 2 === 0 || (i >> 1) % every !== 0) continue;
        if (kept.work.size > 0) amidWork += 1;
        restored = readBack(restored);
        expect([restored.usedBytes, restored.changeBytes, restored.spareOutcomeBytes]).toEqual([
          kept.usedBytes,
          kept.changeBytes,
          kept.spareOutcomeBytes,
        ]);
      }
      expect(bytes(restored) === bytes(kept)).toBe(true);
      expect(stateHash(kept)).toBe(recomputeStateHash(kept));
      expect([lookedThrough(kept), lookedThrough(restored)]).toEqual([{ type: 'whole' }, { type: 'whole' }]);
    }),
    { numRuns: 60, seed: 20261123 },
  );
  expect(amidWork).toBeGreaterThan(50);
});
