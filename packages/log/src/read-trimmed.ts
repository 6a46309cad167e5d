import { ok, pipelineMax, type Prepare, type PrepareHeader } from '@kimberlite/base';
import { together } from './completion.ts';
import { decodeHeaderRecord, type HeaderRecord } from './format/header-record.ts';
import { fileName, headerPlace, headerRecordBytes, recordBytes } from './format/layout.ts';
import { decodeRecord } from './format/record.ts';
import { attempt, type Job, waitFor } from './packs/jobs.ts';
import type { TrimmedFilesOptions } from './trimmed-files.ts';

export interface TrimmedRead {
  readonly first: number;
  readonly opsMax: number;
  /** The read ends with the prepare that reaches this size. */
  readonly bytesMax: number;
  /** Whether the caller knows this prepare to be committed. */
  readonly isCommitted: (header: PrepareHeader) => boolean;
}

type Files = Pick<TrimmedFilesOptions, 'disk' | 'geometry' | 'identity'>;
type Recorded = Extract<HeaderRecord, { state: 'header' }>;

/**
 * Reads committed prepares through their header records, since trimmed ops have left the index. The result ends before
 * the first that is deleted, damaged or not provably committed.
 */
export function* readTrimmed(files: Files, wanted: TrimmedRead): Job<readonly Prepare[]> {
  const chain = yield* readChain(files, wanted.first, wanted.opsMax + pipelineMax);
  // State sync can leave prepares that a later view replaced, so each must be proved committed. Either the caller knows
  // a later prepare to be committed, or `pipelineMax` ops follow it, which no primary prepares on top of an uncommitted
  // op.
  const known = chain.findLastIndex(({ header }) => wanted.isCommitted(header)) + 1;
  const committed = Math.max(chain.length - pipelineMax, known);
  const batch: Recorded[] = [];
  let bytes = 0;
  for (const record of chain.slice(0, Math.min(committed, wanted.opsMax))) {
    if (bytes < wanted.bytesMax) batch.push(record);
    bytes += record.place.lengthBytes;
  }
  return batch.length === 0 ? [] : yield* waitFor<readonly Prepare[]>((done) => readPrepares(files, batch, done));
}

/** Up to `count` header records from op `first` on, as far as each names the one before as its parent. */
function* readChain({ disk, geometry, identity }: Files, first: number, count: number): Job<readonly Recorded[]> {
  const chain: Recorded[] = [];
  while (chain.length < count) {
    const from = first + chain.length;
    const { sequence, offset } = headerPlace(geometry, from);
    const slots = Math.min(count - chain.length, sequence * geometry.headerSlots - from + 1);
    const read = yield* attempt<Uint8Array>((done) =>
      disk.read(fileName('headers', sequence), offset, slots * headerRecordBytes, done),
    );
    if (!read.ok) return chain;
    for (let i = 0; i < slots; i++) {
      const slot = read.value.subarray(i * headerRecordBytes, (i + 1) * headerRecordBytes);
      const [record, previous] = [decodeHeaderRecord(slot, from + i, identity), chain.at(-1)];
      if (record.state !== 'header') return chain;
      if (previous !== undefined && record.header.parent !== previous.header.id) return chain;
      chain.push(record);
    }
  }
  return chain;
}

function readPrepares({ disk, identity }: Files, batch: readonly Recorded[], done: (read: Prepare[]) => void): void {
  const prepares: Prepare[] = [];
  let intact = batch.length;
  together<never>(
    batch.map(({ header, place }, i) => (next) => {
      disk.read(fileName('segment', place.segment), place.offset, recordBytes(place.lengthBytes), (read) => {
        const prepare = read.ok ? decodeRecord(read.value, place, identity) : null;
        if (prepare?.header.id === header.id) prepares[i] = prepare;
        else intact = Math.min(intact, i);
        next(ok(undefined));
      });
    }),
    () => done(prepares.slice(0, intact)),
  );
}
