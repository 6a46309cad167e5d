import {
  assert,
  checkpointPartBytes,
  checkpointPartsMax,
  type Checksum,
  decodePrepare,
  decodePrepareHeader,
  decodeUtf8,
  encodePrepareHeader,
  encodeUtf8,
  FixedReader,
  FixedWriter,
  frameBytesMax,
  type Hasher,
  isInForce,
  ok,
  type Op,
  type Prepare,
  type PrepareHeader,
  prepareHeaderBytes,
  type ReplicaId,
  replicasMax,
  type Result,
  segmentBytesMax,
  type Timestamp,
  unreachable,
  type View,
} from '@kimberlite/base';
import {
  type CheckpointMark,
  type CheckpointOffer,
  encodeMembership,
  type LogSummary,
  type Membership,
  type Message,
  type MessageType,
  readMembership,
  reportsMax,
  segmentsPerMessageMax,
  type StateReport,
  type SuffixMark,
  type Vitals,
} from '@kimberlite/vsr';
import { SlabWriter } from '../slabs/slab-writer.ts';
import { frameHeaderBytes } from '../frame.ts';
import { headersPerMessageMax, peerTextBytesMax } from '../limits.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { encodeLogHistory, readLogHistory } from './log-history-codec.ts';

// Messages between replicas have a fixed binary layout: they are few and frequent, and their fields are numbers and
// checksums. A prepare is sent as the same bytes that the log stores, so it is never encoded twice.

const codes: { readonly [Type in MessageType]: number } = {
  prepare: 1,
  'prepare-ok': 2,
  heartbeat: 3,
  'heartbeat-ok': 4,
  ping: 5,
  pong: 6,
  'start-view-change': 7,
  'do-view-change': 8,
  'start-view': 9,
  'request-start-view': 10,
  'request-headers': 11,
  headers: 12,
  'request-prepare': 13,
  'repair-prepare': 14,
  'request-checkpoint': 15,
  'checkpoint-offer': 16,
  'request-checkpoint-part': 17,
  'checkpoint-part': 18,
  'new-epoch': 19,
  'request-segments': 20,
  segments: 21,
  'request-read-index': 22,
  'read-index': 23,
  'request-new-checkpoint': 24,
};
const typeOfCode = new Map(Object.entries(codes).map(([type, code]) => [code, type as MessageType]));

/** A checkpoint in an offer: stable u8 · content u64 · checksum 16 · header. */
const offerBytes = 1 + 8 + 16 + prepareHeaderBytes;

/** A report of a state: flag u8 · op u64 · hash, a text · sessions 16. */
const reportBytesMax = 1 + 8 + 1 + peerTextBytesMax + 16;

/** Type u8, sender u8, its incarnation u32, and the fixed fields of the longest message. */
const fixedBytesMax = 160;
assert(
  headersPerMessageMax * (prepareHeaderBytes + 32) <= frameBytesMax,
  'the longest list of headers fits into a frame',
);

const fixedFields = /* @__PURE__ */ new Uint8Array(fixedBytesMax + peerTextBytesMax);
const frames = /* @__PURE__ */ new SlabWriter();

function encodeText(writer: FixedWriter, text: string): void {
  const bytes = encodeUtf8(text);
  assert(bytes.length <= peerTextBytesMax, 'a text field of a peer message is within its bound');
  writer.u8(bytes.length).raw(bytes);
}

function encodeReport(writer: FixedWriter, report: StateReport | null): void {
  writer.u8(report === null ? 0 : 1);
  if (report === null) return;
  writer.u64(report.op);
  encodeText(writer, report.hash);
  writer.hex128(report.sessions);
}

function encodeReports(reports: readonly StateReport[]): Uint8Array {
  assert(reports.length <= reportsMax, 'the reports of one message are within their bound');
  const writer = new FixedWriter(1 + reports.length * reportBytesMax);
  writer.u8(reports.length);
  for (const report of reports) encodeReport(writer, report);
  return writer.bytes.subarray(0, writer.offset);
}

function encodeCheckpointMark(writer: FixedWriter, mark: CheckpointMark | null): void {
  writer.u8(mark === null ? 0 : 1);
  if (mark !== null) writer.u64(mark.op).hex128(mark.checksum);
}

