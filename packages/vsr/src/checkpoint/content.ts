import {
  type Checksum,
  type ClientId,
  compareText,
  concatBytes,
  err,
  FixedReader,
  FixedWriter,
  isInForce,
  ok,
  replicasMax,
  replyBytesMax,
  type Result,
  segmentedContentForm,
  SegmentUnavailable,
  type SessionNumber,
  sessionWindowMax,
} from '@kimberlite/base';
import { encodeMembership, type Membership, readMembership } from '../protocol/group.ts';
import type { SegmentedStates } from '../protocol/segmented-states.ts';
import type { StateDecoder, StateMachine } from '../protocol/state-machine.ts';
import { firstVersion } from '../protocol/version.ts';
import { largeSessionTable } from '../sessions/eviction.ts';
import { seal, sealedOutcome } from '../sessions/seals.ts';
import type { SessionEntry } from '../sessions/state.ts';
import { sizeOfOutcome } from '../sessions/table.ts';
import {
  type ErasureMarks,
  erasureMarksBytes,
  noErasure,
  readErasureMarks,
  writeErasureMarks,
} from '../protocol/erasure-marks.ts';

// A checkpoint holds everything that replicas derive from the log, as one stream of canonical bytes.
// Little-endian: form u32 · schedule (op u64, bytes u64) · living: six times u32 ·
// membership length u32 (0: the founding group), membership as in protocol/group.ts · sessions u32, then by client
//   client 16 · session u64 · floor u64 · last op u64 · executed u64 · outcomes u32, then by request number
//     number u64 · checksum 16 · op u64 · timestamp u64 · length u32 · body;
// then the state machine's own bytes to the end.
//
// In form 3 the version in force, u32, follows the form. It is written only once that version has the feature, so that
// nodes of different releases produce the same bytes. In form 4 the erasure marks follow the version. It is written
// from the first deletion on.
//
// Form 5 is form 4 with the name of the root segment after the form, and without the state machine's bytes.

/** Progress towards the next regular checkpoint. Extra checkpoints do not change it. */
export interface CheckpointSchedule {
  /** Op of the last regular checkpoint; 0 for none. */
  readonly op: number;
  /**
   * Bytes of prepare bodies applied since `op`. With segments, an op counts as the bytes of state that it changed, or
   * the equivalent of its work, if that is more (see `schedule.ts`).
   */
  readonly bytes: number;
}

/** The decoded content of a checkpoint. Immutable. */
export interface CheckpointContent<S> {
  readonly state: S;
  readonly sessions: ReadonlyMap<ClientId, SessionEntry>;
  readonly schedule: CheckpointSchedule;
  /** The lowest accepted incarnation for each possible replica id. */
  readonly living: readonly number[];
  /** The membership at the checkpoint's op. Null for the founding group. */
  readonly membership: Membership | null;
  /** The protocol version in force at the checkpoint's op. */
  readonly inForce: number;
  /**
   * Where in the log data was last deleted, and how far its erasure from disk was requested.
   * @default noErasure
   */
  readonly erasure?: ErasureMarks;
  /** The root and the cache of a state that was opened from segments. */
  readonly opened?: { readonly root: Checksum; readonly states: SegmentedStates<S> };
}

/** Readable formats. Form 1 has no membership. Forms 1 and 2 have no version field and imply version 1. */
const forms: readonly number[] = [1, 2, 3, 4, segmentedContentForm];
const rootBytes = 16;
const headBytes = 4 + 8 + 8 + replicasMax * 4;
const membershipBytesMax = 4096;
const sessionBytes = 16 + 8 * 4 + 4;
const outcomeHeadBytes = 8 + 16 + 8 + 8 + 4;
/** Small pieces are concatenated to about this size. */
const pieceBytes = 65_536;

function* sessionPieces(sessions: ReadonlyMap<ClientId, SessionEntry>): Generator<Uint8Array> {
  for (const [client, entry] of [...sessions].sort(([a], [b]) => compareText(a, b))) {
    const { session, floor, lastOp, executed, outcomes } = entry;
    const writer = new FixedWriter(sessionBytes);
    writer.hex128(client).u64(session).u64(floor).u64(lastOp).u64(executed).u32(outcomes.size);
    yield writer.bytes;
    for (const [number, { checksum, op, timestamp, body }] of [...outcomes].sort(([a], [b]) => a - b)) {
      const head = new FixedWriter(outcomeHeadBytes);
      head.u64(number).hex128(checksum).u64(op).u64(timestamp).u32(body.length);
      yield head.bytes;
      yield body;
    }
  }
}

function* gathered(pieces: Iterable<Uint8Array>): Generator<Uint8Array> {
  let waiting: Uint8Array[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    waiting.push(piece);
    bytes += piece.length;
    if (bytes < pieceBytes) continue;
    yield concatBytes(waiting);
    waiting = [];
    bytes = 0;
  }
  if (bytes > 0) yield concatBytes(waiting);
}

