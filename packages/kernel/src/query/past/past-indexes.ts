import { keyBytesMax, type Query } from '@kimberlite/language';
import { scratch } from '@kimberlite/language/packed';
import { indexPartsKey } from '../../indexes/index-entry.ts';
import type { TableState } from '../../state/state.ts';
import { readRowKey } from '../../storage/pages/entry-map.ts';
import { hide, Overlay } from '../../storage/pages/overlay.ts';
import { PageTree } from '../../storage/pages/page-tree.ts';
import { RecordMap } from '../../storage/pages/record-map.ts';
import { type Effort, lookupWork, queryMemoryBytesMax } from '../plan/effort.ts';
import type { Access } from '../plan/routes.ts';
import type { UndoneChange } from './past-types.ts';

// An index's past is its current entries, overlaid with those of the undone rows.

/** Memory of an overlaid entry, apart from its key. */
export const undoneEntryBytes = 32;

export class PastEntries extends RecordMap<string> {
  readonly changes = new PageTree();
  private readonly present: RecordMap<string>;

  constructor(present: RecordMap<string>) {
    super(readRowKey, present.size);
    this.present = present;
  }

  get backlog(): RecordMap<string>['backlog'] {
    return this.present.backlog;
  }

  catchUp(recordsMax: number): boolean {
    return this.present.catchUp(recordsMax);
  }

  records(low?: string, high?: string): Overlay {
    return new Overlay(this.present.records(low, high), this.changes);
  }

  /** Changes a row's entry. `from` and `to` are the key parts of its indexed columns, or null without a row. */
  move(key: string, from: string | null, to: string | null): void {
    this.size += (to === null ? 0 : 1) - (from === null ? 0 : 1);
    if (from !== null) hide(this.changes, from + key);
    if (to === null) return;
    scratch.reset().u16(to.length + key.length);
    scratch.codeUnits(to + key);
    const value = scratch.beginLength();
    scratch.u16(to.length);
    scratch.endLength(value);
    this.changes.put(to + key, scratch.data, 0);
  }
}

/** Whether a column's name occurs in a part of a query, as a member's name or as a value. */
function mentions(part: unknown, isName: (text: string) => boolean): boolean {
  if (typeof part === 'string') return isName(part);
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return false;
  if (Array.isArray(part)) return part.some((item) => mentions(item, isName));
  return Object.entries(part).some(([member, value]) => isName(member) || mentions(value, isName));
}

/**
 * The indexes whose past entries are worth rebuilding: those whose first column the query may use. `relating` is the
 * whole query, if it follows relations. A query in the log gets past indexes only if it follows relations, because it
 * would otherwise scan a related table for each row.
 */
export function usefulIndexes(
  { columns, references }: TableState,
  accesses: readonly Access[],
  { where, orderBy, aggregates }: Query,
  relating: Query | undefined,
  effort: Effort,
): readonly Access[] {
  return accesses.slice(1).filter(({ places: [first], folded }) => {
    if (folded !== undefined) return false;
    const name = columns[first as number]?.name ?? '';
    if (relating === undefined)
      return !effort.isInLog && mentions([where, orderBy, aggregates], (text) => text === name);
    const ending = `.${name}`;
    if (references.some(({ places }) => places[0] === first)) return true;
    return mentions(relating, (text) => text === name || text.endsWith(ending));
  });
}

interface PastIndex {
  readonly access: Access;
  readonly entries: PastEntries;
  /** The indexed columns, without the primary key that follows them. */
  readonly places: readonly number[];
}

/**
 * The past state of some of a table's indexes. Each change that is undone in the rows is undone in these indexes too.
 */
export class PastIndexes {
  private indexes: PastIndex[] = [];
  private bytes = 0;
  private readonly table: TableState;
  private readonly effort: Effort;

  constructor(table: TableState, present: readonly Access[], effort: Effort) {
    this.table = table;
    this.effort = effort;
    for (const access of present) {
      const places = access.places.slice(0, -table.keyPlaces.length);
      if (access.entries) this.indexes.push({ access, places, entries: new PastEntries(access.entries) });
    }
  }

  undo({ key, before, after }: UndoneChange): void {
    const { table, effort } = this;
    for (const index of this.indexes) {
      const from = after && indexPartsKey(table, index.places, after);
      const to = before && indexPartsKey(table, index.places, before);
      effort.work += lookupWork;
      if (from === to) continue;
      // Stop using the index if a key is too long for it, which can happen for a row from before the index existed.
      if (Math.max(from?.length ?? 0, to?.length ?? 0) > keyBytesMax) {
        this.indexes = this.indexes.filter((other) => other !== index);
        continue;
      }
      const { changes } = index.entries;
      const sizeBefore = changes.size;
      index.entries.move(key, from, to);
      const added = (changes.size - sizeBefore) * (undoneEntryBytes + key.length + (to ?? from ?? '').length);
      this.bytes += added;
      effort.memoryBytes += added;
      effort.work += 2 * lookupWork;
    }
    // Stop using the indexes when memory runs short. They must not fail a query that the primary key alone can answer.
    if (this.bytes > 0 && effort.memoryBytes > queryMemoryBytesMax / 2) {
      effort.memoryBytes -= this.bytes;
      this.bytes = 0;
      this.indexes = [];
    }
  }

  /**
   * The indexes as ways to reach past rows. None is treated as unique, because the rows may be older than the index.
   */
  accesses(): readonly Access[] {
    return this.indexes.map(({ access, entries }) => ({ ...access, entries, unique: access.places.length }));
  }
}