function encodeOffer({ ref, stable }: CheckpointOffer): Uint8Array {
  const writer = new FixedWriter(offerBytes);
  writer
    .u8(stable ? 1 : 0)
    .u64(ref.contentBytes)
    .hex128(ref.checksum)
    .raw(encodePrepareHeader(ref.header));
  return writer.bytes;
}

function encodeNames(names: readonly Checksum[]): Uint8Array {
  assert(names.length <= segmentsPerMessageMax, 'the segment names of one message are within their bound');
  const writer = new FixedWriter(1 + 16 * names.length).u8(names.length);
  for (const name of names) writer.hex128(name);
  return writer.bytes;
}

function encodeMark(mark: SuffixMark): Uint8Array {
  const writer = new FixedWriter(32 + prepareHeaderBytes);
  const flags =
    (mark.present ? 1 : 0) | (mark.nack ? 2 : 0) | (mark.id === null ? 0 : 4) | (mark.header === null ? 0 : 8);
  writer.u64(mark.op).u8(flags);
  if (mark.id !== null) writer.hex128(mark.id);
  if (mark.header !== null) writer.raw(encodePrepareHeader(mark.header));
  return writer.bytes.subarray(0, writer.offset);
}

/**
 * Contacts as a bit set u8 · caught up u8 · heap limit u64 · memory limit u64 · optionally spare disk space u64 ·
 *   optionally the
 * space for checkpoints: op u64, bytes u64, freeing u8.
 */
function encodeVitals(writer: FixedWriter, vitals: Vitals, version: number): void {
  const { contacts, isCaughtUp, heapLimitBytes, memoryLimitBytes, diskSpareBytes, checkpointSpace: space } = vitals;
  writer.u8(contacts.reduce((set, replica) => set | (1 << replica), 0));
  writer
    .u8(isCaughtUp ? 1 : 0)
    .u64(heapLimitBytes)
    .u64(memoryLimitBytes);
  if (!isInForce('segments', version) || diskSpareBytes === undefined) return;
  writer.u64(diskSpareBytes);
  if (isInForce('checkpoint-space', version) && space !== undefined)
    writer
      .u64(space.op)
      .u64(space.bytes)
      .u8(space.isFreeing ? 1 : 0);
}

/**
 * Encodes a log summary as log view u64 · inherited op u64 · history. It is the last field of its message, so it can be
 * omitted.
 */
function encodeSummary(summary: LogSummary | undefined, version: number): readonly Uint8Array[] {
  if (summary === undefined || !isInForce('log-summaries', version)) return [];
  return [new FixedWriter(16).u64(summary.logView).u64(summary.inherited).bytes, encodeLogHistory(summary)];
}

