import { decodeUtf8, encodeUtf8 } from '@kimberlite/base';
import { int64At, type PackedWriter, SelfPacking, tags } from './packed.ts';
import { packedEnd } from './packed-fields.ts';
import type { Packed } from './row-view.ts';

/** The message of a parsed command. It is valid JSON. */
export class PackedJson extends SelfPacking {
  readonly bytes: Uint8Array;
  readonly data: DataView;
  readonly from: number;

  constructor(bytes: Uint8Array, data: DataView, from: number) {
    super();
    this.bytes = bytes;
    this.data = data;
    this.from = from;
  }

  packInto(writer: PackedWriter): void {
    writer.range(this.data, this.from, packedEnd(this.data, this.from));
  }
}

/** Whether a packed value with this tag can be written as JSON. */
export const isJsonTag = (tag: number): boolean =>
  tag !== tags.largeInt && tag !== tags.bytes && tag !== tags.smallBigint;

const [quote, backslash, comma, colon] = [0x22, 0x5c, 0x2c, 0x3a];
const words = ['null', 'false', 'true'] as const;

/** Writes the text whose length is at `at` as a JSON string, and returns the offset after it. */
function writeString(writer: PackedWriter, { bytes, data }: Packed, at: number): number {
  const from = at + 4;
  const end = from + data.getInt32(at);
  for (let i = from; i < end; i++) {
    const byte = bytes[i] as number;
    if (byte >= 0x20 && byte !== quote && byte !== backslash) continue;
    writer.raw(encodeUtf8(JSON.stringify(decodeUtf8(bytes, from, end))));
    return end;
  }
  writer.u8(quote);
  writer.range(data, from, end);
  writer.u8(quote);
  return end;
}

function writeValue(writer: PackedWriter, packed: Packed, at: number): number {
  const { data } = packed;
  const tag = data.getUint8(at);
  if (tag === tags.text) return writeString(writer, packed, at + 1);
  if (tag < tags.text) {
    const isWord = tag <= tags.true;
    writer.codeUnits(
      isWord ? (words[tag] as string) : String(tag === tags.float ? data.getFloat64(at + 1) : int64At(data, at + 1)),
    );
    return at + (isWord ? 1 : 9);
  }
  const isRecord = tag === tags.record;
  const count = data.getInt32(at + 1);
  let next = at + 5;
  writer.codeUnits(isRecord ? '{' : '[');
  for (let i = 0; i < count; i++) {
    if (i > 0) writer.u8(comma);
    if (isRecord) {
      next = writeString(writer, packed, next);
      writer.u8(colon);
    }
    next = writeValue(writer, packed, next);
  }
  writer.codeUnits(isRecord ? '}' : ']');
  return next;
}

/**
 * Writes the packed JSON value at `at` as a text cell with its `canonicalJson`. No sorting is needed, because a packed
 * record's members are in canonical order already.
 */
export function writeJsonCell(writer: PackedWriter, packed: Packed, at: number): void {
  writer.u8(tags.text);
  const begun = writer.beginLength();
  writeValue(writer, packed, at);
  writer.endLength(begun);
}
