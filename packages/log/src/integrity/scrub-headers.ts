import { ok } from '@kimberlite/base';
import { eachInTurn } from '../completion.ts';
import { decodeHeaderRecord } from '../format/header-record.ts';
import { fileName, headerPlace, headerRecordBytes, isZero, recordBytes } from '../format/layout.ts';
import { decodeRecord } from '../format/record.ts';
import type { Found, Repaired, Scrub } from './scrub-step.ts';
import { clearSlots } from './scrub-unused.ts';
import { readTolerant } from '../tolerant-read.ts';

/** Checks `count` slots of one headers file, from that of op `first`: each agrees with the index, or is zero. */
export function scrubHeaders(scrub: Scrub, first: number, count: number, done: Repaired): void {
  const { sequence, offset } = headerPlace(scrub.geometry, first);
  const file = fileName('headers', sequence);
  const ops = Array.from({ length: count }, (_, i) => first + i);
  // Note which records are durable before reading, because the read may miss records that are written meanwhile.
  const recorded = ops.filter((op) => isRecorded(scrub, op));
  readTolerant(scrub.disk, file, offset, count * headerRecordBytes, (read) => {
    if (scrub.isStopped()) return;
    if (!read.ok) return done([]);
    const slot = (op: number): Uint8Array =>
      read.value.subarray((op - first) * headerRecordBytes, (op - first + 1) * headerRecordBytes);
    const nonZero = isZero(read.value) ? [] : ops.filter((op) => !isZero(slot(op)));
    const found: Found[] = [];
    eachInTurn<number, never>(
      recorded.filter((op) => !agreesWithIndex(scrub, op, slot(op))),
      (op, next) =>
        rewriteRecord(scrub, op, (mended) => {
          if (mended) found.push({ kind: 'header-record', file, op, mended });
          next(ok(undefined));
        }),
      () => clearSlots(scrub, file, nonZero, (cleared) => done([...found, ...cleared])),
    );
  });
}

/** Whether the op's header record is durable, and so must agree with the index. */
function isRecorded(scrub: Scrub, op: number): boolean {
  return scrub.index.place(op) !== null && !scrub.commit.isPending(op);
}

/**
 * Whether a header record matches the index. It counts as matching if the index has no entry for the op, or the record
 * is being written.
 */
function agreesWithIndex(scrub: Scrub, op: number, bytes: Uint8Array): boolean {
  const { index, identity } = scrub;
  const place = index.place(op);
  if (place === null || !isRecorded(scrub, op)) return true;
  const record = decodeHeaderRecord(bytes, op, identity);
  if (record.state !== 'header' || !index.holds(op, record.header.id)) return false;
  return record.place.segment === place.segment && record.place.offset === place.offset;
}

/** Rewrites a header record from its prepare. If the prepare is damaged too, the next pass finds that. */
function rewriteRecord(scrub: Scrub, op: number, done: (mended: boolean) => void): void {
  const { index, disk, identity, commit } = scrub;
  const place = index.place(op);
  if (place === null) return done(false);
  disk.read(fileName('segment', place.segment), place.offset, recordBytes(place.lengthBytes), (read) => {
    if (scrub.isStopped()) return;
    const prepare = read.ok ? decodeRecord(read.value, place, identity) : null;
    const isStill = prepare !== null && index.holds(op, prepare.header.id) && !commit.isPending(op);
    if (!isStill || index.place(op)?.offset !== place.offset) return done(false);
    commit.rewriteHeader(prepare, place, () => done(true));
  });
}
