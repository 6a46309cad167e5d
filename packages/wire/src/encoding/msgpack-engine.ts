import { Packr, RESERVE_START_SPACE } from 'msgpackr/pack';

// MessagePack through msgpackr. Browser bundles get `browser-msgpack-engine.ts` instead (`browser` in package.json).
//
// `msgpackr/pack` never loads msgpackr's compiled part. That one makes a single string of all the texts of a body and
// gives slices of it, so that a text which is kept would keep all the others in memory.

// A member `toJSON` of what is packed is data, and no method.
const options = { useRecords: false, useToJSON: false, copyBuffers: true, encodeUndefinedAsNil: true };
const packr = new Packr(options);
/** For maps of more than 65,535 members, which the other refuses. It writes small ones in other bytes than replicas keep. */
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
