import { nestingMax, requestBodyBytesMax } from '@kimberlite/base';
import { isRecord } from '@kimberlite/kernel';
import { toDate, toMicros } from './dates.ts';

/** Above the depth of any valid command. It ends the walk of an object that contains itself. */
const depthMax = 4 * nestingMax;

/** Each object takes at least a byte of a request. */
let objectsLeft = 0;

function copyAt(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (depth > depthMax || --objectsLeft < 0) throw new RangeError('too large to copy');
  if (isRecord(value)) {
    const copy: Record<string, unknown> = { ...value };
    for (const name in copy) {
      const member = copy[name];
      if (typeof member === 'object' && Object.hasOwn(copy, name)) copy[name] = copyAt(member, depth + 1);
    }
    return copy;
  }
  if (Array.isArray(value)) return value.map((item) => copyAt(item, depth + 1));
  if (value instanceof Uint8Array) return new Uint8Array(value);
  return value instanceof Date ? toDate(toMicros(value, '')) : value;
}

/** Copies input that is encoded later, because the caller may change or reuse its objects until then. */
export function copyInput<T>(input: T): T {
  objectsLeft = requestBodyBytesMax;
  try {
    return copyAt(input, 0) as T;
  } catch {
    // The input is invalid, and validation words the error.
    return input;
  }
}
