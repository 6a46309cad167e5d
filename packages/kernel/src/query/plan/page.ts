import { utf8Length } from '@kimberlite/base';
import { type Cell, type Column, queryReplyBytesMax, type Row, type StoredRow, type Value } from '@kimberlite/language';
import { cellEnd, readCell, RowView } from '@kimberlite/language/packed';
import { showCell } from '@kimberlite/language/values';
import { cellAt } from '../../rows/columns.ts';
import type { Prepared } from './prepare-query.ts';

/** Text counts with its packed size. A packed row has that at hand, which spares a pass over the text. */
function cellBytes(cell: Cell, row: StoredRow, at: number): number {
  if (typeof cell !== 'string') return typeof cell === 'object' && cell !== null ? cell.length + 5 : 9;
  return at < 0 ? utf8Length(cell) + 5 : cellEnd((row as RowView).memory.data, at) - at;
}

/** The rows of one answer, up to its limits on rows and bytes. */
export class Page {
  rows: Row[] = [];
  bytes = 0;
  /** For each row, the bytes up to its end. */
  ends: number[] = [];
  private readonly prepared: Pick<Prepared, 'table' | 'shown' | 'limit'>;
  private readonly bytesMax: number;

  constructor(prepared: Pick<Prepared, 'table' | 'shown' | 'limit'>, bytesMax = queryReplyBytesMax) {
    this.bytesMax = bytesMax;
    this.prepared = prepared;
  }

  get isFull(): boolean {
    const { length } = this.rows;
    return length >= this.prepared.limit || (length > 0 && this.bytes > this.bytesMax);
  }

  /** Returns false, and adds nothing, if the row does not fit. */
  add(row: StoredRow): boolean {
    if (this.isFull) return false;
    const { table, shown } = this.prepared;
    const shape: Record<string, Value> = {};
    for (const place of shown) {
      if (place < 0) {
        if (place === -1) shape['$version'] = row.version;
        else shape['$expiresAt'] = row.expiresAt ?? null;
        this.bytes += 20;
        continue;
      }
      const { name, type } = table.columns[place] as Column;
      const at = row instanceof RowView ? row.locate(place) : -1;
      const cell = at < 0 ? cellAt(table, row, place) : readCell((row as RowView).memory, at);
      this.bytes += name.length + 1 + cellBytes(cell, row, at);
      shape[name] = showCell(type, cell);
    }
    if (this.isFull) return false;
    this.rows.push(shape);
    this.ends.push(this.bytes);
    return true;
  }

  /** Starts another page. The lists of this one stay as they are. */
  restart(): void {
    this.rows = [];
    this.ends = [];
    this.bytes = 0;
  }
}