/** Writes the message's fixed-size fields to `writer`, and returns the byte strings that follow them. */
function encodeParts(message: Message, writer: FixedWriter, version: number): readonly Uint8Array[] {
  switch (message.type) {
    case 'prepare':
      writer.u64(message.view).u64(message.commit).u64(message.round);
      return [message.prepare.bytes];
    case 'prepare-ok':
      writer.u64(message.view).u64(message.op).hex128(message.id).u64(message.round).u64(message.checkpoint);
      encodeReport(writer, message.report);
      if (message.wantsCommit === true && isInForce('announced-commits', version)) writer.u8(1);
      return [];
    case 'heartbeat':
      writer.u64(message.view).u64(message.number).u64(message.commit).u64(message.round).u64(message.trimmed);
      encodeReport(writer, message.report);
      encodeCheckpointMark(writer, message.stable);
      if (message.isQuiet === true && isInForce('quiet-heartbeats', version)) writer.u8(1);
      return [];
    case 'heartbeat-ok':
      writer.u64(message.view).u64(message.number).u64(message.round).u64(message.commit).u64(message.applied);
      writer.u16(message.newest);
      encodeReport(writer, message.report);
      encodeCheckpointMark(writer, message.checkpoint);
      if (isInForce('vitals', version) && message.vitals !== undefined) encodeVitals(writer, message.vitals, version);
      return [];
    case 'request-read-index':
      writer.u64(message.view).u64(message.number);
      encodeText(writer, message.nonce);
      return [];
    case 'read-index':
      writer.u64(message.view).u64(message.number).u64(message.op).u64(message.commit).u64(message.head);
      encodeText(writer, message.nonce);
      encodeText(writer, message.codeId);
      return [];
    case 'ping':
      writer.u64(message.sentAtUs);
      encodeCheckpointMark(writer, message.checkpoint);
      return [encodeReports(message.reports), ...encodeSummary(message.summary, version)];
    case 'pong':
      writer.u64(message.sentAtUs).u64(message.realtimeUs);
      if (isInForce('vitals', version) && message.vitals !== undefined) encodeVitals(writer, message.vitals, version);
      return [];
    case 'start-view-change':
      writer.u64(message.view);
      return [];
    case 'do-view-change':
      writer.u64(message.view).u64(message.logView).u64(message.commit).u64(message.checkpoint);
      writer.u64(message.head).u64(message.timestamp).u16(message.suffix.length);
      return [...message.suffix.map(encodeMark), ...encodeSummary(message.summary, version)];
    case 'start-view':
      writer.u64(message.view).u64(message.commit).u64(message.checkpoint);
      encodeText(writer, message.nonce);
      writer.u16(message.suffix.length);
      return [...message.suffix.map(encodePrepareHeader), ...encodeSummary(message.summary, version)];
    case 'request-start-view':
      writer.u64(message.view);
      encodeText(writer, message.nonce);
      return [];
    case 'request-headers':
      writer.u64(message.low).u64(message.high).hex128(message.highId);
      return [];
    case 'headers':
      writer.u16(message.headers.length);
      return message.headers.map(encodePrepareHeader);
    case 'request-prepare':
      writer.u64(message.op).hex128(message.id);
      return [];
    case 'repair-prepare':
      return [message.prepare.bytes];
    case 'request-checkpoint':
      return [];
    case 'checkpoint-offer':
      writer.u8(message.offers.length);
      return message.offers.map(encodeOffer);
    case 'request-checkpoint-part':
      writer.hex128(message.checksum).u32(message.part);
      return [];
    case 'checkpoint-part':
      writer
        .hex128(message.checksum)
        .u32(message.part)
        .u8(message.bytes === null ? 0 : 1);
      return message.bytes === null ? [] : [message.bytes];
    case 'request-new-checkpoint':
      writer.u64(message.op);
      return [];
    case 'request-segments':
      return [encodeNames(message.names)];
    case 'segments':
      writer.u8(message.segments.length);
      return [
        ...message.segments.flatMap((bytes) => [new FixedWriter(4).u32(bytes.length).bytes, bytes]),
        encodeNames(message.lacking),
      ];
    case 'new-epoch':
      return [encodeMembership(message.membership), ...encodeSummary(message.summary, version)];
    default:
      return unreachable(message);
  }
}

/** Encodes the message after space for a frame header. */
export function encodePeerBody(message: Message, incarnation: number, version: number): Uint8Array {
  const writer = new FixedWriter(fixedFields);
  writer.u8(codes[message.type]).u8(message.from).u32(incarnation);
  const parts = encodeParts(message, writer, version);
  assert(parts.length <= headersPerMessageMax, 'a message lists no more headers than its bound');
  let sizeBytes = frameHeaderBytes + writer.offset;
  for (const part of parts) sizeBytes += part.length;
  frames.begin(sizeBytes);
  frames.skip(frameHeaderBytes);
  frames.range(fixedFields, 0, writer.offset);
  for (const part of parts) frames.raw(part);
  return frames.finish();
}

/** Reads one message. An invalid field sets `failed`, which is checked once at the end. */
class MessageReader {
  readonly fields: FixedReader;
  private readonly hasher: Hasher;
  failure: string | null = null;

  constructor(bytes: Uint8Array, hasher: Hasher) {
    this.fields = new FixedReader(bytes);
    this.hasher = hasher;
  }

