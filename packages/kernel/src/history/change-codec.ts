import { isHex128, isNatural } from '@kimberlite/base';
import { type Column, keyBytesMax } from '@kimberlite/language';
import { messagesTable } from '@kimberlite/language/mutations';
import {
  cellEnd,
  Digest,
  int64At,
  intKey,
  intOfKey,
  type PackedReader,
  type PackedWriter,
  type Plain,
  type RowView,
  tags,
  valueLengthBytes,
  zeroDigest,
} from '@kimberlite/language/packed';
import { isName } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import { readColumns } from '../rows/decode-columns.ts';
import { columnsHash, columnsPlain, rowSeed } from '../rows/entry-hash.ts';
import { RowRecord } from '../rows/row-record.ts';
import { restoreRow, rowEnd } from '../storage/pages/row-difference.ts';
import { hasDifference, keyEnd, keyStart, opAt, positionAt, sessionAt, shapeAt, timestampAt } from './change-chunk.ts';
import { appendChange, type ChangeLog, emptyChangeLog } from './change-log.ts';
import { readTrimmed } from './trimmed-channels.ts';

// A change in an encoded state is the packed list [op, timestamp, session, shape, key, before, after].
// - The shape is `{ table, columns }` in the first change of a log that has it, and its number in later ones. A change
//   can therefore be read after its table is gone.
// - A row is null, [version, ...cells] or, if it expires, [-version, expiresAt, ...cells].

const changeItems = 7;

interface Shape {
  readonly table: string;
  readonly columns: readonly Column[];
}

/** Identifies a shape. Equal ones may be different objects on another replica. */
function shapeName({ table, columns }: Shape): string {
  const { a, b, c, d, bytes } = columnsHash(columns);
  return [a, b, c, d, bytes, table].join();
}

/** Writes the stored row whose length is at `at`. */
function writeRow(writer: PackedWriter, data: DataView, at: number): void {
  const from = at + valueLengthBytes;
  const to = rowEnd(data, at);
  if (from === to) return writer.u8(tags.null);
  const version = int64At(data, from);
  const cellsAt = from + (version < 0 ? 16 : 8);
  let items = version < 0 ? 2 : 1;
  for (let cell = cellsAt; cell < to; cell = cellEnd(data, cell)) items++;
  writer.u8(tags.list);
  writer.u32(items);
  writeInt(writer, version);
  if (version < 0) writeInt(writer, int64At(data, from + 8));
  writer.range(data, cellsAt, to);
}

function writeInt(writer: PackedWriter, value: number): void {
  writer.u8(tags.safeInt);
  writer.i64(value);
}

/** Writes the `intKey` of a natural number. */
function writeIntKey(writer: PackedWriter, value: number): void {
  writer.i64(value);
  writer.data.setUint8(writer.length - 8, 0x80);
}

/** Writes bytes as the text that has one code unit for each. */
function writeKey(writer: PackedWriter, data: DataView, from: number, to: number): void {
  writer.u8(tags.text);
  const start = writer.beginLength();
  writer.skip(2 * (to - from));
  const { bytes } = writer;
  let end = start;
  for (let at = from; at < to; at++) {
    const byte = data.getUint8(at);
    if (byte >= 0x80) bytes[end++] = 0xc0 | (byte >> 6);
    bytes[end++] = byte >= 0x80 ? byte & 0xbf : byte;
  }
  writer.length = end;
  writer.endLength(start);
}

/** A change's key is its log's key followed by this many bytes: its position, and its index within that position. */
export const changeKeyBytes = 16;

/**
 * Encodes the changes of one log, in order. It copies their bytes without decoding them, because history is
 * most of a busy cluster's checkpoint.
 */
export class MutationWriter {
  private readonly numbers = new Map<string, number>();
  /** The shapes' numbers by object identity, which saves building the name again. */
  private readonly known = new Map<readonly Column[], { readonly table: string; readonly number: number }>();
  private position = 0;
  private place = 0;

  /** The number of shapes that it has written in full. */
  get shapeCount(): number {
    return this.numbers.size;
  }

  /**
   * Writes the part of a change's key after the log's: its position, then its place among the changes of that position.
   */
  key(writer: PackedWriter, data: DataView, at: number): void {
    const position = positionAt(data, at);
    this.place = position === this.position ? this.place + 1 : 0;
    this.position = position;
    writeIntKey(writer, position);
    writeIntKey(writer, this.place);
  }

  value(writer: PackedWriter, shapes: readonly Shape[], data: DataView, at: number): void {
    writer.u8(tags.list);
    writer.u32(changeItems);
    writeInt(writer, opAt(data, at));
    writeInt(writer, timestampAt(data, at));
    writeInt(writer, sessionAt(data, at));
    const shape = this.shape(shapes[shapeAt(data, at)] as Shape);
    if (typeof shape === 'number') writeInt(writer, shape);
    else writer.plain(shape);
    const beforeAt = keyEnd(data, at);
    writeKey(writer, data, keyStart(at), beforeAt);
    if (hasDifference(data, at)) {
      const { memory, from } = restoreRow(data, beforeAt, 0);
      writeRow(writer, memory.data, from - valueLengthBytes);
    } else writeRow(writer, data, beforeAt);
    writeRow(writer, data, rowEnd(data, beforeAt));
  }

