import { assert } from '@kimberlite/base';
import { compareKey, keyAt, type RecordSource } from '@kimberlite/language/packed';
import { type Edit, forkBranch } from '../collections/ordered-map.ts';
import { ForkedRecords } from './forked-records.ts';
import type { StoredBase, Moment, PageLoader } from './origin.ts';
import { Overlay } from './overlay.ts';
import { PageTree, type RecordAt } from './page-tree.ts';
import type { Page } from './page.ts';
import { type ReadRecord, RecordMap } from './record-map.ts';
import { type SavedRecord, UndoLog, type UndoReader, wholeRecord } from './undo-log.ts';

// A persistent ordered map of records. Successive versions share one tree, which the newest changes in place. An older
// version reads that tree through an overlay built from the undo log, so a checkpoint in progress costs memory only for
// the records written since. Writing to an older version gives it a copy-on-write tree of its own.

/** The tree that successive versions share. */
interface Lineage {
  readonly tree: PageTree;
  /** Null while there is only one version. */
  undo: UndoLog | null;
}

/**
 * Successive versions stop sharing a tree once their undo log exceeds both this multiple of the tree's bytes and
 * `undoBytesMin`. That bounds the memory which a retained old version keeps alive, at the cost of copying each page
 * once more.
 */
const undoPerTreeByte = 8;
const undoBytesMin = 4_194_304;

/**
 * How many reads of a narrow key range an old version answers by scanning the undo log, before it builds its whole
 * overlay. That many scans cost less than the overlay.
 */
const scansMax = 32;
/**
 * Scans are counted in halves, because a scan for a single key costs half. A fractional counter would make V8 allocate
 * a number for every version.
 */
const halfScansMax = 2 * scansMax;

/** The tree of all maps that were never written. */
const emptyTree = new PageTree();

/** A lineage with a copy of the tree. If the edit is discarded, the cache counts the original's pages again. */
function copyOf(source: PageTree, edit: Edit): Lineage {
  const tree = new PageTree(source);
  tree.beginVersion();
  edit.before.push({
    reinstate: () => {
      tree.retire();
      source.resume();
    },
  });
  return { tree, undo: null };
}

/**
 * Adds a replaced record to an old version's overlay. Only the first undo record of each key counts, since that is what
 * the old version held.
 */
function undoInto({ changes }: Overlay, saved: UndoReader): void {
  const key = keyAt(saved.data, saved.at);
  if (changes.find(key) !== null) return;
  const { data, at } = wholeRecord(saved);
  changes.put(key, data, at);
}

export class ByteMap<V> extends RecordMap<V> {
  private readonly edit: Edit | null;
  private lineage: Lineage | null;
  /** Reads the undo records of the later writes that `overlay` does not cover yet. Null in the newest version. */
  private later: UndoReader | null = null;
  private overlay: Overlay | null = null;
  /** The writes that a fork has laid over this map, or null if no fork made this version. */
  private forked: ForkedRecords | null = null;
  private halfScans = 0;
  /** The value of `loggedWrites` up to which the overlay is current. */
  private undoneUntil = 0;
  /**
   * The on-disk content of a map that was opened from a checkpoint. It is kept here until the map's first use creates
   * its tree.
   */
  private idleBase: StoredBase | null = null;
  /**
   * The points in the tree's write history at which a next version was first made from this one, and most recently
   * made. Every version made from this one descends from `firstLeft`.
   */
  private firstLeft: Moment | null = null;
  private lastLeft: Moment | null = null;

  private constructor(read: ReadRecord<V>, lineage: Lineage | null, edit: Edit | null) {
    super(read, lineage?.tree.size ?? 0);
    this.lineage = lineage;
    this.edit = edit;
  }

  static empty<V>(read: ReadRecord<V>): ByteMap<V> {
    return new ByteMap(read, null, null);
  }

  static over<V>(read: ReadRecord<V>, base: StoredBase): ByteMap<V> {
    const map = new ByteMap(read, null, null);
    map.size = base.root?.size ?? 0;
    map.idleBase = base;
    return map;
  }

  /** The tree of the newest version, whose records may differ from this one's. */
  get newestTree(): PageTree {
    return (this.lineage ?? this.wake())?.tree ?? emptyTree;
  }

  /** The records that replace those of `newestTree` in this version, once it has caught up. */
  get undoneRecords(): RecordSource {
    return this.overlay?.changes ?? emptyTree;
  }

  get base(): StoredBase | null {
    return this.lineage?.tree.origin.base ?? this.idleBase;
  }

  get cache(): PageLoader | null {
    return this.base?.cache ?? null;
  }

  /** Whether the map has no tree yet. */
  get isIdle(): boolean {
    return this.lineage === null;
  }

  /**
   * Whether this version equals its latest checkpoint and has no pages marked as changed, so that the next checkpoint
   * can skip it.
   */
  get isStored(): boolean {
    if (this.lineage === null) return true;
    const { tree } = this.lineage;
    return this.later === null && tree.writes === this.base?.writes && tree.changedPages.size === 0;
  }

