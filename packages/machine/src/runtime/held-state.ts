import { bytesEqual, decodeUtf8, encodeUtf8 } from '@kimberlite/base';
import type { AnyMachine } from '../definition.ts';
import { stateSizeMax } from './limits.ts';
import { digestBytes, fingerprint, seal } from './plain-data.ts';

/** The application's state, after a check that a checkpoint can hold it. */
export interface HeldState {
  /** The state as the application's code sees it. Only `undoMutation` reassigns this field. */
  value: unknown;
  readonly size: number;
  /**
   * The codec's output, or null for plain data. It is made at once, so that a codec that throws rejects the command.
   */
  readonly encoded: Uint8Array | null;
}

function measure(machine: AnyMachine, value: unknown): HeldState {
  const { codec } = machine;
  if (codec === undefined)
    return { value: Object.is(value, -0) ? 0 : value, size: seal(value, 'state'), encoded: null };
  const encoded: unknown = codec.encode(value);
  if (!(encoded instanceof Uint8Array)) throw new TypeError('codec.encode must return a Uint8Array');
  // Continue from the decoded value, like a replica that loads a checkpoint. Copy the bytes first, because a codec may
  // reuse its buffer.
  const held = decodeHeld(machine, new Uint8Array(encoded));
  if (!wasMutated(machine, held)) return held;
  throw new TypeError(
    'codec.encode gives different bytes for a decoded state; make it independent of how a value is stored',
  );
}

/** Throws if the value cannot be the machine's state. */
export function holdState(machine: AnyMachine, value: unknown): HeldState {
  const held = measure(machine, value);
  if (held.size <= stateSizeMax) return held;
  throw new RangeError(`the state would take ${held.size} bytes, but the limit is ${stateSizeMax}; remove old data`);
}

/** Whether code has changed a state in place. Plain data is frozen, so only a state with a codec can change. */
export function wasMutated({ codec }: AnyMachine, { value, encoded }: HeldState): boolean {
  if (codec === undefined || encoded === null) return false;
  try {
    return !bytesEqual(codec.encode(value), encoded);
  } catch {
    return true;
  }
}

export const encodeHeld = ({ value, encoded }: HeldState): Uint8Array => encoded ?? encodeUtf8(JSON.stringify(value));

/** The inverse of `encodeHeld`. Throws if the bytes are invalid. */
export function decodeHeld(machine: AnyMachine, bytes: Uint8Array): HeldState {
  const { codec } = machine;
  if (codec === undefined) return measure(machine, JSON.parse(decodeUtf8(bytes) ?? ''));
  return { value: codec.decode(new Uint8Array(bytes)), size: bytes.length, encoded: new Uint8Array(bytes) };
}

/**
 * If application code has mutated `held.value`, decodes it again from the saved bytes. `held` is repaired in place,
 * because earlier machine states refer to the same object and must stay valid.
 */
export function undoMutation(machine: AnyMachine, held: HeldState): void {
  if (wasMutated(machine, held)) held.value = decodeHeld(machine, encodeHeld(held)).value;
}

/**
 * Returns a copy of the state, which application code can mutate without affecting the replicated state. Plain data is
 * frozen, so it needs no copy.
 */
export const detached = (machine: AnyMachine, held: HeldState): HeldState =>
  held.encoded === null ? held : decodeHeld(machine, held.encoded);

const copies = new WeakMap<Uint8Array, HeldState>();

/**
 * The state to pass to queries: a cached copy, unless it is frozen plain data. A query runs on one replica only, so if
 * it mutated the real state, that replica would diverge.
 */
export function readOnlyValue(machine: AnyMachine, held: HeldState): unknown {
  if (held.encoded === null) return held.value;
  const copy = copies.get(held.encoded) ?? decodeHeld(machine, held.encoded);
  copies.set(held.encoded, copy);
  return copy.value;
}

const hashes = new WeakMap<Uint8Array, string>();

export function hashHeld({ value, encoded }: HeldState): string {
  if (encoded === null) return fingerprint(value);
  const hash = hashes.get(encoded) ?? digestBytes(encoded).hex();
  hashes.set(encoded, hash);
  return hash;
}
