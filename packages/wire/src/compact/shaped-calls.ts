import { features } from '@kimberlite/base';
import { CallReader, CallWriter, type KeyRead, type PreparedShape, prepareShape } from '@kimberlite/language/shapes';
import type { Expecting, Query } from '@kimberlite/language';
import { type ByteReader, i32At, viewOf } from './byte-reader.ts';
import { ParseCache } from './parse-cache.ts';
import { compactMarker } from './marker.ts';
import { SlabWriter } from '../slabs/slab-writer.ts';

// From protocol version 3, every data command can be sent as a shape and packed values (see language/src/shapes). Until
// it joins a request, a shaped call is:
//   `compactMarker` · `shapedTag` · expanded bytes u32 · heading id i64 · heading length u32 · chained u8 · heading ·
//     values
// The body of a shaped query is:
//   `compactMarker` · `shapedTag` · heading · values

/**
 * The second byte of a shaped call or body. It cannot be confused with a compact call of protocol version 2, where this
 * byte starts a 16-bit length that is never so large.
 */
export const shapedTag = 0xff;

const expandedAt = 2;
const headingIdAt = 6;
const headingLengthAt = 14;
const chainedAt = 18;
export const shapedHeadingAt = 19;

export const isShaped = (bytes: Uint8Array): boolean => bytes[0] === compactMarker && bytes[1] === shapedTag;

const u32At = (call: Uint8Array, at: number): number => i32At(call, at) >>> 0;

/** The call's size with each shape written out at each use. This is what counts towards the size limit of a request. */
export const expandedBytes = (call: Uint8Array): number => u32At(call, expandedAt);
export const headingId = (call: Uint8Array): number =>
  u32At(call, headingIdAt) * 0x1_0000_0000 + u32At(call, headingIdAt + 4);
export const shapedValuesAt = (call: Uint8Array): number => shapedHeadingAt + u32At(call, headingLengthAt);

export const isChainedCall = (call: Uint8Array): boolean => call[chainedAt] === 1;
export const chainedCall = (call: Uint8Array): Uint8Array => call.slice().fill(1, chainedAt, chainedAt + 1);

const callWriter = /* @__PURE__ */ new CallWriter();
const calls = /* @__PURE__ */ new SlabWriter();
/** Guards the shared writer against reentry: a getter in a command can issue another call during encoding. */
let isWriting = false;

/**
 * Encodes an unvalidated data command for `joinCommands`, or returns null if it is invalid or has no shape. Never
 * throws.
 * @param idempotencyId Replaces the command's own.
 * @param takesWhere If false, a command with conditions yields null.
 * @param version A protocol version that is in force. The default is the first one with shapes.
 */
export const encodeShapedCommand = (
  command: unknown,
  idempotencyId?: string,
  takesWhere = true,
  version?: number,
): Uint8Array | null => encodeShaped(command, 'command', version, idempotencyId, takesWhere);

/** Encodes the body of a query in the shaped form, or returns null if it has none. */
export const encodeShapedQuery = (query: unknown, version?: number): Uint8Array | null =>
  encodeShaped(query, 'query', version);

/** Encodes, in the shaped form, the query that `keyQuery` builds from these arguments. It needs protocol version 4. */
export const encodeShapedGet = (
  tenantId: number,
  table: string,
  key: object,
  select?: readonly string[],
): Uint8Array | null => encodeShaped({ tenantId, table, key, select }, 'get', features['all-shapes']);

function encodeShaped(
  call: unknown,
  kind: 'command' | 'query' | 'get',
  version = 0,
  id?: string,
  takesWhere = true,
): Uint8Array | null {
  if (isWriting) return null;
  isWriting = true;
  try {
    const isQuery = kind !== 'command';
    const heading = !isQuery
      ? callWriter.writeCommand(call, id, takesWhere)
      : kind === 'get'
        ? callWriter.writeGet(call)
        : callWriter.writeQuery(call);
    if (heading === null || (callWriter.since > version && callWriter.since > leastVersion(call as Expecting)))
      return null;
    const { values } = callWriter;
    calls.begin(shapedHeadingAt + heading.bytes.length + values.length);
    calls.u8(compactMarker);
    calls.u8(shapedTag);
    if (!isQuery) {
      calls.u32(callWriter.expandedBytes);
      calls.i64(heading.id);
      calls.u32(heading.bytes.length);
      calls.u8(0);
    }
    calls.raw(heading.bytes);
    calls.range(values.bytes, 0, values.length);
    return calls.finish();
  } catch {
    // Only a getter or a proxy throws here, and validation reports it.
    return null;
  } finally {
    isWriting = false;
  }
}

/**
 * The lowest protocol version that can carry a shaped call. A call with `types` needs the version that introduced
 * those.
 */
const leastVersion = ({ types }: Expecting): number =>
  types === undefined ? features['shaped-calls'] : features.definitions;

const preparedShapes = /* @__PURE__ */ new ParseCache(prepareShape);

/** Reads and validates the shapes of a heading. Null if it is malformed. */
export function readShapes(reader: ByteReader): readonly PreparedShape[] | null {
  const shapes: PreparedShape[] = [];
  for (let left = reader.u8(); left > 0; left--) {
    const from = reader.take(reader.u16());
    const shape = reader.failed ? null : preparedShapes.get(reader.bytes, from, reader.at);
    if (shape === null) return null;
    shapes.push(shape);
  }
  return shapes;
}

/** Reads and validates the body of a shaped query. Null if it is malformed. Never throws. */
export function readShapedQuery(body: Uint8Array): Query | KeyRead | null {
  const { reader, data, end } = viewOf(body, 2);
  const shapes = readShapes(reader);
  if (shapes === null || reader.failed) return null;
  const values = new CallReader(reader.bytes, data);
  const query = shapes[0]?.type === 'Get' ? values.readGet(shapes, reader.at) : values.readQuery(shapes, reader.at);
  return values.at === end ? query : null;
}
