import { assert } from '@kimberlite/base';
import type { Effect } from '@kimberlite/language';
import { changeBytesMax, changeBytesPerTenantDefault, elasticHistory, trimmedChunksMax } from '@kimberlite/language';
import { Digest, tenantKey, zeroDigest } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { copyChangeLog } from '../../draft/mutable-copies.ts';
import {
  ChangeView,
  type FullChunk,
  hasDifference,
  keyEnd,
  type RowChange,
  wholeChangeBytes,
} from '../../history/change-chunk.ts';
import {
  appendChange,
  type ChangeLog,
  changeLogPlain,
  closeChunk,
  emptyChangeLog,
  historyBytes,
  startsChunk,
} from '../../history/change-log.ts';
import { chunksAbove, treeAbove } from '../../history/chunk-tree.ts';
import { examinedChunksMax, needsExamining, withTrimmed } from '../../history/trimmed-channels.ts';
import { digestEntity, part } from '../../rows/entry-hash.ts';
import { isInternalTable, readyActionsTable, signOutsTable } from '../../rows/internal-tables.ts';
import { noteChangedRow } from '../../schema/journal.ts';
import { type SignOutCells, withSignOut } from '../../state/sign-outs.ts';
import { effectiveBudgetBytes, type TableState } from '../../state/state.ts';
import { forkBranch } from '../../storage/collections/ordered-map.ts';
import type { RecordAt } from '../../storage/pages/page-tree.ts';

// How commands add to the change logs and trim them.

const entity = new Digest();

export function digestLog(draft: Draft, log: ChangeLog, how: 'add' | 'subtract'): void {
  digestEntity(entity, part.changes, tenantKey(log.tenantId), changeLogPlain(log));
  draft.digest[how](entity);
  draft.digest[how](log.link);
}

/** The log as this draft may change it. */
export function ownLog(draft: Draft, tenantId: number): ChangeLog {
  const last = draft.lastLog;
  const own =
    last?.tenantId === tenantId && (last.edit === draft.edit || draft.takesOver(last, copyChangeLog))
      ? last
      : findOwnLog(draft, tenantId);
  draft.lastLog = own;
  return own;
}

function findOwnLog(draft: Draft, tenantId: number): ChangeLog {
  const key = tenantKey(tenantId);
  const found = draft.changes.get(key);
  if (found !== undefined && found.edit === draft.edit) return found;
  const created = draft.tenant(tenantId)?.created;
  assert(created !== undefined, 'the owning tenant exists');
  const own = found === undefined ? emptyChangeLog(tenantId, created, draft.edit) : copyChangeLog(found, draft.edit);
  if (found === undefined) digestLog(draft, own, 'add');
  draft.changes = draft.changes.set(key, own, draft.edit);
  return own;
}

/** The change that reports a dropped table. */
export const tableDropped: RowChange = {
  key: '',
  before: null,
  after: null,
  beforeHash: zeroDigest,
  afterHash: zeroDigest,
};

/** The location in history of an update's old row, if it was stored as a difference from the new row. */
type Difference = RecordAt | undefined;

/** Stores and emits a change that the current command has made. Timers and actions have no history. */
export function recordChange(draft: Draft, table: TableState, change: RowChange, textWork = 0): Difference {
  if (table.name === signOutsTable && change.after !== null)
    draft.revocations = withSignOut(draft.revocations, (change.after.cells as SignOutCells)[1]);
  const phase = draft.tenant(table.tenantId)?.move?.phase;
  // Record no history for a tenant that is arriving in a move, because its history is copied from the source.
  if (phase === 'arriving') return undefined;
  if (phase === 'leaving') noteChangedRow(draft, table, change.key, textWork);
  if (!isInternalTable(table.name)) return storeChange(draft, table, change, null);
  if (table.name === readyActionsTable && change.after !== null)
    draft.emit({ type: 'BroadcastMessage', topic: `actions/${table.tenantId}`, position: draft.position });
  return undefined;
}

const valueBytes = (row: RowChange['after']): number => (row === null ? 0 : row.to - row.from);

/** Stores a change. It is announced by `effect`, or else by its own WriteToLog. */
export function storeChange(
  draft: Draft,
  { tenantId, name, columns }: Pick<TableState, 'tenantId' | 'name' | 'columns'>,
  change: RowChange,
  effect: Effect | null,
): Difference {
  draft.counters.changedRowBytes += valueBytes(change.before) + valueBytes(change.after);
  // On a fork, only count the change, because nothing reads a fork's history.
  if (draft.edit.branch === forkBranch)
    return void draft.countChange(change.after?.countedBytes(draft.accounting) ?? 0);
  const log = ownLog(draft, tenantId);
  const bytesBefore = historyBytes(log, draft.accounting);
  const isNewChunk = startsChunk(log, draft.position);
  draft.digest.subtract(log.link);
  const at = appendChange(log, draft, name, columns, change);
  draft.digest.add(log.link);
  draft.changeBytes += historyBytes(log, draft.accounting) - bytesBefore;
  const { shapes, block, length } = log.open;
  draft.counters.changedBytes += length - at;
  if (draft.countChange(wholeChangeBytes(change)))
    draft.emit({ type: 'BroadcastMessage', topic: `changes/${tenantId}`, position: draft.position });
  else draft.emit(effect ?? new ChangeView(tenantId, shapes, block, at));
  if (isNewChunk) applyRetention(draft, log);
  return hasDifference(block.data, at) ? { data: block.data, at: keyEnd(block.data, at) } : undefined;
}

