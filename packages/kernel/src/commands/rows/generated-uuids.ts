import { Digest, PackedWriter, tenantKey, zeroDigest } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { OrderedMap } from '../../storage/collections/ordered-map.ts';

// A generated uuid has version 7 of RFC 9562:
//   48 bits: milliseconds · 4: version · 12: fraction of a millisecond · 2: variant · 30: counter · 32: hash
// The time is the op's, and no two ops share one. The counter numbers the tenant's uuids in the op, so they never
// repeat, and sort in the order of their inserts. It starts at a hash, which like the last 32 bits tells tenants apart.
//
// A fork must generate the same uuids as the log. It knows the op and all of the tenant's commands in it, but not the
// commands of other tenants, nor before protocol version 4 its positions, so those play no part.

const input = new PackedWriter(64);
const hash = new Digest();

const variant = 0x8000_0000;
/** The counter starts in the lower half of its range. The upper half is far more than an op can use. */
const counterStartMask = 0x1fff_ffff;

/**
 * Hashes the op, the tenant and `count`, the number of a uuid within the op. A `count` of -1 gives the hash from which
 * the uuid counter starts.
 */
function hashOf({ timestamp, op }: Draft, tenantId: number, count: number): number {
  input.reset().i64(timestamp);
  input.i64(op);
  input.i64(tenantId);
  input.i64(count);
  input.hash(hash, zeroDigest);
  return hash.a >>> 0;
}

/**
 * A reused buffer for the character codes of a uuid. `String.fromCharCode` turns it into a flat string, which is faster
 * to build and to read than a concatenated one.
 */
const units = Array.from('00000000-0000-7000-0000-000000000000', (character) => character.charCodeAt(0));

/** Writes the lowest digits of a value, eight at most. */
function writeHex(at: number, digits: number, value: number): void {
  for (let i = 0; i < digits; i++) units[at + digits - 1 - i] = '0123456789abcdef'.charCodeAt((value >>> (4 * i)) & 15);
}

/** The number of uuids that the tenant has generated in this op. */
export const uuidCount = (draft: Draft, tenantId: number): number => draft.uuidCounts?.get(tenantKey(tenantId)) ?? 0;

export function setUuidCount(draft: Draft, tenantId: number, count: number): void {
  draft.context.mutationWriter?.counter('', count);
  draft.uuidCounts = (draft.uuidCounts ?? OrderedMap.empty<number>()).set(tenantKey(tenantId), count, draft.edit);
}

/** Generates the tenant's next uuid. A rollback resets the counter, so the same uuid can then be generated again. */
export function nextUuid(draft: Draft, tenantId: number): string {
  const count = uuidCount(draft, tenantId);
  setUuidCount(draft, tenantId, count + 1);
  const ms = Math.floor(draft.timestamp / 1000);
  const counter = variant + (hashOf(draft, tenantId, -1) & counterStartMask) + count;
  writeHex(0, 8, Math.floor(ms / 0x1_0000));
  writeHex(9, 4, ms);
  writeHex(15, 3, Math.floor(((draft.timestamp % 1000) * 0x1000) / 1000));
  writeHex(19, 4, counter >>> 16);
  writeHex(24, 4, counter);
  writeHex(28, 8, hashOf(draft, tenantId, count));
  return Reflect.apply(String.fromCharCode, null, units);
}
