import { isNatural } from '@kimberlite/base';
import { isRecord } from '@kimberlite/language/values';
import { preciseDate, restUsOf } from '../calls/dates.ts';

// The inputs and results of functions travel as JSON text. A value that JSON lacks is written as
// `{ "$": kind, "v": content }`, and so is an object that has a member named `$`. The empty text stands for
// `undefined`. Timers store this text, so later releases must be able to read it. A Date's microseconds are a third
// member, `us`, which the SDKs and nodes of 0.3.0 ignore.

/** The deepest nesting that is encoded. It also catches a value that contains itself. */
const depthMax = 64;
/** The most bytes that are passed to one call of `String.fromCharCode`, because its arguments must fit on the stack. */
const chunkBytes = 4_096;

const tagged = (kind: string, content: unknown): object => ({ $: kind, v: content });

function base64Of(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += chunkBytes)
    text += String.fromCharCode(...bytes.subarray(at, at + chunkBytes));
  return btoa(text);
}

export const bytesOfBase64 = (text: string): Uint8Array => Uint8Array.from(atob(text), (byte) => byte.charCodeAt(0));

function tagObject(value: object, depth: number): unknown {
  if (depth > depthMax) throw new TypeError(`it is nested more than ${depthMax} levels deep, or contains itself`);
  // Spread the array, so that holes become `undefined`. `Array.from` would do that too, but is slow on a node, whose
  // sandbox intercepts it.
  if (Array.isArray(value)) return [...value].map((item) => tag(item, depth));
  if (isRecord(value)) {
    if (Object.hasOwn(value, '$'))
      return tagged(
        'object',
        Object.entries(value).map(([name, member]) => [name, tag(member, depth)]),
      );
    let copy: Record<string, unknown> | undefined;
    for (const name in value) {
      const member = value[name];
      const written = member === undefined ? member : tag(member, depth);
      if (written !== member) (copy ??= { ...value })[name] = written;
    }
    return copy ?? value;
  }
  if (value instanceof Date) return { $: 'date', v: value.getTime(), us: restUsOf(value) || undefined };
  if (value instanceof Uint8Array) return tagged('bytes', base64Of(value));
  if (value instanceof Map || value instanceof Set)
    return tagged(value instanceof Map ? 'map' : 'set', tagObject([...value], depth));
  throw new TypeError(`it contains an instance of ${value.constructor?.name}; use plain objects`);
}

function tag(value: unknown, depth: number): unknown {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return value;
    case 'number':
      return Number.isFinite(value) ? value : tagged('number', String(value));
    case 'bigint':
      return tagged('bigint', String(value));
    case 'undefined':
      return tagged('undefined', null);
    case 'object':
      return value === null ? null : tagObject(value, depth + 1);
    default:
      throw new TypeError(`it contains a ${typeof value}`);
  }
}

/** Throws a `TypeError` for a function, a symbol, an instance of another class, or a value that contains itself. */
export const encodeValue = (value: unknown): string => (value === undefined ? '' : JSON.stringify(tag(value, 0)));

/** The text of a value that lies within `depth` lists and objects. */
export const encodeMember = (value: unknown, depth: number): string => JSON.stringify(tag(value, depth));

/**
 * Removes the microseconds from the Dates in encoded text, which gives the text that release 0.3.0 produced. The
 * pattern cannot match inside a JSON string, where quotes are escaped.
 */
export const withoutMicroseconds = (text: string): string =>
  text.replaceAll(/(\{"\$":"date","v":-?\d+),"us":\d+\}/g, '$1}');

/**
 * The most digits accepted in a bigint, because parsing one takes quadratic time. This many take well under a
 * millisecond.
 */
const bigintDigitsMax = 4_096;

function revive(_name: string, value: unknown): unknown {
  if (!isRecord(value) || !Object.hasOwn(value, '$')) return value;
  const { $: kind, v: content, us = 0 } = value;
  if (kind === 'undefined') return undefined;
  if (kind === 'date' && isNatural(us) && us < 1000)
    return preciseDate(typeof content === 'number' ? content : Number.NaN, us);
  if (typeof content === 'string') {
    if (kind === 'number') return Number(content);
    if (kind === 'bytes') return bytesOfBase64(content);
    if (kind === 'bigint' && content.length <= bigintDigitsMax) return BigInt(content);
  } else if (Array.isArray(content)) {
    if (kind === 'set') return new Set(content);
    if (kind === 'map') return new Map(content);
    if (kind === 'object') return Object.fromEntries(content);
  }
  throw new SyntaxError('a tagged value is malformed');
}

/**
 * Whether encoded text may contain tagged values. It looks for `$` alone first, because that is much faster than
 * searching for a pattern that starts with a quote.
 */
export const hasTags = (text: string): boolean => text.includes('$') && text.includes('"$":');

/** The inverse of `encodeValue`. Throws if the text is malformed. */
export function decodeValue(text: string): unknown {
  if (text === '') return undefined;
  return hasTags(text) ? JSON.parse(text, revive) : JSON.parse(text);
}

/**
 * Revives the innermost values first, and deletes a member that becomes undefined, as `JSON.parse` does with a reviver.
 */
function reviveAll(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const members = value as Record<string, unknown>;
  for (const name of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const member = members[name];
    const revived = reviveAll(member);
    if (revived === undefined) delete members[name];
    else if (revived !== member) members[name] = revived;
  }
  return revive('', value);
}

/**
 * A faster `decodeValue` for nodes, which revives tagged values after parsing. `decodeValue` passes a reviver to
 * `JSON.parse`, which is several times slower but adds less code to a browser bundle.
 */
export function decodeByWalk(text: string): unknown {
  if (text === '') return undefined;
  return hasTags(text) ? reviveAll(JSON.parse(text)) : JSON.parse(text);
}
