import { assert } from '@kimberlite/base';
import { type Cell, distinctValueOverheadBytes, type StoredRow } from '@kimberlite/language';
import { afterPrefix, keyPart } from '@kimberlite/language/packed';
import type { Edit } from '../storage/collections/ordered-map.ts';
import type { Cursor, SortedMap } from '../storage/collections/sorted-map.ts';
import { ByteMap } from '../storage/pages/byte-map.ts';
import type { Fold, Grouping } from './aggregate.ts';
import {
  type CellMap,
  cellsToChange,
  changeTotals,
  emptyGroup,
  emptyGroupBytes,
  foldAt,
  keepsValues,
  putCells,
  readCells,
  shownCells,
} from './group.ts';

/** The key prefix under which `frequencies` stores the values that the aggregate at `index` has seen in one group. */
export const valuesPrefix = (groupKey: string, index: number): string => groupKey + String.fromCharCode(index);

/** A projection's groups, which read as rows. Only the edit that owns the projection may change them. */
export class GroupRows implements SortedMap<StoredRow> {
  /** Each group's cells, keyed by the encoded values of its `groupBy` columns. */
  groups: CellMap;
  /**
   * By `valuesPrefix` and a value's key part: the number of rows with that value and, for `min` and `max`, the value.
   */
  frequencies: CellMap;
  private readonly grouping: Grouping;
  /**
   * The `$version` that every group shows. A group cannot take the version of one of its rows, because that row may be
   * removed later.
   */
  private readonly version: number;

  constructor(grouping: Grouping, version: number, from?: GroupRows) {
    this.grouping = grouping;
    this.version = version;
    this.groups = from?.groups ?? ByteMap.empty(readCells);
    this.frequencies = from?.frequencies ?? ByteMap.empty(readCells);
  }

  copy(): GroupRows {
    return new GroupRows(this.grouping, this.version, this);
  }

  get size(): number {
    return this.groups.size;
  }

  get(key: string): StoredRow | undefined {
    const group = this.groups.get(key);
    return group && this.rowOf(group);
  }

  ascend(from?: string, until?: string): Cursor<StoredRow> {
    return new GroupCursor(this, this.groups.ascend(from, until));
  }

  descend(before?: string, until?: string): Cursor<StoredRow> {
    return new GroupCursor(this, this.groups.descend(before, until));
  }

  rowOf(group: readonly Cell[]): StoredRow {
    return { version: this.version, cells: shownCells(this.grouping, group) };
  }

  /** Bytes that one more row would add to the group with this key. */
  growth(key: string, row: readonly Cell[]): number {
    const { grouping } = this;
    const isNew = !this.groups.has(key);
    let bytes = isNew ? emptyGroupBytes(grouping, key) : 0;
    for (let i = 0; i < grouping.folds.length; i++) {
      const part = this.keptPart(i, row);
      if (part === null) continue;
      if (isNew || !this.frequencies.has(valuesPrefix(key, i) + part))
        bytes += part.length + distinctValueOverheadBytes;
    }
    return bytes;
  }

  /** Adds a row to the group with this key, or removes it. Returns the change in bytes. */
  change(key: string, row: readonly Cell[], by: 1 | -1, edit: Edit): number {
    const { grouping } = this;
    const found = cellsToChange(this.groups, key);
    assert(found !== undefined || by === 1, 'only what was added is taken away');
    const group = found ?? emptyGroup(grouping, row);
    const valueBytes = this.changeAggregates(key, group, row, by, edit);
    const isEmpty = group[0] === 0;
    this.groups = isEmpty ? this.groups.delete(key, edit) : putCells(this.groups, key, group, edit);
    return valueBytes + (found === undefined || isEmpty ? by * emptyGroupBytes(grouping, key) : 0);
  }

  /** Replaces a row that stays in its group, with at most one write of that group. Returns the change in bytes. */
  replace(key: string, old: readonly Cell[], row: readonly Cell[], edit: Edit): number {
    if (this.grouping.folds.every(({ place }) => place < 0 || old[place] === row[place])) return 0;
    const group = cellsToChange(this.groups, key);
    assert(group !== undefined, 'only what was added is taken away');
    const bytes = this.changeAggregates(key, group, row, 1, edit) + this.changeAggregates(key, group, old, -1, edit);
    this.groups = putCells(this.groups, key, group, edit);
    return bytes;
  }

  /** Adds a row to the group's aggregates, or removes it. Returns the change in the bytes counted for `frequencies`. */
  private changeAggregates(key: string, group: Cell[], row: readonly Cell[], by: 1 | -1, edit: Edit): number {
    const { grouping } = this;
    changeTotals(grouping, group, row, by);
    let bytes = 0;
    for (let i = 0; i < grouping.folds.length; i++) {
      const part = this.keptPart(i, row);
      if (part === null) continue;
      const fold = grouping.folds[i] as Fold;
      const cell = fold.kind === 'countDistinct' ? null : (row[fold.place] as Cell);
      const prefix = valuesPrefix(key, i);
      if (!this.count(prefix + part, cell, by, edit)) continue;
      bytes += part.length + distinctValueOverheadBytes;
      const at = foldAt(i);
      if (group[at] === 0) continue;
      const result = group[at + 1] as Cell;
      if (fold.kind === 'countDistinct') group[at + 1] = ((result as number | null) ?? 0) + by;
      else if (by === 1) group[at + 1] = isBeyond(fold, part, result) ? cell : result;
      else if (part === keyPart(fold.type, false, result)) group[at + 1] = this.extreme(fold, prefix);
    }
    return by * bytes;
  }

  /**
   * The row's value for the aggregate at `index`, encoded as in a key. Null if the value is null, or unless the
   * aggregate tracks distinct values (`min`, `max` and `countDistinct`).
   */
  private keptPart(index: number, row: readonly Cell[]): string | null {
    const fold = this.grouping.folds[index] as Fold;
    const cell = keepsValues(fold) ? (row[fold.place] as Cell) : null;
    return cell === null ? null : keyPart(fold.type, false, cell);
  }

  /** Changes a value's frequency. Returns true if the value is new or gone. */
  private count(key: string, cell: Cell, by: 1 | -1, edit: Edit): boolean {
    const { frequencies } = this;
    const before = (cellsToChange(frequencies, key)?.[0] ?? 0) as number;
    const count = before + by;
    assert(count >= 0, 'only what was added is taken away');
    this.frequencies = count === 0 ? frequencies.delete(key, edit) : putCells(frequencies, key, [count, cell], edit);
    return before === 0 || count === 0;
  }

  private extreme({ kind }: Fold, prefix: string): Cell {
    const end = afterPrefix(prefix);
    const at = kind === 'min' ? this.frequencies.ascend(prefix, end) : this.frequencies.descend(end, prefix);
    assert(at.key?.startsWith(prefix) === true, 'an aggregate with a count has values');
    return at.value[1] as Cell;
  }
}

/** Whether a new value replaces the minimum or maximum. */
export const isBeyond = ({ kind, type }: Fold, part: string, result: Cell): boolean =>
  result === null || part < keyPart(type, false, result) === (kind === 'min');

class GroupCursor implements Cursor<StoredRow> {
  private readonly rows: GroupRows;
  private readonly groups: Cursor<Cell[]>;

  constructor(rows: GroupRows, groups: Cursor<Cell[]>) {
    this.rows = rows;
    this.groups = groups;
  }

  get key(): string | undefined {
    return this.groups.key;
  }

  get value(): StoredRow {
    return this.rows.rowOf(this.groups.value);
  }

  next(): void {
    this.groups.next();
  }
}
