import { Buffer } from 'node:buffer';
import { encodeMember, restUsOf } from '@kimberlite/client/internal';
import { type AnswerMoment, callAnswerMarginBytes, wrapCallAnswer } from '@kimberlite/wire';
import { queryResultBytesMax } from '../sandbox/limits.ts';

// Writes the result of a query function straight into its answer, as the UTF-8 of `encodeValue`'s text. That saves a
// tagged copy of the result, the text itself, and two copies of its bytes. Values that are rare in results are left to
// `encodeMember`.

/**
 * The size of the buffer that successive answers share. Allocating one for each would take longer than writing most
 * answers.
 */
const slabBytes = 65_536;
/** The longest string that is copied with a loop. A native call is faster for longer ones. */
const shortLengthMax = 24;
/** Values that are nested deeper than this are passed to `encodeMember`, which enforces the limit on nesting. */
const depthMax = 32;
/** Any number, Date or constant fits in this many bytes, with the brackets that can close after it. */
const scalarBytesMax = 64 + depthMax;

const { hasOwnProperty } = Object.prototype;
const { isWellFormed } = String.prototype as unknown as { isWellFormed(this: string): boolean };
const [quote, backslash, comma, colon, minus, zero] = [0x22, 0x5c, 0x2c, 0x3a, 0x2d, 0x30];
const [listStart, listEnd, recordStart, recordEnd] = [0x5b, 0x5d, 0x7b, 0x7d];

const overLimit = new RangeError('the result is too large');

interface Slab {
  readonly bytes: Buffer;
  readonly data: DataView;
  /** The end of the space for text. */
  readonly end: number;
}

function newSlab(sizeBytes: number): Slab {
  const bytes = Buffer.allocUnsafeSlow(sizeBytes);
  const data = new DataView(bytes.buffer, bytes.byteOffset, sizeBytes);
  return { bytes, data, end: sizeBytes - callAnswerMarginBytes - scalarBytesMax };
}

/**
 * Whether the bytes from `from` to `to` include a control character, a quote or a backslash. It tests four bytes at a
 * time, so it first overwrites the four bytes at `to` with spaces.
 */
function needsEscapes(data: DataView, from: number, to: number): boolean {
  data.setInt32(to, 0x20202020);
  let found = 0;
  for (let at = from; at < to; at += 4) {
    const word = data.getInt32(at, true);
    // In each byte, `(x - n) & ~x` sets the top bit if x < n. XOR with 0x02 maps the quote to 0x20, so the test for x <
    // 0x21 finds it together with the control characters. The second term finds backslashes.
    found |= (((word ^ 0x02020202) - 0x21212121) | ((word ^ 0x5c5c5c5c) - 0x01010101)) & ~word;
  }
  return (found & 0x80808080) !== 0;
}

class AnswerWriter {
  private slab = newSlab(slabBytes);
  /** The current text's range. */
  private from = 0;
  private at = 0;

  get isReusable(): boolean {
    return this.slab.bytes.length === slabBytes;
  }

  answer(result: unknown, moment: AnswerMoment): Uint8Array {
    this.at += 2 * callAnswerMarginBytes;
    this.from = this.at;
    this.reserve(0);
    if (result !== undefined) this.value(result, 0);
    if (this.at - this.from > queryResultBytesMax) throw overLimit;
    return wrapCallAnswer(this.slab.data, this.from, this.at, moment);
  }

  /** Makes space for this many bytes and one scalar. */
  private reserve(sizeBytes: number): void {
    if (this.at + sizeBytes > this.slab.end) this.move(sizeBytes);
  }

  private move(sizeBytes: number): void {
    const written = this.slab.bytes.subarray(this.from, this.at);
    if (written.length + sizeBytes / 3 > queryResultBytesMax) throw overLimit;
    this.slab = newSlab(Math.max(slabBytes, 2 * (written.length + callAnswerMarginBytes) + sizeBytes + scalarBytesMax));
    this.slab.bytes.set(written, callAnswerMarginBytes);
    this.from = callAnswerMarginBytes;
    this.at = this.from + written.length;
  }

  private value(value: unknown, depth: number): void {
    if (typeof value === 'string') return this.text(value);
    this.reserve(0);
    if (typeof value === 'number' && Number.isFinite(value)) return this.number(value);
    if (typeof value === 'boolean') return this.ascii(value ? 'true' : 'false');
    if (value === null) return this.ascii('null');
    if (typeof value !== 'object' || depth === depthMax || !this.object(value, depth + 1))
      this.utf8(encodeMember(value, depth));
  }

