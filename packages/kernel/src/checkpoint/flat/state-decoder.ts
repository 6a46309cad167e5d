import { assert, type DecodeText, decodeUtf8, err, ok, type Result } from '@kimberlite/base';
import { recordBytesMax } from '@kimberlite/language';
import { PackedReader } from '@kimberlite/language/packed';
import type { KernelState } from '../../state/state.ts';
import { linkTables } from './decode-constraints.ts';
import { readRecord } from './decode.ts';
import { type PartialState, builtState, newPartialState } from './partial-state.ts';

// Splits a stream of bytes into the records of an encoded state. A record that spans chunks is buffered until it is
// complete. All others are read in place.

/** Bytes of a record in front of its key. */
const beforeKeyBytes = 5;
/** Bytes of the length in front of a value. */
const beforeValueBytes = 4;
/** A record's length is learned in three steps: up to its key, up to its value, and in full. */
const lengthsLearned = 3;

/** Decodes the output of `encode` from chunks of any size. Damaged input returns an error and never throws. */
export interface StateDecoder {
  /** Decodes the next bytes, in time proportional to their length. They are not retained. */
  readonly push: (bytes: Uint8Array) => Result<void, string>;
  /** The number of row, index and projection entries built so far, as a measure of work. */
  readonly entries: () => number;
  /** Always true, because `push` leaves no work. Kept for callers of the released interface. */
  readonly settle: (entriesMax: number) => boolean;
  /** Ends the input and returns the state. */
  readonly finish: () => Result<KernelState, string>;
}

/**
 * The length of the record at `at`. If the `available` bytes do not determine it yet, a lower bound that exceeds them.
 */
function recordLength(data: DataView, at: number, available: number): number {
  if (available < beforeKeyBytes) return beforeKeyBytes;
  const valueAt = beforeKeyBytes + data.getUint32(at + 1) + beforeValueBytes;
  if (available < valueAt) return valueAt;
  return valueAt + data.getUint32(at + valueAt - beforeValueBytes);
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

class RecordStream {
  private readonly decodeText: DecodeText;
  private readonly building: PartialState = newPartialState();
  /** Bytes of the records read so far. */
  private offset = 0;
  /** The start of an incomplete record. */
  private kept = new Uint8Array(4_096);
  private keptLength = 0;
  /** Why decoding failed. */
  private failure: string | undefined;

  constructor(decodeText: DecodeText) {
    this.decodeText = decodeText;
  }

  push(bytes: Uint8Array): Result<void, string> {
    if (this.failure === undefined) this.failure = this.read(bytes);
    return this.failure === undefined ? ok(undefined) : err(this.failure);
  }

  get entries(): number {
    return this.building.entries;
  }

  finish(): Result<KernelState, string> {
    if (this.failure !== undefined) return err(this.failure);
    if (this.keptLength > 0) this.failure = `record at byte ${this.offset} is truncated`;
    else if (this.offset === 0) this.failure = 'the encoded state is empty';
    else this.failure = linkTables(this.building);
    if (this.failure !== undefined) return err(this.failure);
    this.failure = 'the decoder has already finished';
    return ok(builtState(this.building));
  }

  private read(bytes: Uint8Array): string | undefined {
    let at = 0;
    if (this.keptLength > 0) {
      at = this.complete(bytes);
      if (this.failure !== undefined || this.keptLength > 0) return this.failure;
    }
    const data = viewOf(bytes);
    const reader = new PackedReader(bytes, this.decodeText);
    while (at < bytes.length) {
      const length = recordLength(data, at, bytes.length - at);
      if (length > recordBytesMax) return this.problem(`exceeds the limit of ${recordBytesMax} bytes`);
      if (length > bytes.length - at) break;
      reader.at = at;
      const problem = this.readOne(reader, length);
      if (problem !== undefined) return problem;
      at += length;
    }
    this.keep(bytes, at, bytes.length - at);
    return undefined;
  }

  private problem(what: string): string {
    return `record at byte ${this.offset} ${what}`;
  }

  private readOne(reader: PackedReader, length: number): string | undefined {
    const problem = readRecord(this.building, reader);
    if (problem !== undefined) return this.problem(problem);
    this.offset += length;
    return undefined;
  }

  /** Extends the buffered record, and reads it once it is complete. Returns the number of bytes consumed. */
  private complete(bytes: Uint8Array): number {
    let taken = 0;
    for (let i = 0; i < lengthsLearned; i++) {
      const length = recordLength(viewOf(this.kept), 0, this.keptLength);
      if (length > recordBytesMax) {
        this.failure = this.problem(`exceeds the limit of ${recordBytesMax} bytes`);
        return taken;
      }
      const missing = Math.min(length - this.keptLength, bytes.length - taken);
      this.keep(bytes, taken, missing);
      taken += missing;
      if (this.keptLength < length) return taken;
    }
    const whole = this.kept.subarray(0, this.keptLength);
    this.keptLength = 0;
    this.failure = this.readOne(new PackedReader(whole, this.decodeText), whole.length);
    return taken;
  }

  private keep(bytes: Uint8Array, at: number, length: number): void {
    const end = this.keptLength + length;
    assert(end <= recordBytesMax, 'a buffered record is within the size limit');
    if (end > this.kept.length) {
      const grown = new Uint8Array(Math.max(end, this.kept.length * 2));
      grown.set(this.kept.subarray(0, this.keptLength));
      this.kept = grown;
    }
    this.kept.set(bytes.subarray(at, at + length), this.keptLength);
    this.keptLength = end;
  }
}

/** Creates a decoder for one state. `decodeText` must give the same results as `decodeUtf8`. */
export function decoder(decodeText: DecodeText = decodeUtf8): StateDecoder {
  const stream = new RecordStream(decodeText);
  return {
    push: (bytes) => stream.push(bytes),
    entries: () => stream.entries,
    settle: () => true,
    finish: () => stream.finish(),
  };
}

/** Decodes a state from its chunks, in order. An error gives the offset of the damage. */
export function decode(chunks: readonly Uint8Array[]): Result<KernelState, string> {
  const { push, finish } = decoder();
  for (const chunk of chunks) {
    const pushed = push(chunk);
    if (!pushed.ok) return pushed;
  }
  return finish();
}
