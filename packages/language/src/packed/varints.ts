import { decodeUtf8 } from '@kimberlite/base';
import type { PackedWriter } from './packed.ts';
import { byteStringAt } from './record.ts';
import type { Packed } from './row-view.ts';

/** Writes a safe natural number, seven bits at a time, lowest first. */
export function writeVarint(writer: PackedWriter, value: number): void {
  let left = value;
  for (; left >= 128; left = Math.floor(left / 128)) writer.u8(128 | (left & 127));
  writer.u8(left);
}

/** Writes a string of one byte per code unit, after its length. */
export function writeUnits(writer: PackedWriter, units: string): void {
  writeVarint(writer, units.length);
  writer.codeUnits(units);
}

/** Reads a range of memory. Never throws: after malformed input `failed` is true, and the results are meaningless. */
export class VarintReader {
  readonly memory: Packed;
  at: number;
  failed = false;
  private readonly to: number;

  constructor(memory: Packed, from: number, to: number) {
    this.memory = memory;
    this.at = from;
    this.to = to;
  }

  static of(bytes: Uint8Array, from = 0): VarintReader {
    return new VarintReader(
      { bytes, data: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) },
      from,
      bytes.length,
    );
  }

  get isDone(): boolean {
    return this.failed || this.at >= this.to;
  }

  /** Consumes `length` bytes, and returns the offset at which they start. */
  take(length: number): number {
    const { at } = this;
    if (length > this.to - at) this.failed = true;
    else this.at += length;
    return at;
  }

  u8(): number {
    if (this.at < this.to) return this.memory.bytes[this.at++] as number;
    this.failed = true;
    return 0;
  }

  u32(): number {
    const at = this.take(4);
    return this.failed ? 0 : this.memory.data.getUint32(at);
  }

  varint(): number {
    const first = this.u8();
    return first < 128 ? first : this.longVarint(first);
  }

  private longVarint(first: number): number {
    let value = first & 127;
    for (let scale = 128, byte = first; byte >= 128; scale *= 128) {
      byte = this.u8();
      value += (byte & 127) * scale;
    }
    if (Number.isSafeInteger(value)) return value;
    this.failed = true;
    return 0;
  }

  /** The inverse of `writeUnits`. */
  units(): string {
    return byteStringAt(this.memory.data, this.take(this.varint()), this.at);
  }

  /** The inverse of `PackedWriter.text`. */
  text(): string {
    const text = decodeUtf8(this.memory.bytes, this.take(this.u32()), this.at);
    this.failed ||= text === undefined;
    return text ?? '';
  }
}