  /** Bytes of this version's records and their slots, without a fork's writes. */
  get liveBytes(): number {
    return (this.later === null ? (this.lineage?.tree ?? this.idleBase?.root) : this.lastLeft)?.liveBytes ?? 0;
  }

  /** Whether part of the map is only on disk, so that a lookup could miss the cache. */
  get hasGaps(): boolean {
    return this.lineage === null ? this.idleBase !== null : this.lineage.tree.gapCount > 0;
  }

  /** Whether the key can be looked up without a miss. */
  isCached(key: string): boolean {
    return this.lineage === null ? this.idleBase === null : !this.lineage.tree.pages.floor(key).isGap;
  }

  /** Announces the first segment that a lookup of the key would read. */
  readAhead(key: string): void {
    const { base } = this;
    if (base?.root && this.hasGaps && !this.isCached(key)) base.cache.readKeyAhead(base.root, key);
  }

  /** The first page of the newest version that is in memory and ends above `from`. It is not marked as used. */
  residentPage(from: string): Page | null {
    if (this.lineage === null) return null;
    const { pages } = this.lineage.tree;
    const at = pages.ascend(pages.floor(from).low);
    while (at.key !== undefined && at.value.isGap) at.next();
    return at.key === undefined ? null : at.value;
  }

  /**
   * Prepares to store this version in a checkpoint. Returns the points in the write history at which a tree held
   * exactly this version's records. The last one belongs to `newestTree`, and is no older than that tree's previous
   * checkpoint.
   */
  beginStore(): readonly Moment[] {
    assert(this.forked === null, 'a fork is never stored');
    if (this.newestTree === emptyTree) return [];
    if (this.later !== null && (this.lastLeft as Moment).writes < (this.base?.writes ?? 0)) this.detach();
    this.newestTree.endGeneration();
    const last = this.later === null ? this.newestTree.now() : (this.lastLeft as Moment);
    return this.firstLeft === null || this.firstLeft === last ? [last] : [this.firstLeft, last];
  }

  shrinkUndoLog(): void {
    this.lineage?.undo?.shrink();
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
    if (low !== undefined && high !== undefined && this.overlay === null && this.halfScans < halfScansMax) {
      return this.recordsBetween(this.later.copy(), low, high);
    }
    this.catchUp(Number.POSITIVE_INFINITY);
    return this.overlay ?? this.newestTree;
  }

  private recordsBetween(later: UndoReader, low: string, high: string): RecordSource {
    const isOneKey = low === high;
    this.halfScans += isOneKey ? 1 : 2;
    let overlay: Overlay | null = null;
    while (later.next()) {
      // Compare the end of the key first, because keys mostly differ in their last byte.
      if (isOneKey && compareKey(later.data, later.at, low, Math.max(0, low.length - 1)) !== 0) continue;
      if (compareKey(later.data, later.at, low, 0) < 0 || compareKey(later.data, later.at, high, 0) > 0) continue;
      overlay ??= new Overlay(this.newestTree);
      undoInto(overlay, later);
      // If this range has many later writes, scanning it costs as much as building the whole overlay. Use up the
      // remaining scans, so that the next read builds the overlay and keeps it.
      if (overlay.changes.size > scansMax) this.halfScans = halfScansMax;
    }
    return overlay ?? this.newestTree;
  }

  /**
   * Undoes up to `recordsMax` later writes for this old version, and returns true once it knows that none remain. A
   * function's handler can be terminated at any point in here, so a new overlay is assigned only at the end.
   */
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

  /**
   * The map with a copy of the record at `from`, whose key is `key`. A map that `edit` made is changed in place. Pass
   * `isNew` if it is known whether the key is new, which saves a fork a lookup. Pass `difference` if history has stored
   * the replaced row, so that the undo log can refer to it instead of copying it.
   */
  put(key: string, source: DataView, from: number, edit: Edit, isNew?: boolean, difference?: RecordAt): ByteMap<V> {
    const map = this.writable(edit);
    if (map.forked !== null) {
      // If pages may be missing, search even when `isNew` is known. That loads the page, so the commit need not wait
      // for it.
      if (isNew === undefined || map.hasGaps ? map.forked.overlay.find(key) === null : isNew) map.size += 1;
      map.forked.put(key, source, from);
      return map;
    }
    const { tree, undo } = map.lineage as Lineage;
    if (undo?.save(tree, key, difference) === false) undo.saveAbsent(tree, source, from);
    tree.countRewrite(key);
    tree.put(key, source, from);
    map.size = tree.size;
    return map;
  }

