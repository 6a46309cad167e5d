import type { Column } from '@kimberlite/language';
import { byteStringAt, type Packed, packedKeyPart, tags } from '@kimberlite/language/packed';
import { columnRules } from '@kimberlite/language/values';

const pendingBytesMax = 64;

/** Joins key parts. Adjacent integers become one flat string, because V8 must copy a joined one before a search can read it. */
export class KeyBuilder {
  private key = '';
  private readonly pending = new DataView(new ArrayBuffer(pendingBytesMax));
  private length = 0;

  begin(): void {
    this.key = '';
    this.length = 0;
  }

  add(part: string): void {
    this.key = this.finish() + part;
    this.length = 0;
  }

  /** Adds the part for the packed cell at `at`. */
  addCell(column: Column, packed: Packed, at: number): void {
    const { data } = packed;
    const { pending, length } = this;
    const isInt =
      data.getUint8(at) === tags.safeInt && (column.type === 'int' || columnRules[column.type].cell !== 'float');
    if (!isInt || column.nullable || length === pendingBytesMax) return this.add(packedKeyPart(column, packed, at));
    pending.setInt32(length, data.getInt32(at + 1) ^ 0x80000000);
    pending.setInt32(length + 4, data.getInt32(at + 5));
    this.length += 8;
  }

  finish(): string {
    return this.length === 0 ? this.key : this.key + byteStringAt(this.pending, 0, this.length);
  }
}
