import { concatBytes } from '@kimberlite/base';
import { expect } from 'vitest';
import {
  applyBatch,
  Auditor,
  decode,
  encode,
  type KernelState,
  recomputeStateHash,
  stateHash,
} from '../../src/index.ts';
import type { Draw } from './draw.ts';
import type { History } from './history.ts';

/** The state of a replica that restarts from a checkpoint. */
export function restored(state: KernelState): KernelState {
  const read = decode(encode(state));
  if (!read.ok) throw new Error(read.error);
  expect(read.value.usedBytes).toBe(state.usedBytes);
  expect(read.value.changeBytes).toBe(state.changeBytes);
  return read.value;
}

function inBatches(draw: Draw, { start, entries }: History): KernelState {
  let state = start;
  for (let from = 0; from < entries.length;) {
    const to = from + 1 + draw.below(12);
    state = applyBatch(state, entries.slice(from, to)).state;
    if (draw.chance(0.2)) state = restored(state);
    from = to;
  }
  return state;
}

/** Checks that the hashes and indexes match the content. */
export function expectSound(state: KernelState): void {
  expect(stateHash(state)).toBe(recomputeStateHash(state));
  const auditor = new Auditor();
  let step = auditor.next(state);
  while (step.type === 'more') step = auditor.next(state);
  expect(step).toEqual({ type: 'whole' });
}

/** Single commands, and batches with restarts between them, give the same state and hash. */
export function compareBatches(draw: Draw, history: History): void {
  const state = history.last;
  const other = inBatches(draw, history);
  expect(other.usedBytes).toBe(state.usedBytes);
  expect(other.changeBytes).toBe(state.changeBytes);
  expect(Buffer.compare(concatBytes(encode(other)), concatBytes(encode(state)))).toBe(0);
  expect(stateHash(other)).toBe(stateHash(state));
  expectSound(state);
}