/** Removes the oldest full chunks for as long as `isExcess` holds. */
function trim(draft: Draft, log: ChangeLog, isExcess: (chunk: FullChunk) => boolean): void {
  assert(log.edit === draft.edit, 'a draft trims only its own copy of a change log');
  const chunksMax = draft.accounting === 1 ? Number.POSITIVE_INFINITY : trimmedChunksMax;
  const { floor } = log;
  const chunks: FullChunk[] = [];
  for (const chunk of chunksAbove(log.full, -1)) {
    if (chunks.length === chunksMax || !isExcess(chunk)) break;
    if (chunks.length === 0) digestLog(draft, log, 'subtract');
    chunks.push(chunk);
    log.floor = chunk.lastPosition;
    log.floorLink = chunk.link;
    log.version1Bytes -= chunk.version1Bytes;
    log.version2Bytes -= chunk.version2Bytes;
    draft.changeBytes -= historyBytes(chunk, draft.accounting);
  }
  if (chunks.length === 0) return;
  log.full = treeAbove(log.full, log.floor);
  if (draft.rules.recordsTrimmedChannels) log.trimmed = withTrimmed(log.trimmed, floor, chunks);
  digestLog(draft, log, 'add');
  assert(log.version1Bytes >= log.open.version1Bytes, 'a log has at least its open chunk');
}

/** Whether the default retention keeps a chunk of this age beyond its minimum. The budget can still reclaim it. */
function mayStillBeRead(draft: Draft, log: ChangeLog, ageUs: number): boolean {
  const { recentUs, rewriteUs, bytesPerDataByte, freeBudgetShare, fullBudgetBytes } = elasticHistory;
  const freeBytes = effectiveBudgetBytes(draft) - draft.usedBytes - draft.spareOutcomeBytes;
  if (log.version2Bytes > fullBudgetBytes + freeBudgetShare * freeBytes) return false;
  const rewriteBytes = bytesPerDataByte * (draft.tenant(log.tenantId)?.usedBytes ?? 0);
  return ageUs < recentUs || (ageUs < rewriteUs && log.version2Bytes <= changeBytesPerTenantDefault + rewriteBytes);
}

/**
 * Trims a tenant's history to its retention settings. Under protocol version 1, all tenants also share
 * `changeBytesMax`: while the total exceeds it, a tenant that writes is trimmed down to an equal share.
 */
function applyRetention(draft: Draft, log: ChangeLog): void {
  const { accounting, timestamp } = draft;
  const { retainBytes, retainSeconds } = log;
  const isByAgeOnly = accounting > 1 && retainSeconds !== null;
  const bytesMax = retainBytes ?? (isByAgeOnly ? Number.POSITIVE_INFINITY : changeBytesPerTenantDefault);
  const shareBytes = accounting === 1 ? changeBytesMax / draft.tenants.size : Number.POSITIVE_INFINITY;
  const oldestUs = retainSeconds === null ? 0 : timestamp - retainSeconds * 1_000_000;
  const isElastic = draft.rules.hasElasticHistory && retainBytes === null && retainSeconds === null;
  let examined = 0;
  trim(draft, log, (chunk) => {
    const { lastTimestamp } = chunk;
    const bytes = historyBytes(log, accounting);
    if (isElastic && mayStillBeRead(draft, log, timestamp - lastTimestamp)) return false;
    // Examine at most `examinedChunksMax` chunks in one go. Beyond that, the log could not record exactly which tables
    // and topics have lost changes. Trimming continues when the next chunk starts.
    if (isElastic && needsExamining(chunk) && examined++ >= examinedChunksMax) return false;
    return bytes > bytesMax || (bytes > shareBytes && draft.changeBytes > changeBytesMax) || lastTimestamp < oldestUs;
  });
}

/** Frees at least one chunk of a tenant's history, and more up to `bytes`. Only between commands. */
export function releaseHistory(draft: Draft, tenantId: number, bytes: number): void {
  const log = ownLog(draft, tenantId);
  const bytesMax = draft.changeBytes - bytes;
  if (log.full === null) closeChunk(log);
  trim(draft, log, () => draft.changeBytes > bytesMax);
}

/** Sets how much history a tenant keeps. Under protocol version 1, that takes effect when the next chunk starts. */
export function setRetention(
  draft: Draft,
  tenantId: number,
  { retainBytes, retainSeconds }: Pick<ChangeLog, 'retainBytes' | 'retainSeconds'>,
): void {
  const log = ownLog(draft, tenantId);
  digestLog(draft, log, 'subtract');
  log.retainBytes = retainBytes;
  log.retainSeconds = retainSeconds;
  digestLog(draft, log, 'add');
  if (draft.accounting > 1) applyRetention(draft, log);
}

export function dropChangeLog(draft: Draft, tenantId: number): void {
  const key = tenantKey(tenantId);
  const log = draft.changes.get(key);
  if (log === undefined) return;
  digestLog(draft, log, 'subtract');
  draft.changeBytes -= historyBytes(log, draft.accounting);
  draft.changes = draft.changes.delete(key, draft.edit);
  draft.lastLog = undefined;
}
