import { PackedWriter, type Plain, unpack } from '../packed/packed.ts';
import type { CallFailureKind, TimerRun, TransactionPart } from '../commands/command.ts';
import { idempotencyIdBytesMax, transactionPartsMax } from '../limits/limits.ts';
import { isStoredRejection, type StoredRejection } from '../commands/stored-rejection.ts';
import { Digest } from '../packed/digest.ts';
import { utf8Key } from '../packed/key.ts';
import { VarintReader, writeVarint } from '../packed/varints.ts';
import type { LoggedCall, LoggedMutation, MutationChanges } from '../commands/logged-mutation.ts';

// The encoding of logged runs. Numbers are varints.
//   run:  flags · position · digest? · (part count · part types · work · surcharge · rejection? · length · entries)?
//   call: flags · tenant · failure · result? · (idempotency key · fingerprint)? · run

const partCodes: Readonly<Record<TransactionPart['type'], number>> = {
  Insert: 0,
  Update: 1,
  Upsert: 2,
  Delete: 3,
  Increment: 4,
  InsertMany: 5,
  UpdateWhere: 6,
  DeleteWhere: 7,
  Publish: 8,
  Send: 9,
  Schedule: 10,
  Cancel: 11,
  StartAction: 12,
  RetryAction: 13,
  CancelAction: 14,
  SignOut: 15,
  RetryTimer: 16,
};
const listParts = (): MutationChanges['parts'] =>
  Object.keys(partCodes).map((type) => ({ type })) as MutationChanges['parts'];
const partsByCode = /* @__PURE__ */ listParts();

/** The ways in which a logged run can end. The index is the encoded code, and undefined means success. */
const runFailures: readonly (CallFailureKind | undefined)[] = [
  undefined,
  'FunctionRejected',
  'FunctionFailed',
  'Conflict',
];

const runFlags = { digest: 1, changes: 2, rejection: 4 } as const;
const callFlags = { result: 1, key: 2, retryRejected: 4 } as const;

export function writeRun(writer: PackedWriter, { position, digest, changes }: LoggedMutation): void {
  writer.u8(
    (digest ? runFlags.digest : 0) | (changes ? runFlags.changes : 0) | (changes?.rejection ? runFlags.rejection : 0),
  );
  writeVarint(writer, position);
  if (digest !== null) writer.lanes(digest);
  if (changes === null) return;
  const { parts, work, surcharge, rejection, memory, from, to } = changes;
  writeVarint(writer, parts.length);
  for (const { type } of parts) writer.u8(partCodes[type]);
  writeVarint(writer, work);
  writeVarint(writer, surcharge);
  if (rejection !== undefined) {
    const begun = writer.beginLength();
    // A stored rejection is plain data, although its interface does not say so.
    writer.plain(rejection as unknown as Plain);
    writer.endLength(begun);
  }
  writeVarint(writer, to - from);
  writer.range(memory.data, from, to);
}

function readRejection(reader: VarintReader): StoredRejection | undefined {
  const read = unpack(reader.memory.bytes.subarray(reader.take(reader.u32()), reader.at));
  const value: unknown = read.ok ? read.value : null;
  if (isStoredRejection(value) && Array.isArray(value.args)) return value;
  reader.failed = true;
  return undefined;
}

function readChanges(reader: VarintReader, hasRejection: boolean): MutationChanges {
  const parts: Pick<TransactionPart, 'type'>[] = [];
  for (let left = reader.varint(); left > 0 && !reader.failed; left--) {
    const part = partsByCode[reader.u8()];
    if (part === undefined || left > transactionPartsMax) reader.failed = true;
    else parts.push(part);
  }
  const work = reader.varint();
  const surcharge = reader.varint();
  const rejection = hasRejection ? readRejection(reader) : undefined;
  const from = reader.take(reader.varint());
  return { parts, work, surcharge, rejection, memory: reader.memory, from, to: reader.at };
}

/**
 * Decodes a logged run of a mutation. The result refers to the reader's memory, and is meaningless if `reader.failed`
 * is set afterwards.
 */
export function readRun(reader: VarintReader): LoggedMutation {
  const flags = reader.u8();
  const position = reader.varint();
  const digest = flags & runFlags.digest ? new Digest(reader.u32(), reader.u32(), reader.u32(), reader.u32()) : null;
  return {
    position,
    digest,
    changes: flags & runFlags.changes ? readChanges(reader, (flags & runFlags.rejection) !== 0) : null,
  };
}

/** Adds the run to a timer's transaction. Its changes replace the commands. */
export function withRun(timer: TimerRun, run: LoggedMutation | undefined): TimerRun {
  if (run === undefined) return timer;
  const writer = new PackedWriter(64);
  writeRun(writer, run);
  const transaction = run.changes === null ? timer.transaction : { ...timer.transaction, reads: [], commands: [] };
  return { ...timer, transaction, run: writer.take() };
}

/** Undefined if the bytes are malformed. */
export function decodeRun(bytes: Uint8Array): LoggedMutation | undefined {
  const reader = VarintReader.of(bytes);
  const run = readRun(reader);
  return reader.isDone && !reader.failed ? run : undefined;
}

/** What a `LoggedCall` is made of. */
export interface CallParts {
  readonly tenantId: number;
  readonly run: LoggedMutation;
  readonly ending: Pick<LoggedCall, 'result' | 'failure'>;
  readonly key: { readonly id: string; readonly fingerprint: string } | undefined;
  /** If true, a rejection is not remembered under the idempotency key. Needs protocol version 5. */
  readonly retryRejected?: true | undefined;
}

export function writeLoggedCall(
  writer: PackedWriter,
  { tenantId, run, ending: { result, failure }, key, retryRejected }: CallParts,
): void {
  writer.u8(
    (result === '' ? 0 : callFlags.result) |
      (key === undefined ? 0 : callFlags.key) |
      (retryRejected ? callFlags.retryRejected : 0),
  );
  writeVarint(writer, tenantId);
  writer.u8(runFailures.indexOf(failure));
  if (result !== '') writer.text(result);
  if (key !== undefined) {
    writer.text(key.id);
    writer.text(key.fingerprint);
  }
  writeRun(writer, run);
}

const none: readonly never[] = [];

/** Decodes what `writeLoggedCall` wrote. The result is meaningless if `reader.failed` is set afterwards. */
export function readLoggedCall(reader: VarintReader): LoggedCall {
  const flags = reader.u8();
  const tenantId = reader.varint();
  const code = reader.u8();
  const result = flags & callFlags.result ? reader.text() : '';
  const idempotencyId = flags & callFlags.key ? reader.text() : undefined;
  const fingerprint = flags & callFlags.key ? reader.text() : undefined;
  const isKeyValid =
    idempotencyId === undefined || (idempotencyId !== '' && utf8Key(idempotencyId).length <= idempotencyIdBytesMax);
  if (tenantId === 0 || code >= runFailures.length || !isKeyValid) reader.failed = true;
  const failure = runFailures[code];
  const run = readRun(reader);
  // Absent members are undefined, so that all calls have one hidden class.
  return {
    type: 'Transaction',
    tenantId,
    if: none,
    commands: none,
    result,
    failure,
    idempotencyId,
    fingerprint,
    retryRejected: flags & callFlags.retryRejected ? true : undefined,
    run,
  } as LoggedCall;
}
