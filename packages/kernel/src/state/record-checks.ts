import { hashBytes, isHashedAt, keyOffset, valueAt, valueEnd } from '../pages/record.ts';
import { Digest, isSameHash } from './digest.ts';
import { digestOutcome, type OutcomeView } from './outcome-record.ts';

// Compares a record with the hash that follows it. A damaged length can also make these functions throw.

const fresh = new Digest();
const stored = new Digest();

/** `seed` is that of the row's table. */
export function isIntactRow(seed: Digest, data: DataView, at: number): boolean {
  const to = valueEnd(data, at);
  if (!isHashedAt(data, at) || to < valueAt(data, at) || to + hashBytes > data.byteLength) return false;
  return isSameHash(fresh.hash(seed, data, at + keyOffset, to), stored.read(data, to));
}

export function isIntactOutcome(tenantId: number, outcome: OutcomeView): boolean {
  const { memory, at } = outcome;
  digestOutcome(fresh, tenantId, outcome);
  return isHashedAt(memory.data, at) && isSameHash(fresh, stored.read(memory.data, outcome.to));
}
