import type { StoredRow } from '@kimberlite/language';
import {
  compareDecimalAt,
  decimalKey,
  int64At,
  type Memory,
  type Packed,
  PackedWriter,
  RowView,
  tags,
  valueLengthBytes,
} from '@kimberlite/language/packed';
import { cellAt, type Layout } from '../rows/columns.ts';
import { type Comparable, comparableAt, compareValues } from './comparable.ts';

/**
 * A shared buffer into which a row is packed again if its cells cannot be read in place, such as a row that lacks a
 * newer column.
 */
const repacked = new PackedWriter();

/**
 * Locates some packed cells of one row at a time, so that a scan creates no object per row. They are valid until the
 * next row is loaded by any instance, or the table is written.
 */
export class Cells {
  memory: Packed = repacked;
  data: DataView = repacked.data;
  /**
   * The offset in `data` of each cell of the loaded row, by column index. Valid only for the columns given to the
   * constructor.
   */
  readonly offsets: number[] = [];
  /** Bytes of text that have been compared, copied or decoded, as a measure of work. */
  bytesRead = 0;
  private kept: PackedWriter | null = null;
  private readonly table: Layout;
  private readonly places: readonly number[];
  /**
   * For each place, whether it holds a decimal, whose text does not sort as its value does. Null if none of `places`
   * does.
   */
  private readonly isDecimal: boolean[] | null = null;

  constructor(table: Layout, places: readonly number[]) {
    this.table = table;
    this.places = places;
    for (const place of places) while (this.offsets.length <= place) this.offsets.push(0);
    for (const place of places) {
      if (table.columns[place]?.type === 'decimal') (this.isDecimal ??= this.offsets.map(() => false))[place] = true;
    }
  }

  /** Loads the stored row whose value starts at `from`. */
  loadValue(memory: Memory, from: number): void {
    const { offsets } = this;
    const { bytes, data } = memory;
    const to = from + data.getInt32(from - valueLengthBytes);
    // The cells begin after the 8-byte version and, if that is negative, an 8-byte expiry time. The loop inlines
    // `cellEnd` for speed, because it is the innermost loop of every scan.
    let at = from + (data.getInt8(from) < 0 ? 16 : 8);
    for (let place = 0; place < offsets.length; place++) {
      if (at >= to) return this.repack(new RowView(memory, from, 0));
      offsets[place] = at;
      const tag = bytes[at] as number;
      at += tag <= tags.true ? 1 : tag <= tags.float ? 9 : 5 + data.getInt32(at + 1);
    }
    if (this.data !== data) {
      this.memory = memory;
      this.data = data;
    }
  }

  /** Releases the memory of the loaded row. */
  unload(): void {
    this.memory = repacked;
    this.data = repacked.data;
  }

  /** Keeps the loaded cells valid while other instances load rows. */
  keep(): void {
    if (this.memory !== repacked || this.places.length === 0) return;
    this.kept ??= new PackedWriter(256);
    this.kept.reset().range(repacked.data, 0, repacked.length);
    this.memory = this.kept;
    this.data = this.kept.data;
  }

  load(row: StoredRow): void {
    if (row instanceof RowView) this.loadValue(row.memory, row.from);
    else this.repack(row);
  }

  private repack(row: StoredRow): void {
    repacked.reset();
    for (const place of this.places) {
      this.offsets[place] = repacked.length;
      repacked.cell(cellAt(this.table, row, place));
    }
    this.bytesRead += repacked.length;
    this.memory = repacked;
    this.data = repacked.data;
  }

  comparable(place: number): Comparable {
    const value = comparableAt(this.data, this.offsets[place] as number);
    if (typeof value !== 'string') return value;
    this.bytesRead += value.length;
    return this.isDecimal?.[place] ? decimalKey(value) : value;
  }

  /** Negative if the cell is less than the value. */
  compare(place: number, value: Comparable): number {
    const { data } = this;
    const at = this.offsets[place] as number;
    const tag = data.getUint8(at);
    if (typeof value === 'number' && (tag === tags.safeInt || tag === tags.float)) {
      const cell = tag === tags.safeInt ? int64At(data, at + 1) : data.getFloat64(at + 1);
      return cell < value ? -1 : cell > value ? 1 : 0;
    }
    if (tag < tags.text) return compareValues(comparableAt(data, at), value);
    if (typeof value !== 'string') return 1;
    if (this.isDecimal?.[place]) return compareDecimalAt(data, at, value);
    return this.compareText(at, value, data.getInt32(at + 1));
  }

  /** Whether a text or bytes cell has this value. Values often share their start, so it compares from the end. */
  equals(place: number, value: string): boolean {
    if (this.isDecimal?.[place]) return this.compare(place, value) === 0;
    const { data } = this;
    const at = this.offsets[place] as number;
    if (data.getUint8(at) === tags.null || data.getInt32(at + 1) !== value.length) return false;
    let left = value.length;
    while (left > 0 && data.getUint8(at + 4 + left) === value.charCodeAt(left - 1)) left--;
    this.bytesRead += value.length - left;
    return left === 0;
  }

  startsWith(place: number, prefix: string): boolean {
    const at = this.offsets[place] as number;
    if (this.data.getUint8(at) === tags.null || this.data.getInt32(at + 1) < prefix.length) return false;
    return this.compareText(at, prefix, prefix.length) === 0;
  }

  /** Compares the first `length` bytes of a text or bytes cell. */
  private compareText(at: number, value: string, length: number): number {
    const { data } = this;
    const shared = Math.min(length, value.length);
    let i = 0;
    while (i < shared && data.getUint8(at + 5 + i) === value.charCodeAt(i)) i++;
    this.bytesRead += i;
    return i < shared ? data.getUint8(at + 5 + i) - value.charCodeAt(i) : length - value.length;
  }
}
