import { assert } from '@kimberlite/base';
import { idempotencyWindowMin } from '@kimberlite/language';
import {
  byteStringAt,
  Digest,
  keyOffset,
  type Memory,
  valueAt,
  valueEnd,
  valueLengthBytes,
  writeByteString,
} from '@kimberlite/language/packed';
import type { Edit } from '../storage/collections/ordered-map.ts';
import { ByteMap } from '../storage/pages/byte-map.ts';
import { checksumBytes, writeChecksum } from '../storage/pages/record-checksum.ts';
import { type OutcomeView, readOutcome } from './outcome-record.ts';

/** The remembered outcomes of one tenant or, for tenant 0, of commands that belong to none. Key: `tenantKey`. */
export interface IdempotencyWindow {
  edit: Edit | null;
  readonly tenantId: number;
  /** By `intKey` of their position, which is the order of first use. */
  outcomes: ByteMap<OutcomeView>;
  /** Derived: each id's key in `outcomes`. An ordered map, so that no choice of ids can make lookups slow. */
  ids: ByteMap<string>;
  usedBytes: number;
  /** Derived: the part of `usedBytes` by which single outcomes exceed `guaranteedOutcomeBytes`. */
  excessBytes: number;
  /** A cache: no outcome is older than this. It saves a search while none can have expired. */
  oldestUs: number;
  readonly digest: Digest;
}

const readPositionKey = ({ data }: Memory, at: number): string =>
  byteStringAt(data, valueAt(data, at), valueEnd(data, at) - checksumBytes);

export function emptyWindow(tenantId: number, edit: Edit | null): IdempotencyWindow {
  assert(tenantId >= 0, 'a window belongs to a tenant or, as 0, to none');
  const outcomes = ByteMap.empty(readOutcome);
  return {
    edit,
    tenantId,
    outcomes,
    ids: ByteMap.empty(readPositionKey),
    usedBytes: 0,
    excessBytes: 0,
    oldestUs: 0,
    digest: new Digest(),
  };
}

/** Returned rows make an outcome much larger. They count against no quota, so they must give way to other tenants' rows. */
const guaranteedOutcomeBytes = 1_024;

/** Protocol version 1 stores no compact success, and guarantees every outcome. */
const excessOf = ({ isCompactSuccess, bytes }: OutcomeView): number =>
  isCompactSuccess ? Math.max(0, bytes - guaranteedOutcomeBytes) : 0;

/** The share of a window's bytes that its first `idempotencyWindowMin` ids account for. The rest can be reclaimed. */
export function guaranteedBytes({ outcomes: { size }, usedBytes, excessBytes }: IdempotencyWindow): number {
  const bytes = usedBytes - excessBytes;
  return size <= idempotencyWindowMin ? bytes : Math.floor((bytes / size) * idempotencyWindowMin);
}

/** The outcome with this id, however old. */
export function findOutcome({ ids, outcomes }: IdempotencyWindow, idKey: string): OutcomeView | undefined {
  const positionKey = ids.get(idKey);
  return positionKey === undefined ? undefined : outcomes.get(positionKey);
}

export function oldestOutcome({ outcomes }: IdempotencyWindow): OutcomeView | undefined {
  const { memory, at } = outcomes.records().seek('', true);
  return memory === null ? undefined : readOutcome(memory, at);
}

/** Yields the window's outcomes, oldest first. The window must not change meanwhile. */
export function* outcomesOf(window: IdempotencyWindow): Generator<OutcomeView, undefined> {
  for (const at = window.outcomes.ascend(); at.key !== undefined; at.next()) yield at.value;
  return undefined;
}

const hash = new Digest();
/** Holds the record of the longest id. */
const idRecord = new DataView(new ArrayBuffer(256));

/** Adds an outcome with a new id and position to a draft's own window. */
export function addOutcome(window: IdempotencyWindow, outcome: OutcomeView, idKey: string, edit: Edit): void {
  const { positionKey, memory } = outcome;
  idRecord.setUint16(0, idKey.length);
  const keyEnd = writeByteString(idRecord, keyOffset, idKey);
  idRecord.setUint32(keyEnd, positionKey.length + checksumBytes);
  writeChecksum(idRecord, writeByteString(idRecord, keyEnd + valueLengthBytes, positionKey));
  window.usedBytes += outcome.bytes;
  window.excessBytes += excessOf(outcome);
  window.digest.add(hash.read(memory.data, outcome.to));
  window.ids = window.ids.put(idKey, idRecord, 0, edit);
  window.outcomes = window.outcomes.put(positionKey, memory.data, outcome.at, edit);
  assert(window.ids.size === window.outcomes.size, 'each id has one outcome');
}

export function removeOutcome(window: IdempotencyWindow, outcome: OutcomeView, edit: Edit): void {
  window.usedBytes -= outcome.bytes;
  window.excessBytes -= excessOf(outcome);
  window.digest.subtract(hash.read(outcome.memory.data, outcome.to));
  window.ids = window.ids.delete(outcome.idKey, edit);
  window.outcomes = window.outcomes.delete(outcome.positionKey, edit);
}