  fail(what: string): void {
    this.failure ??= what;
  }
  from(): ReplicaId {
    const from = this.fields.u8();
    if (from >= replicasMax) this.fail(`sender ${from} is not a valid replica id`);
    return from as ReplicaId;
  }
  view(): View {
    return this.fields.u64() as View;
  }
  op(): Op {
    return this.fields.u64() as Op;
  }
  id(): Checksum {
    return this.fields.hex128() as Checksum;
  }
  text(): string {
    const text = decodeUtf8(this.fields.raw(this.fields.u8()));
    if (text === undefined) this.fail('a text field is not UTF-8');
    return text ?? '';
  }
  report(): StateReport | null {
    const flag = this.fields.u8();
    if (flag > 1) this.fail('a flag is neither 0 nor 1');
    if (flag !== 1) return null;
    return { op: this.op(), hash: this.text(), sessions: this.id() };
  }
  reports(): StateReport[] {
    const count = this.fields.u8();
    const reports: StateReport[] = [];
    if (count > reportsMax) this.fail(`${count} state reports exceed the limit of ${reportsMax}`);
    for (let i = 0; i < count && this.failure === null && !this.fields.failed; i++) {
      const report = this.report();
      if (report !== null) reports.push(report);
      else this.fail('a state report is empty');
    }
    return reports;
  }
  checkpointMark(): CheckpointMark | null {
    const flag = this.fields.u8();
    if (flag > 1) this.fail('a flag is neither 0 nor 1');
    return flag === 1 ? { op: this.op(), checksum: this.id() } : null;
  }
  vitals(): Vitals {
    const [set, flag] = [this.fields.u8(), this.fields.u8()];
    const [heapLimitBytes, memoryLimitBytes] = [this.fields.u64(), this.fields.u64()];
    if (set >> replicasMax !== 0) this.fail('a contact is not a valid replica id');
    if (flag > 1) this.fail('a flag is neither 0 nor 1');
    const contacts = [...Array(replicasMax).keys()].filter((replica) => (set & (1 << replica)) !== 0);
    const vitals = { contacts, isCaughtUp: flag === 1, heapLimitBytes, memoryLimitBytes };
    if (this.fields.remaining === 0) return vitals;
    const diskSpareBytes = this.fields.u64();
    if (this.fields.remaining === 0) return { diskSpareBytes, ...vitals };
    const [op, bytes, freeing] = [this.fields.u64(), this.fields.u64(), this.fields.u8()];
    if (freeing > 1) this.fail('a flag is neither 0 nor 1');
    return { diskSpareBytes, checkpointSpace: { op, bytes, isFreeing: freeing === 1 }, ...vitals };
  }
  offers(): CheckpointOffer[] {
    const count = this.fields.u8();
    const offers: CheckpointOffer[] = [];
    if (count * offerBytes !== this.fields.remaining)
      this.fail(`the checkpoint list does not match its declared length of ${count}`);
    for (let i = 0; i < count && this.failure === null; i++) {
      const flag = this.fields.u8();
      if (flag > 1) this.fail('a flag is neither 0 nor 1');
      const [contentBytes, checksum, header] = [this.fields.u64(), this.id(), this.header()];
      if (contentBytes > checkpointPartBytes * checkpointPartsMax)
        this.fail(`a checkpoint of ${contentBytes} bytes exceeds the size limit`);
      if (header !== null) offers.push({ ref: { header, contentBytes, checksum }, stable: flag === 1 });
    }
    return offers;
  }
  part(): number {
    const part = this.fields.u32();
    if (part > checkpointPartsMax) this.fail(`checkpoint part ${part} exceeds the limit of ${checkpointPartsMax}`);
    return part;
  }
  /** The rest of the message, copied out of the frame. Null if its flag marks it as absent. */
  partBytes(): Uint8Array | null {
    const flag = this.fields.u8();
    if (flag > 1) this.fail('a flag is neither 0 nor 1');
    return flag === 1 ? new Uint8Array(this.fields.raw(this.fields.remaining)) : null;
  }
  /** A list with one item for each segment. */
  perSegment<T>(read: () => T): T[] {
    const length = this.fields.u8();
    if (length <= segmentsPerMessageMax) return Array.from({ length }, read);
    this.fail(`${length} segments exceed the limit of ${segmentsPerMessageMax}`);
    return [];
  }
  /** Reads a segment after its 32-bit length, and returns a copy that does not keep the frame alive. */
  segment(): Uint8Array {
    const length = this.fields.u32();
    if (length <= Math.min(segmentBytesMax, this.fields.remaining)) return new Uint8Array(this.fields.raw(length));
    this.fail(`a segment of ${length} bytes exceeds the message or the size limit`);
    return new Uint8Array(0);
  }
  /** The rest of the message as a prepare, copied out of the frame. */
  prepare(): Prepare | null {
    const decoded = decodePrepare(new Uint8Array(this.fields.raw(this.fields.remaining)), this.hasher);
    if (decoded.ok) return decoded.value;
    this.fail(`the prepare is not intact: ${decoded.error}`);
    return null;
  }
  header(): PrepareHeader | null {
    const decoded = decodePrepareHeader(this.fields.raw(prepareHeaderBytes), this.hasher);
    if (decoded.ok) return decoded.value;
    this.fail(`a header is not intact: ${decoded.error}`);
    return null;
  }
  membership(): Membership | null {
    const membership = readMembership(this.fields);
    if (membership.ok) return membership.value;
    this.fail(membership.error);
    return null;
  }
  headers(): PrepareHeader[] {
    const count = this.fields.u16();
    const headers: PrepareHeader[] = [];
    if (count > headersPerMessageMax || count * prepareHeaderBytes > this.fields.remaining) {
      this.fail(`the header list is too long or does not match its declared length of ${count}`);
      return headers;
    }
    for (let i = 0; i < count; i++) {
      const header = this.header();
      if (header === null) break;
      headers.push(header);
    }
    return headers;
  }
  summary(): { readonly summary?: LogSummary } {
    if (this.fields.remaining === 0) return {};
    const [logView, inherited, history] = [this.view(), this.op(), readLogHistory(this.fields)];
    if (history !== null) return { summary: { logView, inherited, ...history } };
    this.fail('unexpected bytes after the message, which are not a log summary');
    return {};
  }
  marks(): SuffixMark[] {
    const count = this.fields.u16();
    const marks: SuffixMark[] = [];
    if (count > headersPerMessageMax)
      this.fail(`a suffix of ${count} ops exceeds the limit of ${headersPerMessageMax}`);
    for (let i = 0; i < count && this.failure === null && !this.fields.failed; i++) {
      const op = this.op();
      const flags = this.fields.u8();
      if (flags > 15) this.fail('unknown flags in a suffix mark');
      const id = (flags & 4) === 0 ? null : this.id();
      const header = (flags & 8) === 0 ? null : this.header();
      if (header !== null && (header.id !== id || header.op !== op))
        this.fail('a suffix mark does not match its header');
      marks.push({ op, id, header, present: (flags & 1) !== 0, nack: (flags & 2) !== 0 });
    }
    return marks;
  }
}

