import { assert } from '@kimberlite/base';
import { copyChangeLog } from '../state/mutable-copies.ts';
import { Digest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { changeLogPlain, columnsHash, digestEntity, part } from '../state/entry-digest.ts';
import type { WriteToLog } from '../effect.ts';
import { tenantKey } from '../values/key.ts';
import { changeBytesMax, changeBytesPerTenantDefault, changeChunkBytes, changeOverheadBytes } from '../limits.ts';
import type { Edit } from '../collections/ordered-map.ts';
import { scratch, zeroDigest } from '../codec/packed.ts';
import type { TableState } from '../state/state.ts';
import type { Lanes, StoredRow } from '../values/value.ts';

// Each tenant's changes, oldest first: what `watch` shows and what an audit reads. A change is the very effect that told
// of it, so keeping one costs a place in a list and a hash of fixed-size things: rows bring their own. The hashes are a
// chain, in which the newest link stands for all changes there ever were. Whole chunks go when there are too many.

/** Changes that come and go together. Never changed once it is full. */
export interface ChangeChunk {
  readonly changes: readonly WriteToLog[];
  readonly bytes: number;
  /** The link of its last change. */
  readonly link: Lanes;
}

/** The change log of one tenant. Key: `tenantKey`. */
export interface ChangeLog {
  edit: Edit | null;
  readonly tenantId: number;
  /** What SetRetention says; null: the default. */
  retainBytes: number | null;
  retainSeconds: number | null;
  /** All changes above this position are here. Where nothing has gone yet: the tenant's creation. */
  floor: number;
  /** The link of the last change that went. */
  floorLink: Lanes;
  full: readonly ChangeChunk[];
  /** Grows in place behind `openLength`: an older state sees only its own part, and a rolled back one is not gone on with. */
  open: WriteToLog[];
  openLength: number;
  openBytes: number;
  /** Derived: bytes of all changes that are here. */
  usedBytes: number;
  /** The link of the newest change; it stands for all of them in the hash of the state. */
  readonly link: Digest;
}

export interface Retention {
  readonly retainBytes: number | null;
  readonly retainSeconds: number | null;
}

export function emptyChangeLog(tenantId: number, floor: number, edit: Edit | null): ChangeLog {
  assert(tenantId > 0, 'every change belongs to a tenant');
  return {
    edit,
    tenantId,
    retainBytes: null,
    retainSeconds: null,
    floor,
    floorLink: zeroDigest,
    full: [],
    open: [],
    openLength: 0,
    openBytes: 0,
    usedBytes: 0,
    link: new Digest(),
  };
}

/** Puts a change's link into `link`, which is that of the change before. */
export function linkChange(link: Digest, change: WriteToLog): void {
  scratch.reset().lanes(link);
  scratch.i64(change.position);
  scratch.i64(change.op);
  scratch.i64(change.timestamp);
  scratch.i64(change.session);
  scratch.lanes(columnsHash(change.columns));
  scratch.lanes(change.before ?? zeroDigest);
  scratch.lanes(change.after ?? zeroDigest);
  scratch.codeUnits(change.table);
  scratch.hash(link, zeroDigest);
}

const bytesOf = ({ before, after }: WriteToLog): number =>
  changeOverheadBytes + (before === null ? 0 : before.bytes) + (after === null ? 0 : after.bytes);

/** A change brings its columns along, unless the one before it in its chunk has the same. Equal ones may be different objects. */
function columnsBytes({ columns }: WriteToLog, before: WriteToLog | undefined): number {
  if (before?.columns === columns) return 0;
  const own = columnsHash(columns);
  const last = before && columnsHash(before.columns);
  const isSame = last?.a === own.a && last.b === own.b && last.c === own.c && last.d === own.d;
  return isSame ? 0 : own.bytes;
}

/**
 * Adds a change. True: a chunk became full, and others may have to go. Where chunks end follows from the changes since the
 * last one that went, so a log that was read from a checkpoint has the same ones.
 */
export function appendChange(log: ChangeLog, change: WriteToLog): boolean {
  const last = log.open[log.openLength - 1];
  // A position is never split: who goes on behind one has seen all of it.
  const isFull = last !== undefined && log.openBytes >= changeChunkBytes && change.position > last.position;
  if (isFull) closeChunk(log);
  const bytes = bytesOf(change) + columnsBytes(change, isFull ? undefined : last);
  if (log.open.length !== log.openLength) log.open = log.open.slice(0, log.openLength);
  log.open.push(change);
  log.openLength += 1;
  log.openBytes += bytes;
  log.usedBytes += bytes;
  linkChange(log.link, change);
  return isFull;
}

function closeChunk(log: ChangeLog): void {
  const changes = log.open.length === log.openLength ? log.open : log.open.slice(0, log.openLength);
  log.full = [...log.full, { changes, bytes: log.openBytes, link: log.link.copy() }];
  log.open = [];
  log.openLength = 0;
  log.openBytes = 0;
}

const entity = new Digest();

/** Adds (or takes away) what the state's hash has of a log beyond its changes. */
function digestLog(draft: Draft, log: ChangeLog, how: 'add' | 'subtract'): void {
  digestEntity(entity, part.changes, tenantKey(log.tenantId), changeLogPlain(log));
  draft.digest[how](entity);
  draft.digest[how](log.link);
}

/** The log as this draft may change it. */
function ownLog(draft: Draft, tenantId: number): ChangeLog {
  const last = draft.lastLog;
  if (last !== undefined && last.tenantId === tenantId && last.edit === draft.edit) return last;
  const own = findOwnLog(draft, tenantId);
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

export const changeOf = (before: StoredRow | null, after: StoredRow | null, session: number): WriteToLog['change'] => {
  if (before === null) return after === null ? 'drop' : 'insert';
  if (after !== null) return 'update';
  // Without a client only time takes a row away.
  return session === 0 ? 'expire' : 'delete';
};

/** Tells of a change that the command being applied has made, and keeps it. Without any row: the table went. */
export function recordChange(
  draft: Draft,
  table: TableState,
  key: string,
  before: StoredRow | null,
  after: StoredRow | null,
): void {
  const { position, op, timestamp, session } = draft;
  const { tenantId, name, columns } = table;
  const change: WriteToLog = {
    type: 'WriteToLog',
    position,
    op,
    timestamp,
    session,
    tenantId,
    table: name,
    change: changeOf(before, after, session),
    key,
    columns,
    before,
    after,
  };
  draft.emit(change);
  const log = ownLog(draft, tenantId);
  const bytesBefore = log.usedBytes;
  draft.digest.subtract(log.link);
  const isFull = appendChange(log, change);
  draft.digest.add(log.link);
  draft.changeBytes += log.usedBytes - bytesBefore;
  if (isFull) trim(draft, log);
}

/**
 * Lets the oldest chunks go: beyond the tenant's own bounds, and where all logs together are too long, beyond its share.
 * So an idle tenant keeps what it has, and who writes makes the room.
 */
function trim(draft: Draft, log: ChangeLog): void {
  const ownBytesMax = log.retainBytes ?? changeBytesPerTenantDefault;
  const shareBytes = changeBytesMax / draft.tenants.size;
  const oldestUs = log.retainSeconds === null ? 0 : draft.timestamp - log.retainSeconds * 1_000_000;
  let gone = 0;
  let goneBytes = 0;
  for (const chunk of log.full) {
    const usedBytes = log.usedBytes - goneBytes;
    const isCrowded = draft.changeBytes - goneBytes > changeBytesMax && usedBytes > shareBytes;
    const newest = chunk.changes[chunk.changes.length - 1] as WriteToLog;
    if (usedBytes <= ownBytesMax && !isCrowded && newest.timestamp >= oldestUs) break;
    gone += 1;
    goneBytes += chunk.bytes;
  }
  const last = log.full[gone - 1];
  if (last === undefined) return;
  digestLog(draft, log, 'subtract');
  log.full = log.full.slice(gone);
  log.floor = (last.changes[last.changes.length - 1] as WriteToLog).position;
  log.floorLink = last.link;
  log.usedBytes -= goneBytes;
  draft.changeBytes -= goneBytes;
  digestLog(draft, log, 'add');
  assert(log.usedBytes >= log.openBytes, 'a log has at least its newest changes');
}

/** Sets how much is kept. What is too much goes with the next changes. */
export function setRetention(draft: Draft, tenantId: number, { retainBytes, retainSeconds }: Retention): void {
  const log = ownLog(draft, tenantId);
  digestLog(draft, log, 'subtract');
  log.retainBytes = retainBytes;
  log.retainSeconds = retainSeconds;
  digestLog(draft, log, 'add');
}

/** The tenant goes, and its history with it. */
export function dropChangeLog(draft: Draft, tenantId: number): void {
  const key = tenantKey(tenantId);
  const log = draft.changes.get(key);
  if (log === undefined) return;
  digestLog(draft, log, 'subtract');
  draft.changeBytes -= log.usedBytes;
  draft.changes = draft.changes.delete(key, draft.edit);
  draft.lastLog = undefined;
}

/** Yields the retained changes, oldest first. */
export function* changesOf(log: ChangeLog): Generator<WriteToLog, undefined> {
  for (const chunk of log.full) yield* chunk.changes;
  for (let i = 0; i < log.openLength; i++) yield log.open[i] as WriteToLog;
  return undefined;
}

/** The same, newest first. */
export function* changesBack(log: ChangeLog): Generator<WriteToLog, undefined> {
  for (let i = log.openLength - 1; i >= 0; i--) yield log.open[i] as WriteToLog;
  for (let at = log.full.length - 1; at >= 0; at--) {
    const { changes } = log.full[at] as ChangeChunk;
    for (let i = changes.length - 1; i >= 0; i--) yield changes[i] as WriteToLog;
  }
  return undefined;
}

/** Changes above a position, oldest first. */
export function* changesAfter(log: ChangeLog, position: number): Generator<WriteToLog, undefined> {
  const open = log.open.length === log.openLength ? log.open : log.open.slice(0, log.openLength);
  const lists = [...log.full.slice(firstAfter(log.full, position, lastPosition)).map(({ changes }) => changes), open];
  for (const [i, list] of lists.entries()) {
    const start = i === 0 ? firstAfter(list, position, (change) => change.position) : 0;
    for (let at = start; at < list.length; at++) yield list[at] as WriteToLog;
  }
  return undefined;
}

const lastPosition = ({ changes }: ChangeLog['full'][number]): number =>
  (changes[changes.length - 1] as WriteToLog).position;

/** Place of the first item that is above the position, of items that ascend. */
function firstAfter<T>(items: readonly T[], position: number, of: (item: T) => number): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (of(items[middle] as T) > position) high = middle;
    else low = middle + 1;
  }
  assert(low <= items.length, 'the search result is at most the list length');
  return low;
}
