import { bytesEqual, concatBytes } from '@kimberlite/base';
import { expect } from 'vitest';
import { applyBatch, branchOf, encode, encodeChunks, type KernelState } from '../../src/index.ts';
import { expectSound } from './compare-batches.ts';
import type { Draw } from './draw.ts';
import type { History } from './history.ts';

interface Written {
  readonly position: number;
  readonly chunks: Generator<Uint8Array, undefined>;
  readonly parts: Uint8Array[];
}

/** A chunk is a view of a buffer that the next chunk overwrites. */
function writeOn({ chunks, parts }: Written): boolean {
  const next = chunks.next();
  if (next.done !== true) parts.push(next.value.slice());
  return next.done !== true;
}

/**
 * Later commands do not change a retained state, even if it is read late or encoded chunk by chunk. The reference is
 * its encoding before any later command.
 */
export function compareHeld(draw: Draw, { start, entries }: History): void {
  const expected = new Map<number, Uint8Array>();
  const encoded = (state: KernelState): Uint8Array => concatBytes(encode(state));
  const check = (position: number, bytes: Uint8Array): void =>
    expect(bytesEqual(bytes, expected.get(position) as Uint8Array), `state ${position}`).toBe(true);
  let state = start;
  expected.set(state.position, encoded(state));
  for (const entry of entries) {
    state = applyBatch(state, [entry]).state;
    expected.set(state.position, encoded(state));
  }
  const held: KernelState[] = [];
  const written: Written[] = [];
  state = start;
  for (let from = 0; from < entries.length;) {
    const to = from + 1 + draw.below(12);
    held.push(state);
    if (draw.chance(0.2)) written.push({ position: state.position, chunks: encodeChunks(state), parts: [] });
    if (draw.chance(0.2)) state = branchOf(state);
    // Apply the next commands tentatively, and discard the result.
    if (draw.chance(0.1)) applyBatch(state, entries.slice(from, to));
    state = applyBatch(state, entries.slice(from, to)).state;
    from = to;
    for (const each of written) writeOn(each);
    const old = draw.oneOf(held);
    if (draw.chance(0.2)) check(old.position, encoded(old));
  }
  for (const each of written) {
    while (writeOn(each)) continue;
    check(each.position, concatBytes(each.parts));
  }
  for (const old of draw.chance(0.5) ? held : held.reverse()) {
    check(old.position, encoded(old));
    expectSound(old);
  }
}
