import { err, ok, type Result, SegmentUnavailable } from '@kimberlite/base';
import { auditSliceBytes, overheads } from '@kimberlite/language';
import type { Memory, RowView } from '@kimberlite/language/packed';
import { Digest, isSameHash, keyAt, recordBytes, scratch, zeroDigest } from '@kimberlite/language/packed';
import { expiryKey, timerKey } from '../../draft/expiry.ts';
import type { ChangeLog } from '../../history/change-log.ts';
import { checkChangeLog } from '../../history/check-log.ts';
import { GroupBalance } from '../../indexes/group-balance.ts';
import { rowEntries, rowKey } from '../../indexes/index-entry.ts';
import { entryCount, isMerged, mapOf, noRun, runOf } from '../../indexes/index-runs.ts';
import { projectionMaps } from '../../indexes/projection.ts';
import { includes, type ProjectionState } from '../../state/derived.ts';
import type { IdempotencyWindow } from '../../state/idempotency-window.ts';
import { type KeyShares, readTotals, sharedOutcomeKey } from '../../state/key-shares.ts';
import { isIntactOutcome, isIntactRow } from '../../state/record-checks.ts';
import type { IndexState, KernelState, TableState } from '../../state/state.ts';
import type { ByteMap } from '../../storage/pages/byte-map.ts';
import { matchesChecksum } from '../../storage/pages/record-checksum.ts';
import { describeEntry, entriesOf, type Entry } from './catalog-entries.ts';

// Verifies a state's data against its catalog; `openState` verifies only the catalog. Each map is read once, in key
// order. A derived map, such as an index, is compared with its source by summing the hashes of the expected entries,
// because looking up each entry would miss the cache.

/** Returns whether the data is intact. The cache may be trimmed at each yield. */
type Check = Generator<undefined, boolean, undefined>;
type TestRecord = (key: string, memory: Memory, at: number) => boolean;

const one = new Digest();

/** Tests each record, their order and their number. */
function* checkRecords(map: ByteMap<unknown>, test: TestRecord): Check {
  let from = '';
  for (let count = 0; ; yield) {
    const cursor = map.records().seek(from, true);
    for (let bytes = 0; ; cursor.next()) {
      const { memory, at } = cursor;
      if (memory === null) return count === map.size;
      const key = keyAt(memory.data, at);
      if (key < from || !test(key, memory, at)) return false;
      from = `${key}\u0000`;
      count += 1;
      bytes += recordBytes(memory.data, at);
      if (bytes >= auditSliceBytes) break;
    }
  }
}

const checkDerived = <V>(map: ByteMap<V>, test: (key: string, value: V) => boolean): Check =>
  checkRecords(map, (key, memory, at) => matchesChecksum(memory.data, at) && test(key, map.read(memory, at)));

/** The entries that a map should have. */
class ExpectedEntries {
  private readonly sum = new Digest();

  add(key: string, value: string): true {
    scratch.reset().byteString(key);
    scratch.codeUnits(value);
    scratch.hash(one, zeroDigest);
    this.sum.add(one);
    return true;
  }

  *check(map: ByteMap<string>): Check {
    const found = new ExpectedEntries();
    const isRead = yield* checkDerived(map, (key, value) => found.add(key, value));
    return isRead && isSameHash(found.sum, this.sum);
  }
}

/** The entries that an index and its runs should have. */
class ExpectedIndex {
  private readonly index: IndexState;
  private readonly merged = new ExpectedEntries();
  private readonly runs: readonly ExpectedEntries[];
  private count = 0;
  private keyBytes = 0;

  constructor(index: IndexState) {
    this.index = index;
    this.runs = index.runs?.maps.map(() => new ExpectedEntries()) ?? [];
  }

  addRow(table: TableState, key: string, row: RowView): void {
    const { index } = this;
    if (!includes(index, key, row.version)) return;
    const { keys, value } = rowEntries(table, index, key, row);
    const run = runOf(index, key, row.version);
    for (const entry of keys) {
      if (run !== noRun) this.runs[run]?.add(entry, value);
      if (isMerged(index, run, entry)) this.merged.add(entry, value);
      this.count += 1;
      this.keyBytes += entry.length;
    }
  }

  *check({ accounting }: KernelState): Check {
    const { index, count, keyBytes } = this;
    if (count !== entryCount(index) || keyBytes + count * overheads[accounting].entryBytes !== index.entryBytes)
      return false;
    for (const [run, expected] of this.runs.entries()) if (!(yield* expected.check(mapOf(index, run)))) return false;
    return yield* this.merged.check(index.entries);
  }
}

