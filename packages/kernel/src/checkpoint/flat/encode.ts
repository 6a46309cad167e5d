import { assert } from '@kimberlite/base';
import { catchUpRecordsMin, chunkBytes, recordBytesMax, tablesPerChunkMax } from '@kimberlite/language';
import {
  Digest,
  keyAt,
  keyLengthAt,
  keyOffset,
  type Memory,
  PackedWriter,
  type Plain,
  tags,
  tenantKey,
  valueEnd,
} from '@kimberlite/language/packed';
import { changeEnd, type Shape, shapesOf } from '../../history/change-chunk.ts';
import { changeKeyBytes, MutationWriter } from '../../history/change-codec.ts';
import { Relinker } from '../../history/change-links.ts';
import { type ChangeLog, changeLogPlain, chunksOf } from '../../history/change-log.ts';
import { digestEntity, type Part, part, rowSeed } from '../../rows/entry-hash.ts';
import {
  constraintsKey,
  constraintsPlain,
  headerPlain,
  indexPlain,
  outcomePlain,
  projectionPlain,
  tablePlain,
  tenantPlain,
} from '../../state/entry-digest.ts';
import { digestOutcome, OutcomeView } from '../../state/outcome-record.ts';
import { revocationPlain } from '../../state/revocations.ts';
import type { KernelState, TableState } from '../../state/state.ts';
import type { ByteMap } from '../../storage/pages/byte-map.ts';

// The flat encoding of a state is a sequence of records (part, key, value), ascending by part and key, each
//   u8 part · u32 length + key · u32 length + value (packed, see packed.ts; for rows, see row-view.ts).
// It holds nothing derived or internal: no index entries, counts or page boundaries. Equal states therefore give equal
// bytes.

/** Takes the record at `at`. Like every method of a visitor, it returns true to pause. */
type VisitRecord = (memory: Memory, at: number) => boolean;
type VisitChange = (shapes: readonly Shape[], data: DataView, at: number) => boolean;

/** Receives the entries of a state in the order of the encoding. */
interface EntryVisitor {
  entity(which: Part, key: string, value: Plain): boolean;
  rows(table: TableState): VisitRecord;
  outcome(tenantId: number, outcome: OutcomeView): boolean;
  changes(log: ChangeLog): VisitChange;
}

/** Visits records from `from` on. Returns the key to resume from after a pause, or null at the end. */
function visitSlice(map: ByteMap<unknown>, from: string, take: VisitRecord): string | null {
  for (const cursor = map.records().seek(from, true); cursor.memory !== null; cursor.next()) {
    if (take(cursor.memory, cursor.at)) return `${keyAt(cursor.memory.data, cursor.at)}\u0000`;
  }
  return null;
}

/**
 * Visits a map's records in slices. Commands may write to the map during each pause, and reading this older version
 * means undoing those writes. Each slice undoes the writes since the last one plus a bounded part of any backlog, so
 * the visit always catches up and never blocks for long.
 */
function* visitRecords(map: ByteMap<unknown>, take: VisitRecord): Generator<undefined, undefined> {
  let from: string | null = map.size === 0 ? null : '';
  let seenWrites = map.loggedWrites;
  while (from !== null) {
    const isReady = map.catchUp(map.loggedWrites - seenWrites + catchUpRecordsMin);
    seenWrites = map.loggedWrites;
    if (isReady) from = visitSlice(map, from, take);
    if (from !== null) yield;
  }
  return undefined;
}

function* visitChanges(log: ChangeLog, take: VisitChange): Generator<undefined, undefined> {
  for (const chunk of chunksOf(log)) {
    const shapes = shapesOf(chunk);
    for (const { content } of chunk.blocks) {
      const { block, length } = content.get();
      for (let at = 0; at < length; at = changeEnd(block.data, at)) if (take(shapes, block.data, at)) yield;
    }
  }
  return undefined;
}

/** Visits all entries. It yields when the visitor asks for a pause, and at intervals among tables. */
function* visit(state: KernelState, visitor: EntryVisitor): Generator<undefined, undefined> {
  if (visitor.entity(part.header, '', headerPlain(state))) yield;
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.tenant, at.key, tenantPlain(at.value))) yield;
  }
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.table, at.key, tablePlain(at.value))) yield;
    const constraints = constraintsPlain(at.value);
    if (constraints !== undefined && visitor.entity(part.table, constraintsKey(at.value), constraints)) yield;
  }
  for (const at = state.indexes.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.index, at.key, indexPlain(at.value))) yield;
  }
  for (const at = state.projections.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.projection, at.key, projectionPlain(at.value))) yield;
  }
  let passed = 0;
  for (const table = state.tables.ascend(); table.key !== undefined; table.next()) {
    yield* visitRecords(table.value.rows, visitor.rows(table.value));
    passed += 1;
    // Also yield by the number of tables. Empty tables never make the visitor ask for a pause, and there may be a
    // million of them.
    if (passed % tablesPerChunkMax === 0) yield;
  }
  for (const window = state.idempotency.ascend(); window.key !== undefined; window.next()) {
    const { tenantId, outcomes } = window.value;
    yield* visitRecords(outcomes, (memory, at) => visitor.outcome(tenantId, new OutcomeView(memory, at)));
  }
  for (const log = state.changes.ascend(); log.key !== undefined; log.next()) {
    if (visitor.entity(part.changes, log.key, changeLogPlain(log.value))) yield;
    yield* visitChanges(log.value, visitor.changes(log.value));
  }
  for (const at = state.revocations.entries.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.revocation, at.key, revocationPlain(at.value))) yield;
  }
  for (const at = state.moves.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.move, at.key, at.value)) yield;
  }
  return undefined;
}

