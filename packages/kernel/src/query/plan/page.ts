import { utf8Length } from '@kimberlite/base';
import { type Cell, type Column, queryReplyBytesMax, type Row, type StoredRow } from '@kimberlite/language';
import { cellEnd, readCell, RowMaker, RowView } from '@kimberlite/language/packed';
import { showCell } from '@kimberlite/language/values';
import { cellAt } from '../../rows/columns.ts';
import type { Prepared } from './prepare-query.ts';

/** A cell counts with its packed size, except that null and booleans count like numbers. */
function cellBytes(cell: Cell): number {
  if (typeof cell === 'string') return utf8Length(cell) + 5;
  return typeof cell === 'object' && cell !== null ? cell.length + 5 : 9;
}

/**
 * Copies a cell of bytes. A handler may change the bytes that it gets, and those of a default value belong to the
 * schema.
 */
const copyOf = (cell: Cell): Cell => (cell instanceof Uint8Array ? new Uint8Array(cell) : cell);

type Shown = Pick<Prepared, 'table' | 'shown' | 'limit'>;

/** The layout of result rows, shared by queries that differ only in their values. */
interface RowShape {
  readonly maker: RowMaker;
  /** The bytes that a row counts for, apart from its cells. */
  readonly nameBytes: number;
  readonly isJson: readonly boolean[];
}

/** Caches each `RowShape`. The key is the list of shown places, which all queries of one form share. */
const shapes = new WeakMap<readonly number[], RowShape>();

function shapeOf({ table, shown }: Shown): RowShape {
  const known = shapes.get(shown);
  if (known !== undefined) return known;
  const columns = shown.map((place) => (place < 0 ? undefined : (table.columns[place] as Column)));
  const shape = {
    maker: new RowMaker(columns.map((column, i) => column?.name ?? (shown[i] === -1 ? '$version' : '$expiresAt'))),
    nameBytes: columns.reduce((sum, column) => sum + (column === undefined ? 20 : column.name.length + 1), 0),
    isJson: columns.map((column) => column?.type === 'json'),
  };
  shapes.set(shown, shape);
  return shape;
}

/** The rows of one answer, up to its limits on rows and bytes. */
export class Page {
  rows: Row[] = [];
  bytes = 0;
  /** For each row, the bytes up to its end. */
  ends: number[] = [];
  private readonly table: Shown['table'];
  private readonly shown: Shown['shown'];
  private readonly limit: number;
  private readonly bytesMax: number;
  private readonly shape: RowShape;
  /** The values of the row that is being added. */
  private readonly values: unknown[];

  constructor(prepared: Shown, bytesMax = queryReplyBytesMax) {
    this.table = prepared.table;
    this.shown = prepared.shown;
    this.limit = prepared.limit;
    this.bytesMax = bytesMax;
    this.shape = shapeOf(prepared);
    this.values = this.shape.isJson.slice();
  }

  /** The most rows that it can still take. */
  get rowsLeft(): number {
    return this.limit - this.rows.length;
  }

  get isFull(): boolean {
    const { length } = this.rows;
    return length >= this.limit || (length > 0 && this.bytes > this.bytesMax);
  }

  /** Returns false, and adds nothing, if the row does not fit. */
  add(row: StoredRow): boolean {
    if (this.isFull) return false;
    const { shown, shape, values } = this;
    const view = row instanceof RowView ? row : null;
    let bytes = shape.nameBytes;
    for (let i = 0; i < shown.length; i++) {
      const place = shown[i] as number;
      if (place < 0) {
        values[i] = place === -1 ? row.version : (row.expiresAt ?? null);
        continue;
      }
      const at = view === null ? -1 : view.locate(place);
      const isPacked = view !== null && at >= 0;
      const cell = isPacked ? readCell(view.memory, at) : copyOf(cellAt(this.table, row, place));
      // Take a packed text's size from its stored length, which is cheaper than measuring the decoded string.
      bytes += isPacked && typeof cell === 'string' ? cellEnd(view.memory.data, at) - at : cellBytes(cell);
      values[i] = shape.isJson[i] === true ? showCell('json', cell) : cell;
    }
    this.bytes += bytes;
    if (this.isFull) return false;
    this.rows.push(shape.maker.make(values));
    this.ends.push(this.bytes);
    return true;
  }

  /** Starts another page with new arrays, so a caller may keep the previous `rows` and `ends`. */
  restart(): void {
    this.rows = [];
    this.ends = [];
    this.bytes = 0;
  }
}
