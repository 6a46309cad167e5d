import { ok } from '@kimberlite/base';
import { eachInTurn } from '../completion.ts';
import { blockBytes, fileName, headerPlace, headerRecordBytes, type Location, recordBytes } from '../format/layout.ts';
import { overwrite, type Repaired, type Scrub } from './scrub-step.ts';

// Zeroes damage in space that the log does not use. Appends are paused for it, and what is unused is decided during the
// pause, so the zeros never reach a prepare or header record that was written since the damage was read.

export interface Range {
  readonly offset: number;
  readonly lengthBytes: number;
}

export const rangeOf = ({ offset, lengthBytes }: Location): Range => ({
  offset,
  lengthBytes: recordBytes(lengthBytes),
});

/** Offsets of the blocks in a range. */
export const blocksOf = ({ offset, lengthBytes }: Range): number[] =>
  Array.from({ length: lengthBytes / blockBytes }, (_, i) => offset + i * blockBytes);

/**
 * Zeroes the blocks at the given offsets, except those that hold a prepare of the log or a damaged prepare that awaits
 * repair.
 */
export function clearBlocks(scrub: Scrub, logFile: number, blocks: readonly number[], done: Repaired): void {
  if (blocks.length === 0) return done([]);
  clear(scrub, fileName('segment', logFile), blockBytes, () => unusedBlocks(scrub, logFile, blocks), done);
}

function unusedBlocks(scrub: Scrub, logFile: number, blocks: readonly number[]): readonly number[] {
  const { index, lost, superblock } = scrub;
  // Clear nothing until a pending trim is durable, because a restart would still need the prepares that left the index.
  if (superblock.trim.op < index.lowest || logFile < superblock.trim.segment) return [];
  const unused = new Set(blocks);
  for (const place of [...lost.remains(), ...[...index.inLogFile(logFile)].map((held) => held.place)]) {
    // Clear nothing if a damaged prepare's location is unknown, because any damaged block may hold it. Without that
    // evidence, a restart could trust an older prepare of the same op.
    if (place === null) return [];
    if (place.segment === logFile) for (const block of blocksOf(rangeOf(place))) unused.delete(block);
  }
  return [...unused].sort((a, b) => a - b);
}

/**
 * Zeroes the blocks at the given ascending offsets if they are still after the end of the log. No damaged prepare that
 * awaits repair can lie there, because opening the log puts its end after them.
 */
export function clearFreeBlocks(scrub: Scrub, logFile: number, blocks: readonly number[], done: Repaired): void {
  const isFree = (offset: number): boolean => {
    const end = scrub.commit.durableEnd;
    return logFile === end.logFile ? offset >= end.offset : logFile > end.logFile;
  };
  clear(scrub, fileName('segment', logFile), blockBytes, () => blocks.filter(isFree), done);
}

/** Zeroes the header slot of each op in `ops` that has no prepare. `ops` must be ascending. */
export function clearSlots(scrub: Scrub, file: string, ops: readonly number[], done: Repaired): void {
  const { index, lost, geometry } = scrub;
  let unused: readonly number[] = [];
  const select = (): readonly number[] => {
    const above = scrub.unusedAbove();
    unused = ops.filter((op) => op >= index.lowest && index.place(op) === null && (!lost.has(op) || op > above));
    return unused.map((op) => headerPlace(geometry, op).offset);
  };
  clear(scrub, file, headerRecordBytes, select, (found) => {
    for (const op of unused) lost.forget(op);
    done(found);
  });
}

function clear(scrub: Scrub, file: string, unitBytes: number, select: () => readonly number[], done: Repaired): void {
  if (select().length === 0) return done([]);
  scrub.commit.pause((resume) => {
    const runs = runsOf(select(), unitBytes);
    eachInTurn<Range, never>(
      runs,
      ({ offset, lengthBytes }, next) =>
        overwrite(scrub, file, offset, new Uint8Array(lengthBytes), () => next(ok(undefined))),
      () => {
        resume();
        done(runs.map(({ offset }) => ({ kind: 'stray-bytes', file, offset, mended: true })));
      },
    );
  });
}

/** Merges adjacent ranges. An unreadable block then gets a single write; a partial write to it would fail. */
function runsOf(offsets: readonly number[], unitBytes: number): readonly Range[] {
  const runs: { offset: number; lengthBytes: number }[] = [];
  for (const offset of offsets) {
    const last = runs.at(-1);
    if (last !== undefined && last.offset + last.lengthBytes === offset) last.lengthBytes += unitBytes;
    else runs.push({ offset, lengthBytes: unitBytes });
  }
  return runs;
}