/** Encodes a checkpoint lazily. Equal contents produce equal bytes. */
export function* encodeContent<S>(content: CheckpointContent<S>, machine: StateMachine<S>): Generator<Uint8Array> {
  yield* encodeWithoutState(content, null);
  yield* machine.encode(content.state);
}

/** Encodes the content of a checkpoint whose state is in the segments below `root`. */
export const encodeSegmentedContent = <S>(
  content: Omit<CheckpointContent<S>, 'state'>,
  root: Checksum,
): Generator<Uint8Array> => encodeWithoutState(content, root);

function* encodeWithoutState<S>(
  content: Omit<CheckpointContent<S>, 'state'>,
  root: Checksum | null,
): Generator<Uint8Array> {
  const { schedule, sessions, living, inForce, erasure = noErasure } = content;
  const marksBytes = root !== null || erasure.deleted > 0 ? erasureMarksBytes : 0;
  const saysVersion = isInForce('version-in-checkpoints', inForce);
  const membership = content.membership === null ? new Uint8Array(0) : encodeMembership(content.membership);
  const addedBytes = (root === null ? 0 : rootBytes) + (saysVersion ? 4 : 0) + marksBytes;
  const head = new FixedWriter(headBytes + addedBytes + 4 + membership.length + 4);
  if (root !== null) head.u32(segmentedContentForm).hex128(root);
  else head.u32(marksBytes > 0 ? 4 : saysVersion ? 3 : 2);
  if (saysVersion) head.u32(inForce);
  if (marksBytes > 0) writeErasureMarks(head, erasure);
  head.u64(schedule.op).u64(schedule.bytes);
  for (let replica = 0; replica < replicasMax; replica++) head.u32(living[replica] ?? 0);
  head.u32(membership.length).raw(membership).u32(sessions.size);
  yield head.bytes;
  yield* gathered(sessionPieces(sessions));
}

interface SessionRead {
  readonly client: ClientId;
  readonly entry: SessionEntry;
  /** Outcomes that remain to be decoded. */
  left: number;
}

/** Decodes checkpoint content from pieces of any size. Invalid input returns an error and never throws. */
export class ContentDecoder<S> {
  /** The root segment, once the head is decoded. Null if the content holds the whole state. */
  root: Checksum | null = null;
  /** The segment whose loss kept the state from being opened. `reopen` allows another attempt. */
  lost: Checksum | null = null;
  private readonly states: StateDecoder<S>;
  private readonly segmented: SegmentedStates<S> | null;
  private opening: ReturnType<SegmentedStates<S>['open']> | null = null;
  private opened: Result<S, string> | null = null;
  private rest: Uint8Array = new Uint8Array(0);
  private schedule: CheckpointSchedule | null = null;
  private living: readonly number[] = [];
  private membership: Membership | null = null;
  private inForce: number = firstVersion;
  private erasure: ErasureMarks | undefined;
  private readonly sessions = new Map<ClientId, SessionEntry>();
  private sessionsLeft = 0;
  private current: SessionRead | null = null;

  constructor(machine: StateMachine<S>, segmented: SegmentedStates<S> | null = null) {
    this.states = machine.decoder();
    this.segmented = segmented;
  }

  /**
   * Decodes the next piece. With `given`, the caller hands over the piece's buffer, so the decoder may keep it without
   * copying.
   */
  push(piece: Uint8Array, given = false): Result<void, string> {
    if (this.isPastSessions) return this.pushState(piece, given);
    this.rest = this.rest.length === 0 ? piece : concatBytes([this.rest, piece]);
    for (;;) {
      const taken = this.takeOne();
      if (!taken.ok) return taken;
      if (this.isPastSessions) break;
      if (taken.value === 0) return ok(undefined);
    }
    const { rest } = this;
    this.rest = new Uint8Array(0);
    return rest.length === 0 ? ok(undefined) : this.pushState(rest, false);
  }

  private pushState(piece: Uint8Array, given: boolean): Result<void, string> {
    if (this.root === null) return this.states.push(piece, given);
    return piece.length === 0 ? ok(undefined) : err('the content continues after the session table');
  }

  entries(): number {
    return this.states.entries?.() ?? 0;
  }

  settle(entriesMax: number): boolean {
    if (this.root === null) return this.states.settle?.(entriesMax) ?? true;
    this.opened ??= this.openSome(this.root);
    return this.opened !== null;
  }

  reopen(): void {
    this.lost = this.opening = this.opened = null;
  }

  /** Takes one step of opening the state from its root segment. Returns null if more steps are needed. */
  private openSome(root: Checksum): Result<S, string> | null {
    if (this.segmented === null) return err('the state is stored in segments, but no source of segments was given');
    try {
      this.opening ??= this.segmented.open(root);
      return this.opening.next().value ?? null;
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      this.lost = error.segment;
      return err(error.message);
    }
  }