function* checkRows(state: KernelState, table: TableState, visit?: (key: string, row: RowView) => void): Check {
  const sum = new Digest();
  let bytes = 0;
  const isRead = yield* checkRecords(table.rows, (key, memory, at) => {
    if (!isIntactRow(table.seed, memory.data, at)) return false;
    const row = table.rows.read(memory, at);
    sum.add(one.read(memory.data, row.to));
    bytes += row.countedBytes(state.accounting);
    visit?.(key, row);
    return row.version <= state.position && rowKey(table, row) === key;
  });
  return isRead && isSameHash(sum, table.digest) && bytes === table.rowBytes;
}

function* checkGroups(balance: GroupBalance): Check {
  const [groups, frequencies] = projectionMaps(balance.projection);
  return (
    (yield* checkDerived(groups, (key, cells) => balance.subtractGroup(key, cells))) &&
    (yield* checkDerived(frequencies, (key, cells) => balance.subtractFrequency(key, cells))) &&
    balance.isSettled
  );
}

function* checkTable(state: KernelState, table: TableState): Check {
  const expiries = new ExpectedEntries();
  const indexes = table.indexes.map((key) => new ExpectedIndex(state.indexes.get(key) as IndexState));
  const balances = table.projections.map((key) => new GroupBalance(state.projections.get(key) as ProjectionState));
  const isIntact = yield* checkRows(state, table, (key, row) => {
    for (const balance of balances) if (includes(balance.projection, key, row.version)) balance.addRow(table, row);
    if (row.expiresAt !== undefined) expiries.add(expiryKey(row.expiresAt, key), key);
    for (const expected of indexes) expected.addRow(table, key, row);
  });
  if (!isIntact || !(yield* expiries.check(table.expiries))) return false;
  for (const expected of indexes) if (!(yield* expected.check(state))) return false;
  for (const balance of balances) if (!(yield* checkGroups(balance))) return false;
  const timer = timerKey(table);
  return timer === undefined || state.timers.get(timer) === table.key;
}

/**
 * Verifies the per-caller records of an idempotency window. `expected` already holds the record that each outcome
 * should have in its caller's share.
 */
function* checkShares(shares: KeyShares, expected: ExpectedEntries): Check {
  let { keys, excessBytes } = shares;
  const isRead = yield* checkDerived(shares.records, (key, value) => {
    const read = readTotals(key, value);
    if (read === undefined) return true;
    keys -= read.totals.keys;
    excessBytes -= read.totals.excessBytes;
    for (const rankKey of read.rankKeys) expected.add(rankKey, '');
    return expected.add(key, value);
  });
  return isRead && keys === 0 && excessBytes === 0 && (yield* expected.check(shares.records));
}

function* checkWindow({ tenantId, outcomes, ids, shares, digest, usedBytes }: IdempotencyWindow): Check {
  const [sum, expected, shared] = [new Digest(), new ExpectedEntries(), new ExpectedEntries()];
  let bytes = 0;
  const isRead = yield* checkRecords(outcomes, (key, memory, at) => {
    const outcome = outcomes.read(memory, at);
    sum.add(one.read(memory.data, outcome.to));
    bytes += outcome.bytes;
    const { share } = outcome;
    if (share !== undefined) shared.add(sharedOutcomeKey(share, key), '');
    return isIntactOutcome(tenantId, memory, at) && expected.add(outcome.idKey, key);
  });
  if (!isRead || !isSameHash(sum, digest) || bytes !== usedBytes) return false;
  return (yield* expected.check(ids)) && (yield* checkShares(shares, shared));
}

function* checkLog(log: ChangeLog): Check {
  const steps = checkChangeLog(log);
  let step = steps.next();
  for (let bytes = 0; step.done !== true; step = steps.next()) {
    bytes += step.value;
    if (bytes < auditSliceBytes) continue;
    bytes = 0;
    yield;
  }
  return step.value;
}

function* checkEntry(state: KernelState, entry: Entry): Check {
  if (entry.kind === 'table') return yield* checkTable(state, entry.entity);
  if (entry.kind === 'window') return yield* checkWindow(entry.entity);
  if (entry.kind === 'log') return yield* checkLog(entry.entity);
  // Indexes and projections are checked with their table.
  if (entry.kind !== 'alteration') return true;
  for (const { entries } of entry.entity.indexes.values())
    if (!(yield* checkDerived(entries, () => true))) return false;
  return yield* checkRows(state, entry.entity.target);
}

/** Reads all data of a state, and compares it with the state's sums. It throws only `SegmentUnavailable`. */
export function* verifyState(state: KernelState): Generator<undefined, Result<void, string>, undefined> {
  for (const entry of entriesOf(state)) {
    try {
      if (!(yield* checkEntry(state, entry)))
        return err(`${describeEntry(entry)} differs from the state's hash or counts`);
    } catch (error) {
      if (error instanceof SegmentUnavailable) throw error;
      return err(`${describeEntry(entry)} has a record that cannot be read (${String(error)})`);
    }
    if (entry.kind !== 'revocation' && entry.kind !== 'move') yield;
  }
  return ok(undefined);
}
