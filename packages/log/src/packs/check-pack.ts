import type { Segment } from '@kimberlite/base';
import { decodePackRecord } from '../format/pack-file.ts';
import { attempt, type Job, waitFor } from './jobs.ts';
import { readIndex } from './load-pack.ts';
import { gapName, type Pack } from './pack.ts';
import type { PackFiles } from './pack-files.ts';

/**
 * Reads ascending entries of a pack with one call. Returns the intact ones by entry, and records the damage in `pack`.
 */
export function* readEntries(files: PackFiles, pack: Pack, entries: readonly number[]): Job<Map<number, Segment>> {
  const segments = new Map<number, Segment>();
  const [first, last] = [entries[0], entries.at(-1)];
  if (first === undefined || last === undefined) return segments;
  const from = pack.start(first);
  const window = yield* attempt<Uint8Array>((done) =>
    files.disk.read(pack.file, from, pack.start(last + 1) - from, done),
  );
  for (const entry of entries) {
    const name = pack.name(entry);
    const record = window.ok ? decodePackRecord(window.value, pack.start(entry) - from, files.hasher) : null;
    if (record?.name === name) {
      pack.damaged.delete(entry);
      segments.set(entry, record);
      continue;
    }
    // Read the segment on its own. It may be intact, with the damage in its frame or in another record.
    const bytes = yield* waitFor<Uint8Array | null>((done) => files.readPlace({ pack, entry }, done));
    if (bytes === null) continue;
    segments.set(entry, { name, bytes });
    if (window.ok) pack.malformedAt ??= pack.start(entry);
  }
  return segments;
}

/** The entries from `first` until `end` that hold a segment. */
export const entriesBetween = (pack: Pack, first: number, end: number): number[] =>
  Array.from({ length: end - first }, (_, i) => first + i).filter(
    (entry) => pack.malformedAt === null || pack.name(entry) !== gapName,
  );

/** Checks the records from `first` that fit `bytesMax`, and after the last record the index. Returns the next entry. */
export function* checkPack(files: PackFiles, pack: Pack, first: number, bytesMax: number): Job<number> {
  const end = Math.min(pack.count, pack.endOfWindow(first, bytesMax));
  yield* readEntries(files, pack, entriesBetween(pack, first, end));
  if (end < pack.count) return end;
  const size = yield* attempt<number>((done) => files.disk.size(pack.file, done));
  const index = size.ok && size.value === pack.sizeBytes ? yield* readIndex(files, pack.file, size.value) : null;
  if (index === null) pack.malformedAt ??= pack.start(pack.count);
  return end;
}
