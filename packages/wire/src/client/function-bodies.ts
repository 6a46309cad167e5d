import { concatBytes, err, isNatural, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/language';
import { unpack } from '../encoding/unpack-message.ts';
import { type WireError, wireError } from '../wire-error.ts';
import type { TypedAnswer } from './answers.ts';
import type { WatchedChange } from './changes.ts';
import { isKernelError } from './outcomes.ts';

// Encodes and decodes the message bodies of function calls. This is separate from the code for table commands and
// queries, so that a browser bundle can leave that out.

/** Joins MessagePack values into a list. */
export function joinPacked(packed: readonly Uint8Array[]): Uint8Array {
  const count = packed.length;
  return concatBytes([
    count < 16 ? Uint8Array.of(0x90 | count) : Uint8Array.of(0xdc, count >> 8, count & 0xff),
    ...packed,
  ]);
}

/** The MessagePack header of a list with one item. */
const chainHeader = Uint8Array.of(0x91);

/** As `chainCommand`, for a command in MessagePack. */
export const chainPacked = (packed: Uint8Array): Uint8Array => concatBytes([chainHeader, packed]);

/** As `decodeChanges`, for a body from `encodeCallResult`. A change has only its `position` and `after`. */
export function decodeCallResults(body: Uint8Array): Result<readonly WatchedChange[], WireError> {
  if (body.length === 0) return ok([]);
  const value = unpack(body);
  if (!value.ok) return value;
  const change = Array.isArray(value.value) && value.value[1]?.[0];
  const [position, , , , , , row] = Array.isArray(change) ? change : [];
  return isNatural(position) && Array.isArray(row)
    ? ok([{ position, after: { json: row[0], error: row[1] } } as unknown as WatchedChange])
    : wireError('shape', 'malformed query result');
}

/** As `decodeQueryAnswer`, for an answer whose only cell is the function's result. */
export function decodeFunctionAnswer(body: Uint8Array): Result<Result<TypedAnswer, KernelError>, WireError> {
  const value = unpack(body);
  if (!value.ok) return value;
  const [error, , lists, , position, timestamp] = Array.isArray(value.value) ? value.value : [];
  if (isKernelError(error)) return ok(err(error));
  const json: unknown = Array.isArray(lists?.[0]) && lists[0][0];
  return typeof json === 'string' && isNatural(position) && isNatural(timestamp)
    ? ok(ok({ rows: [{ json }], types: {}, position, timestamp }))
    : wireError('shape', 'malformed query result');
}
