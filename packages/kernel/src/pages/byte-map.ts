import { assert } from '@kimberlite/base';
import { type Edit, forkBranch } from '../collections/ordered-map.ts';
import { ForkedRecords } from './forked-records.ts';
import { Overlay } from './overlay.ts';
import { PageTree } from './page-tree.ts';
import { compareKey, isAbsentAt, keyAt, type RecordSource } from './record.ts';
import { type ReadRecord, RecordMap } from './record-map.ts';
import { UndoLog, type UndoReader } from './undo-log.ts';

// A persistent ordered map of records. Successive versions share one tree, which the newest changes in place. An older
// version reads that tree through an overlay built from the undo log, so a checkpoint in progress costs memory only for the
// records written since. Writing to an older version gives it a copy-on-write tree of its own.

/** The tree that successive versions share. */
interface Lineage {
  readonly tree: PageTree;
  /** Null while there is only one version. */
  undo: UndoLog | null;
}

/**
 * A lineage ends once its undo log has this multiple of the tree's bytes, and `undoBytesMin`. That bounds the memory which a
 * retained old version keeps alive, at the cost of copying each page once more.
 */
const undoPerTreeByte = 8;
const undoBytesMin = 4_194_304;

/** Narrow reads of an old version that scan the undo log. Together they cost less than building the whole overlay. */
const scansMax = 32;
/** What a scan for one key counts for. */
const keyScanShare = 1 / 2;

/** The tree of all maps that were never written. */
const emptyTree = new PageTree();

function restoreRecord(tree: PageTree, data: DataView, at: number): void {
  if (isAbsentAt(data, at)) tree.remove(keyAt(data, at));
  else tree.put(keyAt(data, at), data, at);
}

/** The first later write to a key replaced the old version's record. */
function undoInto({ changes }: Overlay, { data, at }: UndoReader): void {
  const key = keyAt(data, at);
  if (changes.find(key) === null) changes.put(key, data, at);
}

export class ByteMap<V> extends RecordMap<V> {
  private readonly edit: Edit | null;
  private lineage: Lineage | null;
  /** The later writes that the overlay lacks. Null in the newest version. */
  private later: UndoReader | null = null;
  private overlay: Overlay | null = null;
  /** Set in the versions that a fork has written. */
  private forked: ForkedRecords | null = null;
  private scans = 0;
  /** The value of `loggedWrites` up to which the overlay is current. */
  private undoneUntil = 0;

  private constructor(read: ReadRecord<V>, lineage: Lineage | null, edit: Edit | null) {
    super(read, lineage?.tree.size ?? 0);
    this.lineage = lineage;
    this.edit = edit;
  }

  static empty<V>(read: ReadRecord<V>): ByteMap<V> {
    return new ByteMap(read, null, null);
  }

  /** The tree of the newest version. For estimates only. */
  get newestTree(): PageTree {
    return this.lineage?.tree ?? emptyTree;
  }

  /** The number of writes that newer versions have logged. It only grows, by one for each record to catch up on. */
  get loggedWrites(): number {
    return this.lineage?.undo?.records ?? 0;
  }

  get backlog(): RecordMap<V>['backlog'] {
    const writes = this.later === null ? 0 : this.loggedWrites - this.undoneUntil;
    return { writes, overlayBytes: this.overlay?.changes.liveBytes ?? 0 };
  }

  records(low?: string, high?: string): RecordSource {
    if (this.later === null) return this.forked?.overlay ?? this.newestTree;
    if (low !== undefined && high !== undefined && this.overlay === null && this.scans < scansMax) {
      return this.recordsBetween(this.later.copy(), low, high);
    }
    this.catchUp(Number.POSITIVE_INFINITY);
    return this.overlay ?? this.newestTree;
  }

  private recordsBetween(later: UndoReader, low: string, high: string): RecordSource {
    const isOneKey = low === high;
    this.scans += isOneKey ? keyScanShare : 1;
    let overlay: Overlay | null = null;
    while (later.next()) {
      // Keys mostly differ in their last byte.
      if (isOneKey && compareKey(later.data, later.at, low, Math.max(0, low.length - 1)) !== 0) continue;
      if (compareKey(later.data, later.at, low, 0) < 0 || compareKey(later.data, later.at, high, 0) > 0) continue;
      overlay ??= new Overlay(this.newestTree);
      undoInto(overlay, later);
      // A range with many later writes is as costly as the whole overlay, so do not build it again.
      if (overlay.changes.size > scansMax) this.scans = scansMax;
    }
    return overlay ?? this.newestTree;
  }