function decodeFields(type: MessageType, from: ReplicaId, reader: MessageReader): Message | null {
  const { fields } = reader;
  switch (type) {
    case 'prepare': {
      const [view, commit, round] = [reader.view(), reader.op(), fields.u64()];
      const prepare = reader.prepare();
      return prepare === null ? null : { type, from, view, commit, round, prepare };
    }
    case 'prepare-ok': {
      const [view, op, id, round, checkpoint] = [reader.view(), reader.op(), reader.id(), fields.u64(), reader.op()];
      const report = reader.report();
      if (fields.remaining === 0) return { type, from, view, op, id, round, checkpoint, report };
      if (fields.u8() !== 1) reader.fail('the flag that asks for the commit is not 1');
      return { type, from, view, op, id, round, checkpoint, report, wantsCommit: true };
    }
    case 'heartbeat': {
      const [view, number, commit, round] = [reader.view(), fields.u64(), reader.op(), fields.u64()];
      const trimmed = reader.op();
      const report = reader.report();
      const heartbeat = { type, from, view, number, commit, round, trimmed, report, stable: reader.checkpointMark() };
      if (fields.remaining === 0) return heartbeat;
      if (fields.u8() !== 1) reader.fail('the flag of a quiet heartbeat is not 1');
      return { isQuiet: true, ...heartbeat };
    }
    case 'heartbeat-ok': {
      const [view, number, round] = [reader.view(), fields.u64(), fields.u64()];
      const [commit, applied, newest] = [reader.op(), reader.op(), fields.u16()];
      const report = reader.report();
      const checkpoint = reader.checkpointMark();
      const answer = { type, from, view, number, round, commit, applied, newest, report, checkpoint };
      return fields.remaining === 0 ? answer : { vitals: reader.vitals(), ...answer };
    }
    case 'request-read-index':
      return { type, from, view: reader.view(), number: fields.u64(), nonce: reader.text() };
    case 'read-index': {
      const [view, number, op, commit, head] = [reader.view(), fields.u64(), reader.op(), reader.op(), reader.op()];
      return { type, from, view, number, op, commit, head, nonce: reader.text(), codeId: reader.text() };
    }
    case 'ping':
      return {
        type,
        from,
        sentAtUs: fields.u64(),
        checkpoint: reader.checkpointMark(),
        reports: reader.reports(),
        ...reader.summary(),
      };
    case 'pong': {
      const [sentAtUs, realtimeUs] = [fields.u64(), fields.u64()];
      const answer = { type, from, sentAtUs, realtimeUs };
      return fields.remaining === 0 ? answer : { vitals: reader.vitals(), ...answer };
    }
    case 'start-view-change':
      return { type, from, view: reader.view() };
    case 'do-view-change': {
      const [view, logView, commit, checkpoint, head] = [
        reader.view(),
        reader.view(),
        reader.op(),
        reader.op(),
        reader.op(),
      ];
      const timestamp = fields.u64() as Timestamp;
      return {
        type,
        from,
        view,
        logView,
        commit,
        checkpoint,
        head,
        timestamp,
        suffix: reader.marks(),
        ...reader.summary(),
      };
    }
    case 'start-view': {
      const [view, commit, checkpoint, nonce] = [reader.view(), reader.op(), reader.op(), reader.text()];
      return { type, from, view, commit, checkpoint, nonce, suffix: reader.headers(), ...reader.summary() };
    }
    case 'request-start-view': {
      const [view, nonce] = [reader.view(), reader.text()];
      return { type, from, view, nonce };
    }
    case 'request-headers': {
      const [low, high, highId] = [reader.op(), reader.op(), reader.id()];
      return { type, from, low, high, highId };
    }
    case 'headers':
      return { type, from, headers: reader.headers() };
    case 'request-prepare': {
      const [op, id] = [reader.op(), reader.id()];
      return { type, from, op, id };
    }
    case 'repair-prepare': {
      const prepare = reader.prepare();
      return prepare === null ? null : { type, from, prepare };
    }
    case 'request-checkpoint':
      return { type, from };
    case 'checkpoint-offer':
      return { type, from, offers: reader.offers() };
    case 'request-checkpoint-part': {
      const [checksum, part] = [reader.id(), reader.part()];
      return { type, from, checksum, part };
    }
    case 'checkpoint-part': {
      const [checksum, part] = [reader.id(), reader.part()];
      return { type, from, checksum, part, bytes: reader.partBytes() };
    }
    case 'request-new-checkpoint':
      return { type, from, op: reader.op() };
    case 'request-segments':
      return { type, from, names: reader.perSegment(() => reader.id()) };
    case 'segments': {
      const segments = reader.perSegment(() => reader.segment());
      return { type, from, segments, lacking: reader.perSegment(() => reader.id()) };
    }
    case 'new-epoch': {
      const membership = reader.membership();
      return membership === null ? null : { type, from, membership, ...reader.summary() };
    }
    default:
      return unreachable(type);
  }
}

/** Reads the sender's incarnation from the body of an intact frame. */
export const incarnationOfBody = (body: Uint8Array): number => new FixedReader(body, 2).u32();

/** Checks every field, every header's checksum and every prepare's id and body. Never throws. */
export function decodePeerBody(body: Uint8Array, hasher: Hasher): Result<Message, WireError> {
  const reader = new MessageReader(body, hasher);
  const type = typeOfCode.get(reader.fields.u8());
  if (type === undefined) return wireError('shape', 'unknown message type');
  const from = reader.from();
  // Skips the incarnation, which `incarnationOfBody` reads.
  reader.fields.u32();
  const message = decodeFields(type, from, reader);
  if (reader.failure !== null) return wireError('shape', `${type}: ${reader.failure}`);
  if (reader.fields.failed) return wireError('shape', `${type}: the message is truncated, or a number is out of range`);
  if (reader.fields.remaining !== 0) return wireError('shape', `${type}: unexpected bytes after the message`);
  assert(message !== null, 'a successful decode returns a message');
  return ok(message);
}
