import { nestingMax, requestBodyBytesMax } from '@kimberlite/base';
import { setMember } from '@kimberlite/language/shapes';
import { isRecord } from '@kimberlite/language/values';
import { toDate, toMicros } from './dates.ts';

/**
 * The deepest nesting that is copied, which is more than any valid command has. It stops the copy of an object that
 * contains itself.
 */
const depthMax = 4 * nestingMax;

/** How many more objects may be copied. Each takes at least a byte, so the size of a request bounds them. */
let objectsLeft = 0;

const { hasOwnProperty } = Object.prototype;

function copyAt(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (depth > depthMax || --objectsLeft < 0) throw new RangeError('too large to copy');
  if (isRecord(value)) {
    // Copy in a loop, because a spread is several times slower once it has met many kinds of object.
    const copy: Record<string, unknown> = {};
    for (const name in value) {
      if (name === '__proto__') throw new RangeError('not a valid name');
      if (hasOwnProperty.call(value, name)) copy[name] = copyAt(value[name], depth + 1);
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
    // Input that cannot be copied is invalid. Return it unchanged, so that validation reports why.
    return input;
  }
}

/**
 * Copies the members of a command in place. The SDK has built the command itself, so only its members belong to the
 * caller.
 */
export function copyMembers(command: Record<string, unknown>): object {
  for (const name in command) {
    const member = command[name];
    if (typeof member === 'object' && hasOwnProperty.call(command, name)) setMember(command, name, copyInput(member));
  }
  return command;
}
