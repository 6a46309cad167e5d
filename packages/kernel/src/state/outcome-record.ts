import { assert, decodeUtf8, isNatural } from '@kimberlite/base';
import type { CommandResult, Lanes } from '@kimberlite/language';
import { entityOverheadBytes, idempotencyIdBytesMax, outcomeOverheadBytes } from '@kimberlite/language';
import type { StoredOutcome } from '@kimberlite/language/commands';
import {
  byteStringAt,
  Digest,
  hashedFlag,
  int64At,
  intKey,
  intOfKey,
  keyOffset,
  type Memory,
  PackedReader,
  PackedWriter,
  type Plain,
  tenantKey,
  valueAt,
  valueEnd,
} from '@kimberlite/language/packed';
import { isRecord } from '@kimberlite/language/values';
import { digestEntity, outcomeSeed, part } from '../rows/entry-hash.ts';
import { outcomePlain } from './entry-digest.ts';
import { isOutcomeOwner, isShare, type OutcomeOwner, shareLength } from './outcome-owner.ts';
import type { RememberedOutcome } from './state.ts';

// A remembered outcome is a hashed record whose key is its position. The value is
//   u8 form · i64 timestamp · command hash · u8 length + idempotency key · content · packed owner, if any ·
//     share, if any
// From protocol version 2, checkpoints and the state hash use this value as it is.

const forms = {
  /**
   * Remembered under version 1, and still encoded, hashed and counted by its rules. The content is the packed outcome.
   */
  version1: 1,
  /** The content is the packed outcome. */
  rejection: 2,
  /** The content is the op as i64, then the packed result or null. */
  success: 3,
} as const;

/**
 * Set in the form byte if the record ends with a share, which identifies the caller (see `key-shares.ts`). From
 * protocol version 6.
 */
const shareFlag = 0x80;
/** Bytes counted for an outcome's record in its share. */
const shareOverheadBytes = 40;

const timestampOffset = 1;
const commandHashOffset = 9;
const idOffset = 26;
const positionBytes = 8;
/**
 * Bytes of a version 1 entry besides its id and its packed outcome: its key, field names, timestamp and command hash.
 */
const version1FieldsBytes = 132;

/** Reads a remembered outcome in place. It is valid until its window next changes. */
export class OutcomeView implements RememberedOutcome {
  readonly memory: Memory;
  readonly at: number;
  /** The value's range. The record's hash follows it. */
  readonly from: number;
  readonly to: number;

  constructor(memory: Memory, at: number) {
    this.memory = memory;
    this.at = at;
    this.from = valueAt(memory.data, at);
    this.to = valueEnd(memory.data, at);
  }

  get positionKey(): string {
    return byteStringAt(this.memory.data, this.at + keyOffset, this.at + keyOffset + positionBytes);
  }

  get position(): number {
    return intOfKey(this.positionKey);
  }

  get timestamp(): number {
    return int64At(this.memory.data, this.from + timestampOffset);
  }

  get commandHash(): string {
    return new Digest().read(this.memory.data, this.from + commandHashOffset).hex();
  }

  /** The id's UTF-8 bytes. */
  get idKey(): string {
    return byteStringAt(this.memory.data, this.from + idOffset, this.contentAt);
  }

  get idempotencyId(): string {
    return decodeUtf8(this.memory.bytes, this.from + idOffset, this.contentAt) ?? '';
  }

  get isVersion1(): boolean {
    return this.memory.data.getUint8(this.from) === forms.version1;
  }

  get isCompactSuccess(): boolean {
    return (this.memory.data.getUint8(this.from) & ~shareFlag) === forms.success;
  }

  /** Identifies the caller whose share of the idempotency window this outcome counts towards, if recorded. */
  get share(): string | undefined {
    return this.hasShare ? byteStringAt(this.memory.data, this.to - shareLength, this.to) : undefined;
  }

  get hasShare(): boolean {
    return this.memory.data.getUint8(this.from) >= shareFlag;
  }

  /** Decoded from the stored bytes, so it is the same whether or not the replica has restarted. */
  get outcome(): StoredOutcome {
    const reader = new PackedReader(this.memory.bytes);
    reader.at = this.contentAt;
    // The casts are safe, because the content is always a packed outcome or result.
    if (!this.isCompactSuccess) return reader.plain() as unknown as StoredOutcome;
    const success = {
      ok: true,
      position: this.position,
      op: reader.i64(),
      timestamp: this.timestamp,
      isReplay: false,
    } as const;
    const result = reader.plain() as unknown as CommandResult | null;
    return result === null ? success : { result, ...success };
  }

  get owner(): OutcomeOwner | undefined {
    const reader = new PackedReader(this.memory.bytes);
    reader.at = this.contentAt;
    if (this.isCompactSuccess) reader.i64();
    reader.plain();
    return reader.at < this.to - (this.hasShare ? shareLength : 0) ? (reader.plain() as OutcomeOwner) : undefined;
  }

