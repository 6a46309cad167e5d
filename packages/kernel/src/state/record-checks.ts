import {
  Digest,
  hashBytes,
  isAbsentAt,
  isHashedAt,
  isSameHash,
  keyOffset,
  type Memory,
  valueAt,
  valueEnd,
} from '@kimberlite/language/packed';
import { digestOutcome, OutcomeView } from './outcome-record.ts';

// Compares a record with the hash that follows it.

const fresh = new Digest();
const stored = new Digest();

/** Whether the record's flags and lengths allow its hash to be read. */
function hasHash(data: DataView, at: number): boolean {
  const from = valueAt(data, at);
  if (!isHashedAt(data, at) || isAbsentAt(data, at) || from > data.byteLength) return false;
  const to = valueEnd(data, at);
  return from <= to && to + hashBytes <= data.byteLength;
}

/** `seed` is that of the row's table. */
export function isIntactRow(seed: Digest, data: DataView, at: number): boolean {
  if (!hasHash(data, at)) return false;
  const to = valueEnd(data, at);
  return isSameHash(fresh.hash(seed, data, at + keyOffset, to), stored.read(data, to));
}

export function isIntactOutcome(tenantId: number, memory: Memory, at: number): boolean {
  if (!hasHash(memory.data, at)) return false;
  const outcome = new OutcomeView(memory, at);
  digestOutcome(fresh, tenantId, outcome);
  return isSameHash(fresh, stored.read(memory.data, outcome.to));
}
