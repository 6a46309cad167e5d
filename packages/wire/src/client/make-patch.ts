// Finds what a result has in common with the previous one. It compares bytes, so it serves rows and a function's JSON
// alike, wherever a row was added, changed, moved or removed. The time is linear in the lengths.
//
// As in rsync, the previous result is indexed in blocks, and a rolling hash looks for them at every offset of the new one.

import { crc32 } from '@kimberlite/base';
import { pack } from '../encoding/msgpack.ts';
import { patchMarker } from './apply-patch.ts';

/** The length of an indexed block, and of the shortest range that is copied. */
const blockBytes = 16;
/** The most bytes that a range and the header of the bytes before it take in a patch. */
const rangeBytes = 16;
/** The most bytes of a patch besides its ranges and its new bytes. */
const headerBytes = 16;

const multiplier = 0x0100_0193;
/** The weight of the byte that leaves a block's hash. */
const leaving = /* @__PURE__ */ Array.from({ length: blockBytes }).reduce<number>((n) => Math.imul(n, multiplier), 1);

function hashAt(bytes: Uint8Array, at: number): number {
  let hash = 0;
  for (let i = at; i < at + blockBytes; i++) hash = (Math.imul(hash, multiplier) + (bytes[i] as number)) | 0;
  return hash;
}

const slotOf = (hash: number, shift: number): number => Math.imul(hash, 0x9e37_79b1) >>> shift;

/** The end offset of a block for each slot, or 0. At least half of the slots are free. */
function indexBlocks(bytes: Uint8Array, shift: number): number[] {
  const ends = new Array<number>(2 ** (32 - shift)).fill(0);
  for (let end = blockBytes; end <= bytes.length; end += blockBytes)
    ends[slotOf(hashAt(bytes, end - blockBytes), shift)] = end;
  return ends;
}

/** For how many bytes `a` from `inA` on equals `b` from `inB` on. */
function equalLength(a: Uint8Array, inA: number, b: Uint8Array, inB: number): number {
  const lengthMax = Math.min(a.length - inA, b.length - inB);
  let length = 0;
  while (length < lengthMax && a[inA + length] === b[inB + length]) length++;
  return length;
}

/** A patch from which `applyPatch` rebuilds `next`. Null if it might take more than `bytesMax`. */
export function makePatch(previous: Uint8Array, next: Uint8Array, bytesMax: number): Uint8Array | null {
  const shift = Math.clz32(1 + (2 * previous.length) / blockBytes);
  const blockEnds = indexBlocks(previous, shift);
  const parts: (Uint8Array | readonly [from: number, to: number])[] = [];
  let freeBytes = bytesMax - headerBytes;
  /** The parts hold `next` up to here. */
  let done = 0;
  let hash = hashAt(next, 0);
  for (let at = 0; at + blockBytes <= next.length && at - done <= freeBytes + 2 * blockBytes;) {
    const found = (blockEnds[slotOf(hash, shift)] as number) - blockBytes;
    const end = found < 0 ? at : at + equalLength(previous, found, next, at);
    if (end < Math.max(at, done) + blockBytes) {
      const dropped = Math.imul(next[at] as number, leaving);
      hash = (Math.imul(hash, multiplier) - dropped + (next[at + blockBytes] ?? 0)) | 0;
      at += 1;
      continue;
    }
    const distance = found - at;
    let start = Math.max(at, done);
    while (start > done && start + distance > 0 && previous[start + distance - 1] === next[start - 1]) start--;
    if (start > done) parts.push(next.subarray(done, start));
    parts.push([start + distance, end + distance]);
    freeBytes -= start - done + rangeBytes;
    done = end;
    // Go on with the first block that includes the differing byte. In a list of similar rows, it may be the only one
    // that tells them apart.
    at = end - blockBytes + 1;
    if (end < next.length) hash = hashAt(next, at);
  }
  if (next.length - done > freeBytes) return null;
  if (done < next.length) parts.push(next.subarray(done));
  const packed = pack([crc32(next), ...parts]);
  const patch = new Uint8Array(1 + packed.length);
  patch[0] = patchMarker;
  patch.set(packed, 1);
  return patch;
}