  /**
   * The bytes that the outcome counts against the budget. Its idempotency key counts twice, because the window's `ids`
   * map stores it too.
   */
  get bytes(): number {
    const idAt = this.from + idOffset;
    if (this.isVersion1) return this.to - idAt + version1FieldsBytes + entityOverheadBytes;
    return (
      this.to - this.from + this.contentAt - idAt + outcomeOverheadBytes + (this.hasShare ? shareOverheadBytes : 0)
    );
  }

  private get contentAt(): number {
    return this.from + idOffset + this.memory.data.getUint8(this.from + idOffset - 1);
  }
}

export const readOutcome = (memory: Memory, at: number): OutcomeView => new OutcomeView(memory, at);

const writer = new PackedWriter();
const seed = new Digest();
const hash = new Digest();

/** Computes the hash of an outcome, ignoring the stored one. */
export function digestOutcome(out: Digest, tenantId: number, view: OutcomeView): void {
  if (view.isVersion1) digestEntity(out, part.outcome, tenantKey(tenantId) + view.positionKey, outcomePlain(view));
  else out.hash(outcomeSeed(seed, tenantId), view.memory.data, view.at + keyOffset, view.to);
}

function begin(position: number, out = writer): number {
  out.reset().u16(positionBytes | hashedFlag);
  out.codeUnits(intKey(position));
  return out.beginLength();
}

function seal(tenantId: number, begun: number, out = writer): OutcomeView {
  out.endLength(begun);
  const view = new OutcomeView(out, 0);
  digestOutcome(hash, tenantId, view);
  out.lanes(hash);
  return view;
}

const bareWriter = new PackedWriter();

/** The record as protocol version 5 would have built it. The result is valid until the next call. */
export function withoutShare(tenantId: number, outcome: OutcomeView): OutcomeView {
  if (!outcome.hasShare) return outcome;
  const { memory, from, to } = outcome;
  const begun = begin(outcome.position, bareWriter);
  bareWriter.u8(memory.data.getUint8(from) & ~shareFlag);
  bareWriter.range(memory.data, from + 1, to - shareLength);
  return seal(tenantId, begun, bareWriter);
}

export interface NewOutcome {
  readonly idKey: string;
  readonly position: number;
  readonly timestamp: number;
  readonly commandHash: Lanes;
  readonly outcome: StoredOutcome;
  readonly owner?: OutcomeOwner | undefined;
  readonly share?: string | undefined;
}

/** Builds an outcome's record. The result is valid until the next one is built. */
export function buildOutcome(tenantId: number, parts: NewOutcome, isVersion1: boolean): OutcomeView {
  const { idKey, position, timestamp, commandHash, outcome, owner, share } = parts;
  assert(idKey.length <= idempotencyIdBytesMax, 'an idempotency id was validated');
  const begun = begin(position);
  const success = !isVersion1 && outcome.ok ? outcome : null;
  const form = isVersion1 ? forms.version1 : success === null ? forms.rejection : forms.success;
  writer.u8(share === undefined ? form : form | shareFlag);
  writer.i64(timestamp);
  writer.lanes(commandHash);
  writer.u8(idKey.length);
  writer.codeUnits(idKey);
  if (success !== null) writer.i64(success.op);
  // Outcomes are plain data, although their interfaces do not declare it.
  writer.plain((success === null ? outcome : (success.result ?? null)) as unknown as Plain);
  if (owner !== undefined) writer.plain(owner);
  if (share !== undefined) writer.codeUnits(share);
  return seal(tenantId, begun);
}

/** Builds the record of a version 2 value from a checkpoint. Undefined if the value is malformed. */
export function decodeOutcome(
  tenantId: number,
  position: number,
  reader: PackedReader,
  end: number,
): OutcomeView | undefined {
  const from = reader.at;
  const flagged = reader.u8();
  const form = flagged & ~shareFlag;
  const shareAt = form === flagged ? end : end - shareLength;
  const timestamp = reader.i64();
  reader.at = from + idOffset - 1;
  const idLength = reader.u8();
  if (idLength > idempotencyIdBytesMax || !reader.passText(idLength) || !isNatural(timestamp)) return undefined;
  const op = form === forms.success ? reader.i64() : 0;
  const content = reader.plain();
  const isSuccess = form === forms.success && isNatural(op) && (content === null || isRecord(content));
  const isRejection = form === forms.rejection && isRecord(content) && content['ok'] === false;
  if (reader.at < shareAt && !isOutcomeOwner(reader.plain())) return undefined;
  if (!(isSuccess || isRejection) || reader.failed || reader.at !== shareAt) return undefined;
  if (shareAt < end && !(reader.passText(shareLength) && isShare(byteStringAt(reader.data, shareAt, end))))
    return undefined;
  const begun = begin(position);
  writer.range(reader.data, from, end);
  return seal(tenantId, begun);
}
