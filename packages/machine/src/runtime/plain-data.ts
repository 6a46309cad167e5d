import { encodeUtf8Into } from '@kimberlite/base';
import { Digest, hashSlackBytes } from '@kimberlite/kernel';
import { depthMax } from './limits.ts';

// Plain data is what JSON restores exactly, so a replica that loads a checkpoint continues like one that never stopped.
// Checked objects are frozen and remembered. The next check and hash therefore visit only the objects that a command
// created.

interface Sealed {
  /** About the length of its JSON. Equal values have equal sizes. */
  readonly size: number;
  readonly depth: number;
  hash: string | null;
}

const sealed = new WeakMap<object, Sealed>();

/** The size that a number, boolean or null counts for. */
const scalarSize = 8;

/**
 * A top-level object up to this size gets no entry in `sealed`. The next command replaces the object anyway, and a
 * `WeakMap` entry costs more than checking it again.
 */
const forgottenRootSizeMax = 256;

class NotPlain extends Error {
  readonly path: (string | number)[] = [];
}

function describe(value: unknown): string {
  if (typeof value === 'number' || value === undefined) return String(value);
  if (typeof value !== 'object' || value === null) return `a ${typeof value}`;
  return `an instance of ${Object.getPrototypeOf(value)?.constructor?.name ?? 'no class'}`;
}

function sizeOfScalar(value: unknown): number {
  if (typeof value === 'string') return value.length + 3;
  if (value === null || typeof value === 'boolean') return scalarSize;
  if (typeof value === 'number' && Number.isFinite(value)) return scalarSize;
  throw new NotPlain(`is ${describe(value)}`);
}

function sealObject(value: object, level: number): Sealed {
  const known = sealed.get(value);
  if (level + (known?.depth ?? 1) > depthMax) throw new NotPlain(`is cyclic or nests deeper than ${depthMax} levels`);
  if (known !== undefined) return known;
  const isList = Array.isArray(value);
  if (Object.getPrototypeOf(value) !== (isList ? Array.prototype : Object.prototype)) {
    throw new NotPlain(`is ${describe(value)}`);
  }
  if (isList && Object.keys(value).length > value.length) throw new NotPlain('is a list that has named members');
  const members = value as Record<string | number, unknown>;
  let size = 2;
  let depth = 0;
  for (const key of isList ? value.keys() : Object.keys(value)) {
    const member = members[key];
    // JSON drops undefined members and the sign of zero, so the live state must do the same.
    if (member === undefined && !isList && Reflect.deleteProperty(value, key)) continue;
    try {
      if (Object.is(member, -0) && !Reflect.set(value, key, 0)) throw new NotPlain('is -0');
      const inner = typeof member === 'object' && member !== null ? sealObject(member, level + 1) : null;
      size += (inner?.size ?? sizeOfScalar(member)) + (typeof key === 'string' ? key.length + 3 : 0);
      depth = Math.max(depth, inner?.depth ?? 0);
    } catch (error) {
      if (error instanceof NotPlain) error.path.unshift(key);
      throw error;
    }
  }
  const result = { size, depth: depth + 1, hash: null };
  Object.freeze(value);
  if (level > 0 || size > forgottenRootSizeMax) sealed.set(value, result);
  return result;
}

/** Steps of a path that an error shows. */
const shownStepsMax = 8;

/** Freezes plain data in depth and returns its size. Throws a `TypeError` for anything else, naming it after `root`. */
export function seal(value: unknown, root: string): number {
  try {
    return typeof value === 'object' && value !== null ? sealObject(value, 0).size : sizeOfScalar(value);
  } catch (error) {
    if (!(error instanceof NotPlain)) throw error;
    const path = [root, ...error.path.slice(0, shownStepsMax)].join('.');
    throw new TypeError(`${path} ${error.message}; use only JSON values, or give the machine a codec`);
  }
}

/** Bytes of the reused buffer. A longer text gets its own. */
const scratchBytes = 65_536;
const scratch = new Uint8Array(scratchBytes);
const scratchView = new DataView(scratch.buffer);
const seed = new Digest();

export function digestText(text: string): Digest {
  const needed = 3 * text.length + hashSlackBytes;
  const bytes = needed <= scratchBytes ? scratch : new Uint8Array(needed);
  const view = bytes === scratch ? scratchView : new DataView(bytes.buffer);
  return new Digest().hash(seed, view, 0, encodeUtf8Into(text, bytes, 0));
}

export function digestBytes(bytes: Uint8Array): Digest {
  const padded = new Uint8Array(bytes.length + hashSlackBytes);
  padded.set(bytes);
  return new Digest().hash(seed, new DataView(padded.buffer), 0, bytes.length);
}

/** A text that identifies sealed data. It covers the order of keys, because `apply` can observe that. */
export function fingerprint(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const known = sealed.get(value);
  if (known?.hash) return known.hash;
  const keys = Array.isArray(value) ? '' : JSON.stringify(Object.keys(value));
  const hash = `#${digestText(`${keys}:${Object.values(value).map(fingerprint)}`).hex()}`;
  if (known !== undefined) known.hash = hash;
  return hash;
}
