import { err, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/language';
import { tenantKey } from '@kimberlite/language/packed';
import { changeEnd, type FullChunk, shapesOf } from '../history/change-chunk.ts';
import { MutationWriter } from '../history/change-codec.ts';
import { type ChangeLog, changeLogPlain, chunksOf } from '../history/change-log.ts';
import { foreignCursor, partUnavailable } from '../rejections/reject-copy.ts';
import { firstSequence, lastSequence } from '../schema/journal.ts';
import { findMoveTable } from '../schema/move-tables.ts';
import { firstCursor, parseCursor } from '../schema/part-cursor.ts';
import { findTenant, type KernelState } from '../state/state.ts';
import { readRevocations } from './copy-revocations.ts';
import { carriedTenant, moveDigest } from './move-digest.ts';
import { partBytesDefault, PartWriter, partWork } from './part-writer.ts';
import { readOutcomes } from './read-outcomes.ts';
import { TablesReader } from './read-tables.ts';

// Each function that takes a `PartWriter` adds what the copy lacks of one kind of data, and returns whether all of that
// fitted.

export interface PartRead {
  readonly part: Uint8Array;
  /** The copy's cursor once the part is stored. */
  readonly cursor: string;
  /** Whether the copy then equals the state that was read. */
  readonly isCurrent: boolean;
  /** The `moveDigest` of the state that the part was read from, or null unless `isCurrent`. */
  readonly digest: string | null;
  /** Whether the copy only waits for the build of an index, a projection or an alteration. */
  readonly isBuilding: boolean;
  readonly copiedRows: number;
  readonly totalRows: number;
  /** Entries of the journal after the cursor. */
  readonly pendingChanges: number;
}

function readChunk(out: PartWriter, writer: MutationWriter, chunk: FullChunk): boolean {
  const shapes = shapesOf(chunk);
  let skips = out.cursor.changes;
  for (const { content, count } of chunk.blocks) {
    if (skips >= count) {
      skips -= count;
      continue;
    }
    const { block, length } = content.get();
    for (let at = 0; at < length; at = changeEnd(block.data, at)) {
      if (skips-- > 0) continue;
      if (out.isFull) return false;
      const body = out.begin('change');
      const keyAt = body.beginLength();
      writer.key(body, block.data, at);
      body.endLength(keyAt);
      const { shapeCount } = writer;
      writer.value(body, shapes, block.data, at);
      if (!out.end(partWork.change + (writer.shapeCount - shapeCount) * partWork.shape)) return false;
      out.cursor.changes += 1;
    }
  }
  return true;
}

/**
 * Adds the tenant's history to a part. If the source has meanwhile trimmed chunks beyond the cursor, copying continues
 * at the oldest retained chunk.
 */
function readHistory(out: PartWriter, log: ChangeLog | undefined): boolean {
  if (log === undefined) return true;
  const { cursor } = out;
  const writer = new MutationWriter();
  out.header('log', changeLogPlain(log));
  let above = Math.max(cursor.chunkAbove, log.floor);
  for (const chunk of chunksOf(log, above)) {
    if (above > cursor.chunkAbove) [cursor.chunkAbove, cursor.changes] = [above, 0];
    if (!readChunk(out, writer, chunk)) return false;
    above = chunk.lastPosition;
  }
  return true;
}

/**
 * Reads the next part of a leaving tenant's copy, from any state that is not behind the cursor. The part ends after
 * about `bytesMax`, and always fits a request. With `hidesSubjects` it has no revoked subject's name, which needs
 * protocol version 5 at the target. With `keepsShares` its outcomes name their shares, which needs version 6. It throws
 * only `SegmentUnavailable`.
 */
export function readPart(
  state: KernelState,
  tenantId: number,
  from: string | null,
  bytesMax = partBytesDefault,
  hidesSubjects = false,
  keepsShares = false,
): Result<PartRead, KernelError> {
  const cursor = from === null ? firstCursor() : parseCursor(from);
  if (cursor === undefined) return err(foreignCursor(tenantId));
  const tenant = findTenant(state, tenantId);
  const journal = findMoveTable(state, '$journal', tenantId);
  if (tenant?.move?.phase !== 'leaving' || journal === undefined || cursor.position > state.position)
    return err(partUnavailable(tenantId));
  const { since } = tenant.move;
  const last = lastSequence(journal);
  if (from !== null && (cursor.since !== since || cursor.sequence > last)) return err(foreignCursor(tenantId));
  [cursor.since, cursor.position] = [since, state.position];
  const window = state.idempotency.get(tenantKey(tenantId));
  // If the journal no longer reaches back to the cursor, copy all outcomes again: its lost entries may have recorded
  // evictions.
  if (cursor.sequence < firstSequence(journal) && (window?.shares.keys ?? 0) > 0) cursor.outcomePosition = 0;
  const out = new PartWriter(cursor, bytesMax);
  const tables = new TablesReader(state, tenantId, out);
  out.header('tenant', carriedTenant(state, tenant));
  // Copy the changed rows that the journal lists first, so that the journal stays short. Copy outcomes and history
  // after the tables, because the source keeps trimming them, so copying them early would be wasted.
  const hasAll =
    tables.readJournal(journal) &&
    tables.readScan() &&
    readOutcomes(out, window, keepsShares) &&
    readHistory(out, state.changes.get(tenantKey(tenantId))) &&
    readRevocations(out, state.revocations, tenantId, hidesSubjects);
  const isCurrent = hasAll && !tables.isBuilding;
  return ok({
    ...out.finish(from, isCurrent),
    isCurrent,
    digest: isCurrent ? moveDigest(state, tenantId) : null,
    isBuilding: hasAll && tables.isBuilding,
    copiedRows: tables.copiedRows,
    totalRows: tenant.rows,
    pendingChanges: last - cursor.sequence,
  });
}