  /** Returns false, and leaves nothing written, for an object that needs `encodeMember`. */
  private object(value: object, depth: number): boolean {
    if (Array.isArray(value)) return this.list(value, depth);
    // Recognize a plain object by `constructor`, because `Object.getPrototypeOf` is a slow call into V8's runtime. That
    // is safe, because `record` declines an object that inherits members.
    const { constructor } = value;
    if (constructor === Object) return this.record(value as Record<string, unknown>, depth);
    return constructor === Date && value instanceof Date && this.date(value);
  }

  private list(items: readonly unknown[], depth: number): true {
    this.byte(listStart);
    for (let i = 0, { length } = items; i < length; i++) {
      if (i > 0) this.byte(comma);
      this.value(items[i], depth);
    }
    this.byte(listEnd);
    return true;
  }

  private record(members: Record<string, unknown>, depth: number): boolean {
    if (members['toJSON'] !== undefined) return false;
    const lengthBefore = this.at - this.from;
    let separator = recordStart;
    for (const name in members) {
      if (name === '$' || !hasOwnProperty.call(members, name)) {
        this.at = this.from + lengthBefore;
        return false;
      }
      const member = members[name];
      if (member === undefined) continue;
      this.byte(separator);
      this.text(name);
      this.byte(colon);
      this.value(member, depth);
      separator = comma;
    }
    // Decline an object without members: it may be an iterator whose constructor is `Object`.
    if (separator === recordStart) return false;
    this.byte(recordEnd);
    return true;
  }

  private date(date: Date): boolean {
    const timeMs = date.getTime();
    if (!Number.isFinite(timeMs)) return false;
    this.ascii('{"$":"date","v":');
    this.number(timeMs);
    const restUs = restUsOf(date);
    if (restUs !== 0) {
      this.ascii(',"us":');
      this.number(restUs);
    }
    this.byte(recordEnd);
    return true;
  }

  private number(value: number): void {
    if (!Number.isSafeInteger(value)) return this.ascii(`${value}`);
    if (value < 0) this.byte(minus);
    const size = Math.abs(value);
    if (size < 1e8) return this.digits(size | 0, 1);
    const high = Math.floor(size / 1e8);
    this.digits(high | 0, 1);
    this.digits((size - high * 1e8) | 0, 8);
  }

  /** Writes a number of at most eight digits, with leading zeros up to `countMin`. */
  private digits(value: number, countMin: number): void {
    const { bytes } = this.slab;
    const from = this.at;
    let count = 1;
    for (let power = 10; power <= value; power *= 10) count++;
    this.at += Math.max(count, countMin);
    for (let at = this.at - 1, rest = value; at >= from; at--) {
      const tens = (rest / 10) | 0;
      bytes[at] = zero + rest - 10 * tens;
      rest = tens;
    }
  }

  private text(text: string): void {
    const { length } = text;
    this.reserve(3 * length);
    if (length > shortLengthMax) return this.anyText(text);
    const { bytes } = this.slab;
    let { at } = this;
    bytes[at++] = quote;
    for (let i = 0; i < length; i++) {
      const unit = text.charCodeAt(i);
      if (unit < 0x20 || unit > 0x7f || unit === quote || unit === backslash) return this.anyText(text);
      bytes[at++] = unit;
    }
    bytes[at++] = quote;
    this.at = at;
  }

  private anyText(text: string): void {
    const { bytes, data } = this.slab;
    const from = this.at + 1;
    const to = from + bytes.write(text, from);
    const hasLoneSurrogate = to - from > text.length && !isWellFormed.call(text);
    if (hasLoneSurrogate || needsEscapes(data, from, to)) return this.utf8(JSON.stringify(text));
    bytes[from - 1] = quote;
    bytes[to] = quote;
    this.at = to + 1;
  }

  private utf8(json: string): void {
    this.reserve(3 * json.length);
    this.at += this.slab.bytes.write(json, this.at);
  }

  private ascii(json: string): void {
    const { slab, at } = this;
    for (let i = 0; i < json.length; i++) slab.bytes[at + i] = json.charCodeAt(i);
    this.at += json.length;
  }

  private byte(byte: number): void {
    this.slab.bytes[this.at++] = byte;
  }
}

/**
 * The writer for the next answer. Null while it is in use, so that a writer which a termination or an error has
 * interrupted is never used again.
 */
let idle: AnswerWriter | null = null;

/** The answer with this result, or null if the result is over its limit. Throws as `encodeValue` does. */
export function writeAnswer(result: unknown, moment: AnswerMoment): Uint8Array | null {
  const writer = idle ?? new AnswerWriter();
  idle = null;
  try {
    const answer = writer.answer(result, moment);
    // Copy a large answer, so that it does not keep a several times larger buffer alive while it waits to be sent.
    if (!writer.isReusable) return answer.slice();
    idle = writer;
    return answer;
  } catch (error) {
    if (error === overLimit) return null;
    throw error;
  }
}
