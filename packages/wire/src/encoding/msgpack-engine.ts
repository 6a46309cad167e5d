import { Packr, RESERVE_START_SPACE } from 'msgpackr/pack';

// MessagePack through msgpackr. Browser bundles get `browser-msgpack-engine.ts` instead (`browser` in package.json).
//
// `msgpackr/pack` never loads msgpackr's native add-on. The add-on returns a body's texts as slices of one string, so
// retaining one text would retain them all.

// `useToJSON` is off, because a member named `toJSON` is user data and must not be called as a method.
const options = { useRecords: false, useToJSON: false, copyBuffers: true, encodeUndefinedAsNil: true };
const packr = new Packr(options);
/**
 * An encoder for maps of more than 65,535 members, which `packr` refuses. It is only a fallback, because it encodes
 * small maps differently, and the bytes of stored replies must not change.
 */
const wide = new Packr({ ...options, variableMapSize: true });

const viewing = new Packr({ useRecords: false, copyBuffers: false });

/** Leaves `reservedBytes` free before the value. */
export function write(value: unknown, reservedBytes: number): Uint8Array {
  const flags = reservedBytes === 0 ? undefined : RESERVE_START_SPACE | reservedBytes;
  try {
    return packr.pack(value, flags);
  } catch {
    return wide.pack(value, flags);
  }
}

/** The bytes must be plain MessagePack. */
export const read = (bytes: Uint8Array, copiesBytes: boolean): unknown => (copiesBytes ? packr : viewing).unpack(bytes);