/** Writes entries until it has a chunk. */
class Encoder implements EntryVisitor {
  readonly chunk = new PackedWriter(chunkBytes + 8_192);
  private start = 0;

  entity(which: Part, key: string, plain: Plain): boolean {
    const value = this.begin(which, key);
    this.chunk.plain(plain);
    return this.end(value);
  }

  rows({ key }: TableState): VisitRecord {
    const { chunk } = this;
    return ({ data }, at) => {
      chunk.u8(part.row);
      chunk.u32(key.length + keyLengthAt(data, at));
      chunk.codeUnits(key);
      chunk.range(data, at + keyOffset, valueEnd(data, at));
      return chunk.length >= chunkBytes;
    };
  }

  outcome(tenantId: number, outcome: OutcomeView): boolean {
    const key = tenantKey(tenantId) + outcome.positionKey;
    if (outcome.isVersion1) return this.entity(part.outcome, key, outcomePlain(outcome));
    const value = this.begin(part.outcome, key);
    this.chunk.u8(tags.bytes);
    this.chunk.u32(outcome.to - outcome.from);
    this.chunk.range(outcome.memory.data, outcome.from, outcome.to);
    return this.end(value);
  }

  changes({ tenantId }: ChangeLog): VisitChange {
    const { chunk } = this;
    const writer = new MutationWriter();
    const logKey = tenantKey(tenantId);
    return (shapes, data, at) => {
      this.start = chunk.length;
      chunk.u8(part.changes);
      chunk.u32(logKey.length + changeKeyBytes);
      chunk.codeUnits(logKey);
      writer.key(chunk, data, at);
      const value = chunk.beginLength();
      writer.value(chunk, shapes, data, at);
      return this.end(value);
    };
  }

  private begin(which: Part, key: string): number {
    this.start = this.chunk.length;
    this.chunk.u8(which);
    this.chunk.byteString(key);
    return this.chunk.beginLength();
  }

  private end(value: number): boolean {
    this.chunk.endLength(value);
    assert(this.chunk.length - this.start <= recordBytesMax, 'no record is larger than a decoder takes');
    return this.chunk.length >= chunkBytes;
  }
}

/**
 * Lazily encodes the state as canonical chunks for `decode`. Later commands can run while a checkpoint is written. A
 * chunk has at most `chunkBytes` plus one record, and may be short or empty.
 *
 * A reader that passes true to `next` only borrows the chunk, until its following call. That avoids copying every
 * chunk, which would create as much garbage as the state is large.
 */
export function* encodeChunks(state: KernelState): Generator<Uint8Array, undefined, boolean | undefined> {
  const encoder = new Encoder();
  const { chunk } = encoder;
  const slices = visit(state, encoder);
  let isBorrowed = false;
  while (slices.next().done !== true) {
    isBorrowed = (yield isBorrowed ? chunk.bytes.subarray(0, chunk.length) : chunk.take()) === true;
    chunk.reset();
  }
  if (chunk.length > 0) yield chunk.take();
  return undefined;
}

/** Encodes the whole state at once. */
export function encode(state: KernelState): Uint8Array[] {
  const chunks = [...encodeChunks(state)];
  assert(chunks.length > 0, 'even the first state has a header');
  return chunks;
}

/**
 * A 128-bit hex hash of everything that `encode` writes. Commands maintain it incrementally; only the header is hashed
 * here.
 */
export function stateHash(state: KernelState): string {
  const sum = state.digest.copy();
  const header = new Digest();
  digestEntity(header, part.header, '', headerPlain(state));
  sum.add(header);
  return sum.hex();
}

/** Computes `stateHash` from scratch, at the cost of a full encoding. For tests and `verify`. */
export function recomputeStateHash(state: KernelState): string {
  const sum = new Digest();
  const one = new Digest();
  const add = (hash: Digest): false => {
    sum.add(hash);
    return false;
  };
  const everything = visit(state, {
    entity: (which, key, plain) => {
      digestEntity(one, which, key, plain);
      return add(one);
    },
    rows: ({ tenantId, name }) => {
      const seed = rowSeed(tenantId, name);
      return ({ data }, at) => add(one.hash(seed, data, at + keyOffset, valueEnd(data, at)));
    },
    outcome: (tenantId, outcome) => {
      digestOutcome(one, tenantId, outcome);
      return add(one);
    },
    changes: ({ tenantId, floorLink }) => {
      const relinker = new Relinker(tenantId, floorLink);
      const { link } = relinker;
      add(link);
      // For each change, replace the previous link of the hash chain in the sum. Only the newest link counts, because
      // it covers all earlier changes.
      return (shapes, data, at) => {
        sum.subtract(link);
        relinker.change(shapes, data, at);
        return add(link);
      };
    },
  });
  while (everything.next().done !== true) continue;
  return sum.hex();
}
