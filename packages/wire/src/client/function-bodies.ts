import { concatBytes, err, isNatural, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/kernel';
import { unpack } from '../encoding/unpack-message.ts';
import { type WireError, wireError } from '../wire-error.ts';
import type { TypedAnswer } from './answers.ts';
import { isKernelError } from './outcomes.ts';

// The forms of bodies that calls to functions use. They are apart from those for tables, which a browser bundle then leaves out.

/** Joins MessagePack values into a list. */
export function joinPacked(packed: readonly Uint8Array[]): Uint8Array {
  const count = packed.length;
  return concatBytes([
    count < 16 ? Uint8Array.of(0x90 | count) : Uint8Array.of(0xdc, count >> 8, count & 0xff),
    ...packed,
  ]);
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
