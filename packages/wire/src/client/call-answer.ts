import { isNatural } from '@kimberlite/base';
import type { QueryAnswer } from '@kimberlite/language';
import { float64, ItemReader, nil, text8, uint8 } from '../encoding/item-reader.ts';

// The answer of a query function is that of a table with the one column `json` (see answers.ts). Nearly all of it is
// the result's text, so these functions write and read the MessagePack around that text, and leave its bytes where they
// are.

export type AnswerMoment = Pick<QueryAnswer, 'position' | 'timestamp'>;

/**
 * The first bytes of every such answer: `[["json"], [null], [[` in MessagePack. The result's string header comes next.
 */
const opening = [0x97, 0x91, 0xa4, 0x6a, 0x73, 0x6f, 0x6e, 0x91, 0xc0, 0x91, 0x91];

/** The free bytes that `wrapCallAnswer` needs before and after the text. */
export const callAnswerMarginBytes = 32;

const widthOf = (value: number): number => (value < 0x100 ? 1 : value < 0x1_0000 ? 2 : 4);

function writeSized(data: DataView, at: number, token: number, value: number): number {
  const width = widthOf(value);
  data.setUint8(at, token + (width >> 1));
  for (let i = 0; i < width; i++) data.setUint8(at + width - i, value >>> (8 * i));
  return at + 1 + width;
}

function writeNatural(data: DataView, at: number, value: number): number {
  if (value < 0x80) {
    data.setUint8(at, value);
    return at + 1;
  }
  if (value <= 0xffff_ffff) return writeSized(data, at, uint8, value);
  data.setUint8(at, float64);
  data.setFloat64(at + 1, value);
  return at + 9;
}

/** Completes the answer around the UTF-8 text between these offsets, and returns a view of it. */
export function wrapCallAnswer(data: DataView, from: number, to: number, moment: AnswerMoment): Uint8Array {
  const length = to - from;
  const headerAt = from - 1 - (length < 0x20 ? 0 : widthOf(length));
  if (length < 0x20) data.setUint8(headerAt, 0xa0 | length);
  else writeSized(data, headerAt, text8, length);
  const start = headerAt - opening.length;
  for (let i = 0; i < opening.length; i++) data.setUint8(start + i, opening[i] as number);
  data.setUint8(to, nil);
  const last = writeNatural(data, writeNatural(data, to + 1, moment.position), moment.timestamp);
  data.setUint8(last, nil);
  return new Uint8Array(data.buffer, data.byteOffset + start, last + 1 - start);
}

export interface CallAnswer extends AnswerMoment {
  /** A view of the result's text. It has not been checked to be UTF-8. */
  readonly json: Uint8Array;
}

/**
 * Reads the result of a query function from an answer. Returns null if the body is anything else, such as an error.
 * Never throws.
 */
export function readCallAnswer(body: Uint8Array): CallAnswer | null {
  for (let i = 0; i < opening.length; i++) if (body[i] !== opening[i]) return null;
  const items = new ItemReader(body, opening.length);
  const from = items.text();
  const to = items.at;
  if (Number.isNaN(from) || items.byte() !== nil) return null;
  const position = items.number();
  const timestamp = items.number();
  const isComplete = isNatural(position) && isNatural(timestamp) && items.byte() === nil && items.at === body.length;
  return isComplete ? { json: body.subarray(from, to), position, timestamp } : null;
}