  /** A new overlay is assigned last, so the handler that builds it may be terminated. */
  catchUp(recordsMax: number): boolean {
    if (this.later === null || this.undoneUntil === this.loggedWrites) return true;
    const later = this.later.copy();
    const overlay = this.overlay ?? new Overlay(this.newestTree);
    let records = 0;
    for (; records < recordsMax && later.next(); records++) undoInto(overlay, later);
    if (records === 0) return false;
    this.overlay = overlay;
    this.later = later;
    this.undoneUntil += records;
    return records < recordsMax;
  }

  /** The map with a copy of the record at `from`, whose key is `key`. A map that `edit` made is changed in place. */
  put(key: string, source: DataView, from: number, edit: Edit): ByteMap<V> {
    const map = this.writable(edit);
    if (map.forked !== null) {
      if (map.forked.put(key, source, from)) map.size += 1;
      return map;
    }
    const { tree, undo } = map.lineage as Lineage;
    undo?.save(tree, key);
    tree.put(key, source, from);
    map.size = tree.size;
    return map;
  }

  /** The map without the key, which it must have. */
  delete(key: string, edit: Edit): ByteMap<V> {
    const map = this.writable(edit);
    if (map.forked !== null) {
      map.forked.delete(key);
      map.size -= 1;
      return map;
    }
    const { tree, undo } = map.lineage as Lineage;
    undo?.save(tree, key);
    tree.remove(key);
    assert(tree.size === map.size - 1, 'a deleted key was in the map');
    map.size = tree.size;
    return map;
  }

  /** Undoes the writes of the next version, which is being discarded, and makes this one the newest again. */
  reinstate(): void {
    const { later } = this;
    if (later === null) return;
    if (this.overlay !== null) return this.detach();
    const saved: [DataView, number][] = [];
    while (later.next()) saved.push([later.data, later.at]);
    for (const [data, at] of saved.reverse()) restoreRecord(this.newestTree, data, at);
    this.later = null;
    assert(this.newestTree.size === this.size, 'undoing all later writes restores the size');
  }

  private writable(edit: Edit): ByteMap<V> {
    if (edit.branch === forkBranch) return this.edit === edit ? this : this.fork(edit);
    if (this.later !== null) this.detach();
    const { lineage } = this;
    if (this.edit === edit) {
      if (edit.copiesPages && lineage?.undo) this.lineage = { tree: new PageTree(lineage.tree), undo: null };
      return this;
    }
    if (lineage === null) return new ByteMap(this.read, { tree: new PageTree(), undo: null }, edit);
    lineage.undo ??= new UndoLog();
    if (edit.copiesPages || lineage.undo.bytes > Math.max(undoBytesMin, undoPerTreeByte * lineage.tree.liveBytes)) {
      return new ByteMap(this.read, { tree: new PageTree(lineage.tree), undo: null }, edit);
    }
    this.later = lineage.undo.reader();
    this.undoneUntil = lineage.undo.records;
    edit.before.push(this);
    return new ByteMap(this.read, lineage, edit);
  }

  private fork(edit: Edit): ByteMap<V> {
    const map = new ByteMap(this.read, this.lineage, edit);
    map.size = this.size;
    map.forked = new ForkedRecords(this.forked ?? this.records());
    edit.before.push(map.forked);
    return map;
  }

  /** Starts a lineage in which this old version is the newest. */
  private detach(): void {
    this.catchUp(Number.POSITIVE_INFINITY);
    const tree = new PageTree(this.newestTree);
    const changes = (this.overlay?.changes ?? emptyTree).seek('', true);
    for (; changes.memory !== null; changes.next()) restoreRecord(tree, changes.memory.data, changes.at);
    assert(tree.size === this.size, 'undoing all later writes restores the size');
    this.lineage = { tree, undo: null };
    this.later = null;
    this.overlay = null;
  }
}
