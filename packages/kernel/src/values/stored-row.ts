import type { Digest } from '../state/digest.ts';
import { PackedReader, type PackedWriter } from '../codec/packed.ts';
import type { Cell, StoredRow } from './value.ts';

// A row that was read from an encoded state is most often not looked at for a long time. Its cells stay packed, in the
// bytes they came in, until they are asked for: so reading a state back makes neither a list nor a text for each row.
// The audit asks every row sooner or later, so that a few rows do not keep in memory what the others came in.

/** Of the version in front of the cells. */
const versionBytes = 8;

/** A row whose cells may still be packed. It does not expire. */
export class PackedRow implements StoredRow {
  readonly version: number;
  readonly bytes: number;
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;
  private held: readonly Cell[] | PackedReader;
  /** Of its cells in what the reader reads. */
  private readonly cellsAt: number;

  constructor(version: number, bytes: number, { a, b, c, d }: Digest, reader: PackedReader, cellsAt: number) {
    this.version = version;
    this.bytes = bytes;
    this.a = a;
    this.b = b;
    this.c = c;
    this.d = d;
    this.held = reader;
    this.cellsAt = cellsAt;
  }

  get cells(): readonly Cell[] {
    if (this.held instanceof PackedReader) this.held = this.held.cells(this.cellsAt, this.end(this.held));
    return this.held;
  }

  /** Reads the cells without keeping them; null if the row is unpacked already. */
  peekPacked(): readonly Cell[] | null {
    return this.held instanceof PackedReader ? this.held.cells(this.cellsAt, this.end(this.held)) : null;
  }

  /** Writes the cells as they are packed. */
  writeCells(writer: PackedWriter): void {
    if (this.held instanceof PackedReader) this.held.copyTo(writer, this.cellsAt, this.end(this.held));
    else writeCells(writer, this.held);
  }

  /** Before the cells lies the version, and before that the length of both. */
  private end(reader: PackedReader): number {
    const valueAt = this.cellsAt - versionBytes;
    return valueAt + reader.u32At(valueAt - 4);
  }
}

function writeCells(writer: PackedWriter, cells: readonly Cell[]): void {
  for (let i = 0; i < cells.length; i++) writer.cell(cells[i] as Cell);
}

/** Writes a row's value: version (of a row that expires negative, and then when it does), then the cells. */
export function writeRowValue(
  writer: PackedWriter,
  version: number,
  cells: readonly Cell[],
  expiresAt: number | undefined,
): void {
  writer.i64(expiresAt === undefined ? version : -version);
  if (expiresAt !== undefined) writer.i64(expiresAt);
  writeCells(writer, cells);
}

/** The same of a row that is there already. */
export function writeStoredRow(writer: PackedWriter, row: StoredRow): void {
  if (!(row instanceof PackedRow)) return writeRowValue(writer, row.version, row.cells, row.expiresAt);
  writer.i64(row.version);
  row.writeCells(writer);
}
