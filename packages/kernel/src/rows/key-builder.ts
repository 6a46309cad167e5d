import type { Column } from '@kimberlite/language';
import { byteStringAt, type Packed, packedKeyPart, tags, writeSlackBytes } from '@kimberlite/language/packed';
import { columnRules } from '@kimberlite/language/values';

const pendingBytesMax = 128;

/**
 * Joins key parts. Adjacent integers and short texts become one flat string, because V8 must copy a joined one before a
 * search can read it.
 */
export class KeyBuilder {
  private key = '';
  private readonly pending = new DataView(new ArrayBuffer(pendingBytesMax + writeSlackBytes));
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
    const { type, nullable } = column;
    const tag = packed.bytes[at];
    const isInt = tag === tags.safeInt && (type === 'int' || columnRules[type].cell !== 'float');
    if (isInt && !nullable) this.addWord(packed, at);
    else if (tag !== tags.text || nullable || type === 'decimal' || !this.addText(packed, at))
      this.add(packedKeyPart(column, packed, at));
  }

  /** Adds the key part of an integer column that takes no null, which is always eight bytes. */
  addWord({ data }: Packed, at: number): void {
    if (this.length + 8 > pendingBytesMax) this.add('');
    const { pending, length } = this;
    pending.setInt32(length, data.getInt32(at + 1) ^ 0x80000000);
    pending.setInt32(length + 4, data.getInt32(at + 5));
    this.length = length + 8;
  }

  /** Returns false, and adds nothing, if the text is long or needs escapes. */
  private addText({ data }: Packed, at: number): boolean {
    const { pending, length } = this;
    const textBytes = data.getInt32(at + 1);
    if (length + textBytes + 2 > pendingBytesMax) return false;
    for (let i = 0; i < textBytes; i++) {
      const byte = data.getUint8(at + 5 + i);
      if (byte === 0) return false;
      pending.setUint8(length + i, byte);
    }
    pending.setUint16(length + textBytes, 0);
    this.length = length + textBytes + 2;
    return true;
  }

  finish(): string {
    return this.length === 0 ? this.key : this.key + byteStringAt(this.pending, 0, this.length);
  }
}