  private finishState(): Result<S, string> {
    if (this.root === null) return this.states.finish();
    while (this.opened === null) this.opened = this.openSome(this.root);
    return this.opened;
  }

  finish(): Result<CheckpointContent<S>, string> {
    const { schedule, sessions, living, membership, inForce, erasure } = this;
    if (schedule === null || !this.isPastSessions) return err('the content is truncated within the session table');
    const state = this.finishState();
    const opened = this.root !== null &&
      this.segmented !== null && { opened: { root: this.root, states: this.segmented } };
    return state.ok
      ? ok({
          state: state.value,
          sessions,
          schedule,
          living,
          membership,
          inForce,
          ...(erasure && { erasure }),
          ...opened,
        })
      : state;
  }

  private get isPastSessions(): boolean {
    return this.schedule !== null && this.sessionsLeft === 0 && this.current === null;
  }

  /** Decodes one head, session or outcome from `rest`. Returns the bytes consumed, or 0 if the item is incomplete. */
  private takeOne(): Result<number, string> {
    const reader = new FixedReader(this.rest);
    const read =
      this.schedule === null
        ? this.readHead(reader)
        : this.current === null
          ? this.readSession(reader)
          : this.readOutcome(reader, this.current);
    if (read !== null) return err(read);
    if (reader.failed) return ok(0);
    const taken = reader.offset;
    this.rest = this.rest.subarray(taken);
    return ok(taken);
  }

  private readHead(reader: FixedReader): string | null {
    if (reader.remaining < headBytes + 8) return this.wait(reader);
    const form = reader.u32();
    if (!forms.includes(form)) return 'the content has an unknown format; install a newer release';
    if (form === segmentedContentForm) this.root = reader.hex128() as Checksum;
    if (form >= 4 && reader.remaining < headBytes + erasureMarksBytes + 8) return this.wait(reader);
    if (form >= 3) this.inForce = reader.u32();
    if (form >= 4) this.erasure = readErasureMarks(reader);
    const [op, bytes] = [reader.u64(), reader.u64()];
    const living = Array.from({ length: replicasMax }, () => reader.u32());
    const membershipBytes = form === 1 ? 0 : reader.u32();
    if (membershipBytes > membershipBytesMax) return 'the membership exceeds its size limit';
    if (reader.remaining < membershipBytes + 4) return this.wait(reader);
    if (membershipBytes > 0) {
      const membership = readMembership(new FixedReader(reader.raw(membershipBytes)));
      if (!membership.ok) return membership.error;
      this.membership = membership.value;
    }
    const count = reader.u32();
    if (reader.failed || count > largeSessionTable.max) return 'the content header has an invalid value';
    this.schedule = { op, bytes };
    this.living = living;
    this.sessionsLeft = count;
    return null;
  }

  private readSession(reader: FixedReader): string | null {
    if (reader.remaining < sessionBytes) return this.wait(reader);
    const client = reader.hex128() as ClientId;
    const session = reader.u64() as SessionNumber;
    const [floor, lastOp, executed, left] = [reader.u64(), reader.u64(), reader.u64(), reader.u32()];
    if (reader.failed || left > sessionWindowMax || this.sessions.has(client))
      return 'a session is invalid or duplicated';
    const entry: SessionEntry = { session, floor, outcomes: new Map(), lastOp, executed, outcomeBytes: 0, seal: 0 };
    seal(entry);
    this.sessions.set(client, entry);
    this.sessionsLeft -= 1;
    this.current = left === 0 ? null : { client, entry, left };
    return null;
  }

  private readOutcome(reader: FixedReader, current: SessionRead): string | null {
    if (reader.remaining < outcomeHeadBytes) return this.wait(reader);
    const number = reader.u64();
    const checksum = reader.hex128() as Checksum;
    const [op, timestamp, length] = [reader.u64(), reader.u64(), reader.u32()];
    const { entry } = current;
    if (reader.failed || length > replyBytesMax || number < entry.floor || entry.outcomes.has(number)) {
      return 'a stored outcome is invalid or duplicated';
    }
    if (reader.remaining < length) return this.wait(reader);
    const outcome = sealedOutcome({ checksum, op, timestamp, body: reader.raw(length).slice() });
    entry.outcomes.set(number, outcome);
    entry.outcomeBytes += sizeOfOutcome(outcome);
    seal(entry);
    current.left -= 1;
    if (current.left === 0) this.current = null;
    return null;
  }

  /** Marks the reader as exhausted, so that decoding resumes with the next piece. */
  private wait(reader: FixedReader): null {
    reader.raw(reader.remaining + 1);
    return null;
  }
}
