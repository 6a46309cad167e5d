import type { FileRecord, RecordSource } from '../files/field.ts';

/**
 * The most key hashes that are held in memory, at 8 bytes each. A file with more rows is read in several passes, each
 * of which checks a different subset of the hashes.
 */
const hashesPerPassMax = 2_097_152;
/**
 * The most repeated hashes whose actual keys are compared. A few suffice, because almost every repeated hash is a real
 * duplicate.
 */
const suspectsMax = 1_024;

export interface Duplicate {
  readonly key: string;
  readonly firstLine: number;
  readonly line: number;
}

type KeyOf = (record: FileRecord) => string;

/** A 53-bit hash (cyrb53). */
function hashOf(text: string): number {
  let a = 0xdeadbeef;
  let b = 0x41c6ce57;
  for (let i = 0; i < text.length; i++) {
    a = Math.imul(a ^ text.charCodeAt(i), 2654435761);
    b = Math.imul(b ^ text.charCodeAt(i), 1597334677);
  }
  a = Math.imul(a ^ (a >>> 16), 2246822507) ^ Math.imul(b ^ (b >>> 13), 3266489909);
  b = Math.imul(b ^ (b >>> 16), 2246822507) ^ Math.imul(a ^ (a >>> 13), 3266489909);
  return 2 ** 32 * (b & 0x1fffff) + (a >>> 0);
}

function repeatedIn(hashes: Float64Array): ReadonlySet<number> {
  const repeated = new Set<number>();
  hashes.sort();
  for (let i = 1; i < hashes.length && repeated.size < suspectsMax; i++) {
    if (hashes[i] === hashes[i - 1]) repeated.add(hashes[i] ?? 0);
  }
  return repeated;
}

async function confirm(source: RecordSource, keyOf: KeyOf, suspects: ReadonlySet<number>): Promise<Duplicate | null> {
  const lines = new Map<string, number>();
  for await (const records of source.read()) {
    for (const record of records) {
      const key = keyOf(record);
      if (!suspects.has(hashOf(key))) continue;
      const firstLine = lines.get(key);
      if (firstLine !== undefined) return { key, firstLine, line: record.line };
      lines.set(key, record.line);
    }
  }
  return null;
}

/** Finds two of a file's `rows` with the same key, in bounded memory. */
export async function findDuplicate(
  source: RecordSource,
  rows: number,
  keyOf: KeyOf,
  hashesMax = hashesPerPassMax,
): Promise<Duplicate | null> {
  const passes = Math.ceil(rows / hashesMax);
  // Allow about 10% more hashes than a pass expects. Only duplicate keys can overflow that margin, and then the hashes
  // that fit already include a duplicate.
  const hashes = new Float64Array(Math.min(rows, Math.ceil(hashesMax * 1.1) + 1_024));
  for (let pass = 0; pass < passes; pass++) {
    let count = 0;
    for await (const records of source.read()) {
      for (const record of records) {
        const hash = hashOf(keyOf(record));
        if (hash % passes === pass && count < hashes.length) hashes[count++] = hash;
      }
    }
    const suspects = repeatedIn(hashes.subarray(0, count));
    const duplicate = suspects.size === 0 ? null : await confirm(source, keyOf, suspects);
    if (duplicate !== null) return duplicate;
  }
  return null;
}
