import { assert, type Prepare } from '@kimberlite/base';
import { blockBytes, fileName, isZero, type Location, recordBytes, recordBytesMax } from '../format/layout.ts';
import type { Found, Repaired, Scrub } from './scrub-step.ts';
import { blocksOf, clearBlocks, clearFreeBlocks, type Range, rangeOf } from './scrub-unused.ts';
import { type ScanVisitor, scanWindow } from '../recovery/log-file-scan.ts';
import { readTolerant } from '../tolerant-read.ts';

/** Bytes of a log file read at once; the largest record fits. Checking them takes a few milliseconds. */
export const windowBytes: number = recordBytesMax;
assert(windowBytes % blockBytes === 0, 'a scrub window is block-aligned');

/**
 * Checks a window of the written part of a log file. If the last record extends beyond the window, `checkedBytes` ends
 * before that record.
 */
export function scrubRecords(
  scrub: Scrub,
  logFile: number,
  { offset, lengthBytes }: Range,
  done: (checkedBytes: number, found: readonly Found[]) => void,
): void {
  const { disk, geometry } = scrub;
  readTolerant(disk, fileName('segment', logFile), offset, lengthBytes, (read) => {
    if (scrub.isStopped()) return;
    if (!read.ok) {
      // The file was trimmed meanwhile, or truncated by another process.
      const rest = { offset, lengthBytes: geometry.segmentBytes - offset };
      if (read.error.code === 'short' || read.error.code === 'missing') noteLost(scrub, logFile, rest, new Set());
      return done(rest.lengthBytes, []);
    }
    const { checkedBytes, unwanted, relocated } = checkWindow(scrub, logFile, offset, read.value);
    const blocks = unwanted.flatMap(blocksOf);
    const clear = (): void => clearBlocks(scrub, logFile, blocks, (found) => done(checkedBytes, found));
    if (relocated.length === 0) return clear();
    awaitRelocation(scrub, relocated, writesAwaitedMax, clear);
  });
}

function checkWindow(
  scrub: Scrub,
  logFile: number,
  offset: number,
  window: Uint8Array,
): { readonly checkedBytes: number; readonly unwanted: readonly Range[]; readonly relocated: readonly number[] } {
  const { disk, identity, geometry, index } = scrub;
  const unwanted: Range[] = [];
  const relocated: number[] = [];
  const intact = new Set<number>();
  let intactBytes = 0;
  const visitor: ScanVisitor = {
    claim: () => null,
    onDamage: (damage) => void unwanted.push(damage),
    onRecord: (prepare, place, paddingZero) => {
      const { op } = prepare.header;
      intact.add(place.offset);
      intactBytes += recordBytes(place.lengthBytes);
      if (scrub.lost.has(op)) return;
      const hasNoSlot = op >= index.lowest && index.place(op) === null;
      if (!paddingZero || hasNoSlot) unwanted.push(rangeOf(place));
      if (!paddingZero && relocate(scrub, prepare, place)) relocated.push(op);
    },
  };
  const scan = { disk, logFile, sizeBytes: geometry.segmentBytes, identity, visitor };
  const checkedBytes = scanWindow(scan, window, offset) || blockBytes;
  if (intactBytes < checkedBytes) noteLost(scrub, logFile, { offset, lengthBytes: checkedBytes }, intact);
  return { checkedBytes, unwanted, relocated };
}

/** Records as lost the indexed prepares that begin in the range and were not found intact there. */
function noteLost({ index, lost }: Scrub, logFile: number, range: Range, intact: ReadonlySet<number>): void {
  for (const { op, place } of index.inLogFile(logFile)) {
    const isInRange = place.offset >= range.offset && place.offset < range.offset + range.lengthBytes;
    if (isInRange && !intact.has(place.offset)) lost.add(op, index.id(op), place);
  }
}

/**
 * Repairs damaged padding by appending its prepare again, which leaves the old record unused. Rewriting the padding is
 * unsafe: it shares a block with the prepare, so a torn write could destroy an acknowledged op. If the disk is short of
 * space, the repair is skipped, to leave the space for new ops.
 */
function relocate({ index, commit, files }: Scrub, prepare: Prepare, place: Location): boolean {
  const { op, id } = prepare.header;
  const held = index.holds(op, id) ? index.place(op) : null;
  if (held?.segment !== place.segment || held.offset !== place.offset) return false;
  if (commit.isPending(op) || files.lowOnSpace) return false;
  commit.relocate(prepare);
  return true;
}

/**
 * The most group commits for which a step waits while prepares are relocated. If that takes longer, as on a full disk,
 * the next pass clears their old records.
 */
const writesAwaitedMax = 4;

function awaitRelocation(scrub: Scrub, ops: readonly number[], writesLeft: number, done: () => void): void {
  const { commit } = scrub;
  if (writesLeft === 0 || !ops.some((op) => commit.isPending(op))) return done();
  commit.pause((resume) => {
    resume();
    awaitRelocation(scrub, ops, writesLeft - 1, done);
  });
}

/** Checks a window after the end of the log. Appends may reach it meanwhile. */
export function scrubFreeSpace(scrub: Scrub, logFile: number, window: Range, done: Repaired): void {
  const { offset, lengthBytes } = window;
  readTolerant(scrub.disk, fileName('segment', logFile), offset, lengthBytes, (read) => {
    if (scrub.isStopped()) return;
    if (!read.ok || isZero(read.value)) return done([]);
    const nonZero = blocksOf(window).filter((at) => !isZero(read.value, at - offset, at - offset + blockBytes));
    clearFreeBlocks(scrub, logFile, nonZero, done);
  });
}
