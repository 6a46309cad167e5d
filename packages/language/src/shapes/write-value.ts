import { isWellFormed, nestingMax, requestBodyBytesMax } from '@kimberlite/base';
import { type PackedWriter, tags } from '../packed/packed.ts';
import { writeScalar } from '../packed/packed-fields.ts';
import type { Unknowns } from '../validation/validate-value.ts';
import { isRecord } from '../values/canonical-json.ts';

/** The largest expanded size of a call. It leaves space in a request for the tags around the call. */
export const expandedBytesMax = requestBodyBytesMax - 64;

const fits = (values: PackedWriter, bytes: number): boolean => values.length + bytes <= expandedBytesMax;

/**
 * Checks and writes a value in one pass. Returns false if it is invalid or too large. Within a list or record, only
 * JSON is valid.
 */
export function writeValue(values: PackedWriter, value: unknown, depth: number): boolean {
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) return false;
  } else if (typeof value === 'string') {
    if (!fits(values, value.length) || !isWellFormed(value)) return false;
  } else if (typeof value === 'bigint') {
    if (depth > 0 || BigInt.asIntN(64, value) !== value) return false;
  } else if (value instanceof Uint8Array) {
    if (depth > 0 || !fits(values, value.length)) return false;
  } else if (value !== null && typeof value !== 'boolean')
    return depth < nestingMax && writeJson(values, value, depth + 1);
  writeScalar(values, value);
  return true;
}

function writeJson(values: PackedWriter, value: unknown, depth: number): boolean {
  const names = isRecord(value) ? Object.keys(value).sort() : null;
  const count = names?.length ?? (Array.isArray(value) ? value.length | 0 : -1);
  if (count < 0 || !fits(values, count)) return false;
  values.u8(names === null ? tags.list : tags.record);
  values.u32(count);
  for (let i = 0; i < count; i++) {
    const name = names === null ? i : (names[i] as string);
    if (typeof name === 'string') {
      if (name === '__proto__' || !fits(values, name.length) || !isWellFormed(name)) return false;
      values.text(name);
    }
    if (!writeValue(values, (value as Unknowns)[name], depth)) return false;
  }
  return true;
}
