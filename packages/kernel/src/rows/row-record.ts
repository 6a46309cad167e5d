import { assert } from '@kimberlite/base';
import { keyBytesMax } from '@kimberlite/language';
import {
  copyRange,
  Digest,
  hashedFlag,
  isSameHash,
  keyLengthAt,
  keyOffset,
  type Memory,
  PackedWriter,
  RowView,
  valueAt,
  valueLengthBytes,
  writeByteString,
} from '@kimberlite/language/packed';
import { ByteMap } from '../storage/pages/byte-map.ts';

// A table stores each row as a record followed by its hash, so that replacing or deleting the row needs no rehash and
// the audit can check the row by itself.

export type RowMap = ByteMap<RowView>;

export const readRow = (memory: Memory, at: number): RowView =>
  new RowView(memory, valueAt(memory.data, at), keyLengthAt(memory.data, at));

/** The offset of a sealed or stored row's record in its memory. */
export const recordAt = ({ from, keyLength }: RowView): number => from - valueLengthBytes - keyLength - keyOffset;

/**
 * While `isOn`, each row that is read from a table is compared with its hash, until `bytesLeft` is negative. The
 * primary turns this on while it runs a mutation. Backups store the mutation's changes without repeating its reads, so
 * a row that is corrupt in the primary's memory would otherwise spread to them.
 */
export const rowChecks = { isOn: false, foundDamage: false, bytesLeft: 0 };

const storedHash = new Digest();
const freshHash = new Digest();

function checkRow(seed: Digest, { data }: Memory, at: number, { to }: RowView): void {
  rowChecks.bytesLeft -= to - at;
  if (!isSameHash(storedHash.read(data, to), freshHash.hash(seed, data, at + keyOffset, to)))
    rowChecks.foundDamage = true;
}

/**
 * Creates the row map of an empty table. `seed` is the table's `rowSeed`, which is needed to check the rows' hashes.
 */
export const emptyRows = (seed: Digest): RowMap =>
  ByteMap.empty((memory, at) => {
    const row = readRow(memory, at);
    if (rowChecks.isOn && rowChecks.bytesLeft >= 0) checkRow(seed, memory, at, row);
    return row;
  });

/** The offset of the value in a `RowRecord`: the longest key fits before it. */
const valueFrom = keyOffset + keyBytesMax + valueLengthBytes;

/** Builds a row's record. The value is written first, because the key may be derived from it. */
export class RowRecord {
  readonly writer = new PackedWriter();
  /** The hash and the offset of the record, set by `seal`. */
  readonly hash = new Digest();
  at = 0;

  /** Starts a value. The caller writes the cells. */
  begin(version: number, expiresAt: number | undefined): PackedWriter {
    const { writer } = this;
    writer.reset().skip(valueFrom);
    writer.i64(expiresAt === undefined ? version : -version);
    if (expiresAt !== undefined) writer.i64(expiresAt);
    return writer;
  }

  /** The value written so far. */
  view(keyLength = 0): RowView {
    this.writer.endLength(valueFrom);
    return new RowView(this.writer, valueFrom, keyLength);
  }

  /**
   * Adds the key and the hash. If `source` has the key's bytes at `keyAt`, they are copied, which is faster than
   * reading the string.
   */
  seal(seed: Digest, key: string, source?: DataView, keyAt = 0): RowView {
    assert(key.length <= keyBytesMax, 'a key is measured before its row is written');
    const { writer } = this;
    const row = this.view(key.length);
    this.at = keyBytesMax - key.length;
    writer.data.setUint16(this.at, key.length | hashedFlag);
    if (source === undefined) writeByteString(writer.data, this.at + keyOffset, key);
    else copyRange(writer.data, this.at + keyOffset, source, keyAt, key.length);
    writer.hash(this.hash, seed, this.at + keyOffset);
    writer.lanes(this.hash);
    return row;
  }

  /** Builds the record of an existing row, and computes its hash afresh. */
  copy(seed: Digest, key: string, row: RowView): RowView {
    this.begin(row.version, row.expiresAt).range(row.memory.data, row.cellsAt, row.to);
    return this.seal(seed, key);
  }
}
