import { assert } from '@kimberlite/base';
import { ChangePlains } from '../changes/change-codec.ts';
import { type ChangeLog, changesOf, linkChange } from '../changes/change-log.ts';
import { Digest } from '../state/digest.ts';
import type { WriteToLog } from '../effect.ts';
import {
  changeLogPlain,
  digestEntity,
  digestRow,
  headerPlain,
  indexPlain,
  makeRow,
  outcomePlain,
  type Part,
  part,
  projectionPlain,
  rowSeed,
  tablePlain,
  tenantPlain,
} from '../state/entry-digest.ts';
import { outcomesOf } from '../state/idempotency-window.ts';
import { intKey, tenantKey } from '../values/key.ts';
import { chunkBytes, recordBytesMax, tablesPerChunkMax } from '../limits.ts';
import { PackedWriter, type Plain } from './packed.ts';
import { revocationPlain } from '../state/revocations.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { writeStoredRow } from '../values/stored-row.ts';
import type { StoredRow } from '../values/value.ts';

// The encoded state is a sequence of records (part, key, value), ascending by part and key, each
//   u8 part · u32 length + key · u32 length + value (packed, see packed.ts; rows: see `writeRowValue`).
// Nothing derived and nothing internal is in it: no index entries, no counts, no tree shapes. So equal states
// give equal bytes, whatever led to them.

/** Receives the entries of a state in the order of the encoding. True: it has enough for now. */
interface EntryVisitor {
  entity(which: Part, key: string, value: Plain): boolean;
  row(table: TableState, key: string, row: StoredRow): boolean;
  /** Where a change log begins, behind the entry that says so. */
  changeLog(log: ChangeLog): void;
  change(log: ChangeLog, change: WriteToLog): boolean;
}

/** Shows all entries to the visitor, and yields where it has enough for now or nothing has come for a while. */
function* visit(state: KernelState, visitor: EntryVisitor): Generator<undefined, undefined> {
  if (visitor.entity(part.header, '', headerPlain(state))) yield;
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.tenant, at.key, tenantPlain(at.value))) yield;
  }
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.table, at.key, tablePlain(at.value))) yield;
  }
  for (const at = state.indexes.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.index, at.key, indexPlain(at.value))) yield;
  }
  for (const at = state.projections.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.projection, at.key, projectionPlain(at.value))) yield;
  }
  let passed = 0;
  for (const table = state.tables.ascend(); table.key !== undefined; table.next()) {
    for (const at = table.value.rows.ascend(); at.key !== undefined; at.next()) {
      if (visitor.row(table.value, at.key, at.value)) yield;
    }
    passed += 1;
    // Tables without rows write nothing, and there may be a million of them.
    if (passed % tablesPerChunkMax === 0) yield;
  }
  for (const window = state.idempotency.ascend(); window.key !== undefined; window.next()) {
    for (const remembered of outcomesOf(window.value)) {
      const key = window.key + intKey(remembered.position);
      if (visitor.entity(part.outcome, key, outcomePlain(remembered))) yield;
    }
  }
  for (const log = state.changes.ascend(); log.key !== undefined; log.next()) {
    if (visitor.entity(part.changes, log.key, changeLogPlain(log.value))) yield;
    visitor.changeLog(log.value);
    for (const change of changesOf(log.value)) if (visitor.change(log.value, change)) yield;
  }
  for (const at = state.revocations.entries.ascend(); at.key !== undefined; at.next()) {
    if (visitor.entity(part.revocation, at.key, revocationPlain(at.value))) yield;
  }
  return undefined;
}

/**
 * Lazily encodes the state as canonical chunks for `decode`. The state is immutable, so later commands can run while a
 * checkpoint is written. A chunk has at most `chunkBytes` plus one record, and may be short or empty.
 */
export function* encodeChunks(state: KernelState): Generator<Uint8Array, undefined> {
  const chunk = new PackedWriter(chunkBytes + 8_192);
  /** Writes the part and the key, which may come in two pieces, and begins the value. */
  const begin = (which: Part, first: string, rest: string): number => {
    chunk.u8(which);
    chunk.u32(first.length + rest.length);
    chunk.codeUnits(first);
    chunk.codeUnits(rest);
    return chunk.beginLength();
  };
  const end = (start: number, value: number): boolean => {
    chunk.endLength(value);
    assert(chunk.length - start <= recordBytesMax, 'no record is larger than a decoder takes');
    return chunk.length >= chunkBytes;
  };
  let plains = new ChangePlains();
  const slices = visit(state, {
    entity: (which, key, plain) => {
      const start = chunk.length;
      const value = begin(which, key, '');
      chunk.plain(plain);
      return end(start, value);
    },
    row: (table, key, row) => {
      const start = chunk.length;
      const value = begin(part.row, table.key, key);
      writeStoredRow(chunk, row);
      return end(start, value);
    },
    changeLog: () => {
      plains = new ChangePlains();
    },
    change: (log, change) => {
      const start = chunk.length;
      const value = begin(part.changes, tenantKey(log.tenantId), plains.key(change));
      chunk.plain(plains.value(change));
      return end(start, value);
    },
  });
  while (slices.next().done !== true) {
    yield chunk.take();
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

/** A change with the hashes of its rows made anew. */
function rehashed(change: WriteToLog): WriteToLog {
  const { tenantId, table, key, before, after } = change;
  const seed = rowSeed(tenantId, table);
  const again = (row: StoredRow | null): StoredRow | null =>
    row && makeRow(seed, key, row.version, row.cells, row.expiresAt);
  return { ...change, before: again(before), after: again(after) };
}

/** Computes `stateHash` from scratch, at the cost of a full encoding. For tests and `verify`. */
export function recomputeStateHash(state: KernelState): string {
  const sum = new Digest();
  const one = new Digest();
  const link = new Digest();
  const everything = visit(state, {
    entity: (which, key, plain) => {
      digestEntity(one, which, key, plain);
      sum.add(one);
      return false;
    },
    row: (table, key, row) => {
      digestRow(one, rowSeed(table.tenantId, table.name), key, row);
      sum.add(one);
      return false;
    },
    changeLog: (log) => {
      link.subtract(link);
      link.add(log.floorLink);
      sum.add(link);
    },
    // The newest link stands for all of them.
    change: (_log, change) => {
      sum.subtract(link);
      linkChange(link, rehashed(change));
      sum.add(link);
      return false;
    },
  });
  while (everything.next().done !== true) continue;
  return sum.hex();
}