  /** The map with copies of ascending records, whose keys it must not have. It searches once for each page. */
  insertSorted(records: readonly RecordAt[], edit: Edit): ByteMap<V> {
    const map = this.writable(edit);
    if (map.forked !== null) {
      for (const { data, at } of records) map.put(keyAt(data, at), data, at, edit);
      return map;
    }
    const { tree, undo } = map.lineage as Lineage;
    for (let i = 0; i < records.length; map.size = tree.size) {
      const { data, at } = records[i] as RecordAt;
      const key = keyAt(data, at);
      tree.countRewrite(key);
      for (const end = tree.insertSorted(records, i, key); i < end; i++) {
        const record = records[i] as RecordAt;
        undo?.saveAbsent(tree, record.data, record.at);
      }
    }
    return map;
  }

  /** The map without the key, which it must have. */
  delete(key: string, edit: Edit): ByteMap<V> {
    const map = this.writable(edit);
    if (map.forked !== null) {
      // Look the key up only to load its page, so that applying the committed delete need not wait for the disk.
      if (map.hasGaps) map.forked.overlay.find(key);
      map.forked.delete(key);
      map.size -= 1;
      return map;
    }
    const { tree, undo } = map.lineage as Lineage;
    undo?.save(tree, key);
    tree.countRewrite(key);
    tree.remove(key);
    assert(tree.size === map.size - 1, 'a deleted key was in the map');
    map.size = tree.size;
    return map;
  }

  /** Whether this map may hold writes that a fork has made in its current op. */
  get hasForkedWrites(): boolean {
    return this.forked?.overlay.isCarried === false;
  }

  /**
   * Returns `base` with the fork's writes of the current op laid over it. `base` must have the records that the op
   * began with. This map is unusable afterwards.
   */
  carriedOnto(base: ByteMap<V>): ByteMap<V> {
    if (!this.hasForkedWrites) return base;
    const map = new ByteMap(base.read, base.lineage ?? base.wake(), null);
    map.size = this.size;
    map.forked = this.forked;
    map.forked?.carryOnto(base.records());
    return map;
  }

  /** Undoes the writes of the next version, which is being discarded, and makes this one the newest again. */
  reinstate(): void {
    const { later } = this;
    if (later === null) return;
    if (this.overlay !== null) return this.detach();
    const saved: SavedRecord[] = [];
    while (later.next()) saved.push({ data: later.data, at: later.at, history: later.history });
    for (const record of saved.reverse()) {
      const { data, at } = wholeRecord(record);
      this.newestTree.restore(data, at);
    }
    this.restoreTotals(this.newestTree);
    this.later = null;
  }

  private restoreTotals(tree: PageTree): void {
    assert(tree.origin.base !== null || tree.size === this.size, 'undoing all later writes restores the size');
    tree.size = this.size;
    tree.liveBytes = this.liveBytes;
  }

  private wake(): Lineage | null {
    if (this.idleBase === null) return null;
    this.lineage = { tree: new PageTree(this.idleBase), undo: null };
    this.idleBase = null;
    return this.lineage;
  }

  private writable(edit: Edit): ByteMap<V> {
    if (edit.branch === forkBranch) return this.edit === edit ? this : this.fork(edit);
    if (this.later !== null) this.detach();
    const lineage = this.lineage ?? this.wake();
    if (this.edit === edit) {
      // Reset `firstLeft`. A discarded savepoint may have set it, and it is out of date once the records change.
      this.firstLeft = null;
      if (edit.copiesPages && lineage?.undo) this.lineage = copyOf(lineage.tree, edit);
      return this;
    }
    if (lineage === null) return new ByteMap(this.read, { tree: new PageTree(), undo: null }, edit);
    lineage.undo ??= new UndoLog();
    this.lastLeft = lineage.tree.now();
    this.firstLeft ??= this.lastLeft;
    if (edit.copiesPages || lineage.undo.bytes > Math.max(undoBytesMin, undoPerTreeByte * lineage.tree.liveBytes)) {
      return new ByteMap(this.read, copyOf(lineage.tree, edit), edit);
    }
    lineage.tree.beginVersion();
    this.later = lineage.undo.reader();
    this.undoneUntil = lineage.undo.records;
    edit.before.push(this);
    return new ByteMap(this.read, lineage, edit);
  }

  private fork(edit: Edit): ByteMap<V> {
    const map = new ByteMap(this.read, this.lineage ?? this.wake(), edit);
    map.size = this.size;
    map.forked = new ForkedRecords(this.records());
    edit.before.push(map.forked);
    return map;
  }

  /** Gives this old version a tree of its own, by copying the shared tree and undoing the later writes in the copy. */
  private detach(): void {
    this.catchUp(Number.POSITIVE_INFINITY);
    const tree = new PageTree(this.newestTree);
    const changes = this.undoneRecords.seek('', true);
    for (; changes.memory !== null; changes.next()) tree.restore(changes.memory.data, changes.at);
    this.restoreTotals(tree);
    tree.beginVersion();
    this.lineage = { tree, undo: null };
    this.later = null;
    this.overlay = null;
  }
}
