import type { PackedWriter } from '../packed/packed.ts';
import { keyBytesMax, runChangeBytesMax } from '../limits/limits.ts';
import { byteStringAt, equalBytesAfter, equalBytesBefore, valueLengthBytes } from '../packed/record.ts';
import type { RowView } from '../packed/row-view.ts';
import type { MutationChanges } from '../commands/logged-mutation.ts';
import { VarintReader, writeUnits, writeVarint } from '../packed/varints.ts';

// The changes of a run, in order. Numbers are varints. An entry is its kind, a table, and then:
//   put:     key · check u32 · 0, or 1 and an expiry · head · tail · length · bytes
//   remove:  key · check u32
//   counter: value
// A table is its index among those that the run has changed, followed on first use by its name. A row's stored cells
// are the first `head` bytes of the row that it replaces, the given bytes, and that row's last `tail` bytes. `check` is
// the start of the hash of the row that is stored or removed. A message is a row of its internal table. A counter is a
// table's last id, or without a table name the number of uuids that the tenant has generated in the op.

/**
 * The name of the internal table of messages. It exists only in the change log, where each message appears as an
 * insert.
 */
export const messagesTable = '$messages';

export const entryKinds = { put: 0, remove: 1, counter: 2 } as const;

/** The first four bytes of the hash that follows a row's value. The row must have been hashed already. */
export const checkOf = ({ memory, to }: RowView): number => memory.data.getUint32(to);

/** Bytes at the start and at the end of its cells that a row has in common with the row that it replaces. */
export interface SharedCells {
  readonly head: number;
  readonly tail: number;
}

/** Encodes the changes of one run of a mutation, by appending entries to `buffer`. */
export class MutationWriter {
  readonly buffer: PackedWriter;
  readonly from: number;
  /** False once the run has made a change that the entries lack. It is then logged as commands. */
  isComplete = true;
  /** The latest entry's table index, and the bytes at the head and tail of its row that equal the old row's. */
  protected tableIndex = 0;
  protected head = 0;
  protected tail = 0;
  private readonly tables: string[] = [];

  constructor(buffer: PackedWriter) {
    this.buffer = buffer;
    this.from = buffer.length;
  }

  put(table: string, key: string, row: RowView, old: RowView | null): void {
    if (!this.begin(entryKinds.put, table)) return;
    const { buffer } = this;
    const length = row.to - row.cellsAt;
    const sharedMax = old === null ? 0 : Math.min(length, old.to - old.cellsAt);
    const head =
      old === null ? 0 : equalBytesAfter(row.memory.data, row.cellsAt, old.memory.data, old.cellsAt, sharedMax);
    const tail =
      old === null ? 0 : equalBytesBefore(row.memory.data, row.to, old.memory.data, old.to, sharedMax - head);
    this.head = head;
    this.tail = tail;
    // Copy the key from the row's stored record, which is quicker than encoding the string `key`.
    const keyEnd = row.from - valueLengthBytes;
    writeVarint(buffer, key.length);
    buffer.range(row.memory.data, keyEnd - key.length, keyEnd);
    buffer.u32(checkOf(row));
    buffer.u8(row.expiresAt === undefined ? 0 : 1);
    if (row.expiresAt !== undefined) writeVarint(buffer, row.expiresAt);
    writeVarint(buffer, head);
    writeVarint(buffer, tail);
    writeVarint(buffer, length - head - tail);
    buffer.range(row.memory.data, row.cellsAt + head, row.to - tail);
  }

  remove(table: string, key: string, old: RowView): void {
    if (!this.begin(entryKinds.remove, table)) return;
    writeUnits(this.buffer, key);
    this.buffer.u32(checkOf(old));
  }

  counter(table: string, value: number): void {
    if (this.begin(entryKinds.counter, table)) writeVarint(this.buffer, value);
  }

  /**
   * Discards the entries, so that the mutation is logged as commands instead. Call it for a change that no kind of
   * entry can express.
   */
  abandon(): void {
    this.isComplete = false;
    this.buffer.length = this.from;
  }

  private begin(kind: number, table: string): boolean {
    const { buffer, tables } = this;
    if (buffer.length - this.from > runChangeBytesMax) this.abandon();
    if (!this.isComplete) return false;
    const index = tables.indexOf(table);
    buffer.u8(kind);
    this.tableIndex = index < 0 ? tables.push(table) - 1 : index;
    writeVarint(buffer, this.tableIndex);
    if (index < 0) writeUnits(buffer, table);
    return true;
  }
}

/** Reads the entries of a run. Its fields describe the current one. */
export class MutationReader extends VarintReader {
  kind = 0;
  tableIndex = 0;
  table = '';
  /** The key's bytes in `memory`. A counter has none. */
  keyAt = 0;
  keyLength = 0;
  /** For a row, the first four bytes of its hash. For a counter, its value. */
  value = 0;
  expiresAt: number | undefined = undefined;
  head = 0;
  tail = 0;
  /** The offset of the row's new bytes, which go between the old row's `head` and `tail`. They end at `at`. */
  bytesAt = 0;
  private readonly tables: string[] = [];

  /** Builds a new string on each call. */
  readKey(): string {
    return byteStringAt(this.memory.data, this.keyAt, this.keyAt + this.keyLength);
  }

  /** Returns false after the last entry, or at a malformed one. */
  next(): boolean {
    if (this.isDone) return false;
    const { tables } = this;
    this.kind = this.u8();
    this.tableIndex = this.varint();
    if (this.tableIndex === tables.length) tables.push(this.units());
    this.table = tables[this.tableIndex] ?? '';
    this.keyLength = this.kind === entryKinds.counter ? 0 : this.varint();
    this.keyAt = this.take(this.keyLength);
    this.value = this.kind === entryKinds.counter ? this.varint() : this.u32();
    if (this.kind === entryKinds.put) {
      this.expiresAt = this.u8() === 0 ? undefined : this.varint();
      this.head = this.varint();
      this.tail = this.varint();
      this.bytesAt = this.take(this.varint());
    }
    if (this.kind > entryKinds.counter || this.tableIndex >= tables.length || this.keyLength > keyBytesMax)
      this.failed = true;
    return !this.failed;
  }
}

/** The rows of one table that a run has changed. */
export interface ChangedRows {
  readonly table: string;
  written: number;
  deleted: number;
}

/** Summarises a run for tools that show the log. */
export function changedRows({ memory, from, to }: MutationChanges): ChangedRows[] {
  const counts: ChangedRows[] = [];
  for (const entry = new MutationReader(memory, from, to); entry.next();) {
    if (entry.kind === entryKinds.counter || entry.table === messagesTable) continue;
    const count = (counts[entry.tableIndex] ??= { table: entry.table, written: 0, deleted: 0 });
    count[entry.kind === entryKinds.put ? 'written' : 'deleted'] += 1;
  }
  return counts.filter(Boolean);
}