  private shape({ table, columns }: Shape): Plain {
    const known = this.known.get(columns);
    if (known?.table === table) return known.number;
    const name = shapeName({ table, columns });
    const found = this.numbers.get(name);
    const number = found ?? this.numbers.size;
    this.known.set(columns, { table, number });
    if (found !== undefined) return number;
    this.numbers.set(name, number);
    return { table, columns: columnsPlain(columns) };
  }
}

const isKey = (value: Plain): value is string =>
  // biome-ignore lint/suspicious/noControlCharactersInRegex: a key is any bytes
  typeof value === 'string' && value.length <= keyBytesMax && /^[\u0000-\u00ff]*$/.test(value);

const beforeRecord = new RowRecord();
const afterRecord = new RowRecord();

/** Decodes the changes of one log, in order. Never throws. */
export class ChangeLogReader {
  readonly log: ChangeLog;
  private readonly shapes: (Shape & { readonly seed: Digest })[] = [];
  private readonly names = new Set<string>();
  private position = 0;
  private place = 0;

  constructor(log: ChangeLog) {
    this.log = log;
  }

  /** Reads the entry before the changes, as `changeLogPlain` wrote it. */
  static begin(tenantId: number, value: Plain, edit: ChangeLog['edit']): ChangeLogReader | undefined {
    if (!isRecord(value) || Object.keys(value).length !== ('trimmed' in value ? 5 : 4)) return undefined;
    const { floor, link, retainBytes = false, retainSeconds = false } = value as Readonly<Record<string, Plain>>;
    if (!isNatural(floor) || !isHex128(link)) return undefined;
    if (!(retainBytes === null || isNatural(retainBytes))) return undefined;
    if (!(retainSeconds === null || isNatural(retainSeconds))) return undefined;
    const trimmed = 'trimmed' in value ? readTrimmed(value['trimmed'] as Plain, floor) : null;
    if (trimmed === undefined) return undefined;
    const log = emptyChangeLog(tenantId, floor, edit);
    const floorLink = Digest.fromHex(link);
    Object.assign(log, { retainBytes, retainSeconds, floorLink, trimmed });
    log.link.add(floorLink);
    return new ChangeLogReader(log);
  }

  /**
   * Reads one change from a checkpoint entry. `place` is the entry's key without the log's prefix, and gives the
   * change's position. Returns false if the entry is malformed or out of order.
   */
  read(place: string, reader: PackedReader): boolean {
    if (reader.u8() !== tags.list || reader.u32() !== changeItems) return false;
    const op = reader.cell();
    const timestamp = reader.cell();
    const session = reader.cell();
    const shape = this.readShape(reader.plain());
    const key = reader.cell();
    if (!isNatural(op) || !isNatural(timestamp) || !isNatural(session) || !isKey(key)) return false;
    const position = this.positionOf(place);
    if (position === undefined || position <= this.log.floor || shape === undefined) return false;
    const before = readRow(beforeRecord, shape.seed, key, reader);
    const after = readRow(afterRecord, shape.seed, key, reader);
    if (before === undefined || after === undefined || reader.failed) return false;
    const beforeHash = before === null ? zeroDigest : beforeRecord.hash;
    const afterHash = after === null ? zeroDigest : afterRecord.hash;
    const change = { key, before, after, beforeHash, afterHash };
    appendChange(this.log, { position, op, timestamp, session }, shape.table, shape.columns, change);
    return true;
  }

  private positionOf(key: string): number | undefined {
    const position = intOfKey(key);
    this.place = position === this.position ? this.place + 1 : 0;
    const isNext = isNatural(position) && position >= this.position && key === intKey(position) + intKey(this.place);
    this.position = position;
    return isNext ? position : undefined;
  }

  private readShape(value: Plain): (Shape & { readonly seed: Digest }) | undefined {
    if (typeof value === 'number') return this.shapes[value];
    if (!isRecord(value) || Object.keys(value).length !== 2) return undefined;
    const { table, columns } = value as Readonly<Record<string, Plain>>;
    const read = readColumns(columns);
    if (typeof table !== 'string' || !(table === messagesTable || isName(table)) || read === undefined)
      return undefined;
    const shape = { table, columns: read, seed: rowSeed(this.log.tenantId, table) };
    const name = shapeName(shape);
    if (this.names.has(name)) return undefined;
    this.names.add(name);
    this.shapes.push(shape);
    return shape;
  }
}

/** Undefined if the row is malformed. */
function readRow(record: RowRecord, seed: Digest, key: string, reader: PackedReader): RowView | null | undefined {
  const tag = reader.u8();
  if (tag !== tags.list) return tag === tags.null ? null : undefined;
  const items = reader.u32();
  const first = reader.cell();
  if (typeof first !== 'number' || !isNatural(Math.abs(first))) return undefined;
  const expiresAt = first < 0 ? reader.cell() : undefined;
  const cells = items - (first < 0 ? 2 : 1);
  if (cells < 0 || !(expiresAt === undefined || isNatural(expiresAt))) return undefined;
  const cellsAt = reader.at;
  for (let i = 0; i < cells && !reader.failed; i++) if (!reader.pass('text') && !reader.pass('bytes')) reader.cell();
  if (reader.failed) return undefined;
  record.begin(Math.abs(first), expiresAt).range(reader.data, cellsAt, reader.at);
  return record.seal(seed, key);
}
