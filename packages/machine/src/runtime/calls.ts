import { commandsPerRequestMax, decodeUtf8, requestBodyBytesMax } from '@kimberlite/base';
import { ByteReader, packStable } from '@kimberlite/wire';
import { isName } from './requests.ts';

// A request is a list of the table kernel's commands, or a MessagePack list of `{ type: 'Call', name, input, caller }`
// with the keys in that order. Calls have their own reader, because a general one costs more than applying a small
// command.

/** A client's command. */
export interface Call {
  readonly name: string;
  /**
   * The caller's id. The client claims it, and the node checks it against the client's token before the call enters the
   * log.
   */
  readonly caller: string;
  /** The request's body. The input's JSON is decoded only when the call is applied. */
  readonly body: Uint8Array;
  readonly inputStart: number;
  readonly inputEnd: number;
}

const packTexts = (...texts: string[]): Uint8Array => packStable(texts).subarray(1);
const beforeName = packTexts('type', 'Call', 'name');
const beforeInput = packTexts('input');
const beforeCaller = packTexts('caller');
const callMembers = 4;

/** Reads the header of a list or map, given its tokens for a count in 4 and in 16 bits. */
function readCount(reader: ByteReader, token4: number, token16: number): number {
  const token = reader.u8();
  if (token === token16) return reader.u16();
  if ((token & 0xf0) !== token4) reader.fail();
  return token & 0x0f;
}

function isSame(a: Uint8Array, aStart: number, b: Uint8Array, bStart: number, length: number): boolean {
  for (let i = 0; i < length; i++) if (a[aStart + i] !== b[bStart + i]) return false;
  return true;
}

/**
 * Skips the expected bytes `before` and the MessagePack string after them. Returns the offset of the string's bytes,
 * which end at the reader's new position.
 */
function takeText(reader: ByteReader, before: Uint8Array): number {
  if (!isSame(reader.bytes, reader.take(before.length), before, 0, before.length)) reader.fail();
  const token = reader.u8();
  if (token === 0xd9) return reader.take(reader.u8());
  if (token === 0xda) return reader.take(reader.u16());
  if (token === 0xdb) return reader.take(reader.u32());
  if ((token & 0xe0) !== 0xa0) reader.fail();
  return reader.take(token & 0x1f);
}

/**
 * Reads one member of each call. Consecutive calls mostly have the same text, which is then decoded and checked once.
 */
class RepeatedText {
  private readonly before: Uint8Array;
  private readonly isValid: (text: unknown) => text is string;
  private text: string | null = null;
  private start = 0;
  private length = -1;

  constructor(before: Uint8Array, isValid: (text: unknown) => text is string) {
    this.before = before;
    this.isValid = isValid;
  }

  read(reader: ByteReader): string | null {
    const { bytes } = reader;
    const start = takeText(reader, this.before);
    if (reader.failed) return null;
    const length = reader.at - start;
    if (length === this.length && isSame(bytes, start, bytes, this.start, length)) return this.text;
    const text = decodeUtf8(bytes, start, reader.at);
    [this.text, this.start, this.length] = [this.isValid(text) ? text : null, start, length];
    return this.text;
  }
}

const isText = (value: unknown): value is string => typeof value === 'string';

/** Decodes a request body that is a list of calls. Returns null if it is anything else. */
export function readCalls(body: Uint8Array): readonly Call[] | null {
  const reader = new ByteReader(body, 0);
  const count = readCount(reader, 0x90, 0xdc);
  if (body.length > requestBodyBytesMax || count > commandsPerRequestMax) return null;
  const names = new RepeatedText(beforeName, isText);
  const callers = new RepeatedText(beforeCaller, isName);
  const calls: Call[] = [];
  while (calls.length < count) {
    if (readCount(reader, 0x80, 0xde) !== callMembers) return null;
    const name = names.read(reader);
    const inputStart = takeText(reader, beforeInput);
    const inputEnd = reader.at;
    const caller = callers.read(reader);
    if (name === null || caller === null) return null;
    calls.push({ name, caller, body, inputStart, inputEnd });
  }
  return reader.isComplete ? calls : null;
}

/** Throws unless the input is UTF-8. */
export function inputOf({ body, inputStart, inputEnd }: Call): string {
  const json = decodeUtf8(body, inputStart, inputEnd);
  if (json === undefined) throw new TypeError('the input is not UTF-8');
  return json;
}
