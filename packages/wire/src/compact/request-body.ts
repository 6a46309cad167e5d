import { commandsPerRequestMax, features, ok, type Result } from '@kimberlite/base';
import { CallReader, type PreparedShape } from '@kimberlite/language/shapes';
import type { ParsedCommand } from '@kimberlite/language';
import { unpackViews } from '../encoding/msgpack.ts';
import { type Heading, readHeading, readRowCommand } from '../legacy/read-compact-calls.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { ByteReader } from './byte-reader.ts';
import {
  headingId,
  isChainedCall,
  isShaped,
  readShapes,
  shapedHeadingAt,
  shapedTag,
  shapedValuesAt,
} from './shaped-calls.ts';
import { compactMarker, isCompact } from './marker.ts';
import { SlabWriter } from '../slabs/slab-writer.ts';

// A compact request body is `compactMarker` and 1 to `commandsPerRequestMax` commands, each in one of these forms:
//   `msgpackTag` · length u32 · any command in MessagePack
//   a heading of version 2 · options · cells
//   `repeatTag` · index of an earlier such heading u16 · options · cells
// From protocol version 3, `shapedTag` may follow the marker. The body may then also hold:
//   `shapesTag` · a heading of shapes · values
//   `repeatShapesTag` · index of an earlier such heading u16 · values
// `chainTag` before either of these chains the command to the previous one.

const msgpackTag = 0;
const repeatTag = 1;
const shapesTag = 2;
const repeatShapesTag = 3;
const chainTag = 4;

/** Bytes that a compact body adds to a MessagePack command. */
export const msgpackItemBytes = 5;

const bodies = /* @__PURE__ */ new SlabWriter();

/**
 * Returns the index of the call's heading (its list of shapes) among those already in the body. If the heading is new,
 * appends its id to `ids` and returns -1.
 */
function findOrAddShapes(ids: number[], call: Uint8Array): number {
  const id = headingId(call);
  const index = ids.indexOf(id);
  if (index < 0) ids.push(id);
  return index;
}

/** Joins encoded commands of any form. */
export function joinCompactBody(commands: readonly Uint8Array[]): Uint8Array {
  const shapeIds: number[] = [];
  const repeats: number[] = [];
  let bytesMax = 2;
  for (const command of commands) {
    const repeat = isShaped(command) ? findOrAddShapes(shapeIds, command) : -1;
    repeats.push(repeat);
    bytesMax += msgpackItemBytes + command.length;
    if (repeat >= 0) bytesMax -= shapedValuesAt(command);
  }
  bodies.begin(bytesMax);
  bodies.u8(compactMarker);
  if (shapeIds.length > 0) bodies.u8(shapedTag);
  for (let i = 0; i < commands.length; i++) writeItem(commands[i] as Uint8Array, repeats[i] as number);
  return bodies.finish();
}

function writeItem(command: Uint8Array, repeat: number): void {
  const hasShapes = isShaped(command);
  let from = 0;
  if (hasShapes && isChainedCall(command)) bodies.u8(chainTag);
  if (repeat >= 0) {
    bodies.u8(repeatShapesTag);
    bodies.u16(repeat);
    from = shapedValuesAt(command);
  } else if (hasShapes) {
    bodies.u8(shapesTag);
    from = shapedHeadingAt;
  } else if (!isCompact(command)) {
    bodies.u8(msgpackTag);
    bodies.u32(command.length);
  }
  bodies.range(command, from, command.length);
}

/** A command that arrived as MessagePack and is not validated yet. */
export class Unvalidated {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

export interface CompactBody {
  /**
   * The decoded commands. Those sent as MessagePack are still `Unvalidated`, and the rest are valid. Their packed
   * fields and all byte strings are views of the body.
   */
  readonly commands: readonly (ParsedCommand | Unvalidated)[];
  /** An estimate of the memory that the commands keep alive. */
  readonly heapBytes: number;
  /** The size that the shaped calls would have with each shape written out at each use. */
  readonly expandedBytes: number;
  /** True at the index of each shaped command that is chained. */
  readonly chained: readonly boolean[] | undefined;
}

/**
 * Estimates of heap use: the bytes for one command with its fields, and the bytes of decoded names per encoded byte of
 * a shape.
 */
const commandHeapBytes = 256;
const shapeHeapBytesPerByte = 16;
/**
 * Estimates of heap use: the bytes for one shaped command, precondition or row, and the bytes of decoded options and
 * conditions per encoded byte.
 */
const itemHeapBytes = 400;
const decodedHeapBytesPerByte = 32;

/** Decodes a compact request body. It is deterministic, and never throws. */
export function readCompactBody(body: Uint8Array, version: number, valuesMax: number): Result<CompactBody, WireError> {
  const data = new DataView(body.buffer, body.byteOffset, body.length);
  const calls = version >= features['shaped-calls'] && isShaped(body) ? new CallReader(body, data) : null;
  const reader = new ByteReader(body, calls === null ? 1 : 2);
  const shapeLists: (readonly PreparedShape[])[] = [];
  const headings: Heading[] = [];
  const commands: (ParsedCommand | Unvalidated)[] = [];
  let values = 0;
  let heapBytes = body.length;
  let chained: boolean[] | undefined;
  const malformed = () => wireError('shape', `command ${commands.length + 1} of a compact request is malformed`);
  while (commands.length === 0 || !reader.isComplete) {
    if (commands.length === commandsPerRequestMax) {
      return wireError('shape', `a compact request has more than ${commandsPerRequestMax} commands`);
    }
    let tag = reader.u8();
    if (calls !== null && tag === chainTag) {
      tag = reader.u8();
      if (tag !== shapesTag && tag !== repeatShapesTag) return malformed();
      (chained ??= [])[commands.length] = true;
    }
    if (calls !== null && (tag === shapesTag || tag === repeatShapesTag)) {
      const from = reader.at;
      const shapes = tag === shapesTag ? readShapes(reader) : shapeLists[reader.u16()];
      if (tag === shapesTag && shapes?.some(({ since }) => since > version)) return malformed();
      if (shapes && tag === shapesTag) calls.countDefinitions(shapes.length);
      const command = shapes && !reader.failed ? calls.readCommand(shapes, reader.at) : null;
      if (!shapes || command === null) return malformed();
      if (tag === shapesTag) {
        shapeLists.push(shapes);
        heapBytes += shapeHeapBytesPerByte * (reader.at - from);
      }
      reader.at = calls.at;
      commands.push(command);
      continue;
    }
    if (tag === msgpackTag) {
      const from = reader.take(reader.u32());
      if (reader.failed) return malformed();
      const unpacked = unpackViews(body.subarray(from, reader.at), valuesMax - values);
      if (!unpacked.ok) return unpacked;
      values += unpacked.value.values;
      heapBytes += unpacked.value.heapBytes;
      commands.push(new Unvalidated(unpacked.value.value));
      continue;
    }
    const start = reader.at;
    const heading = tag === repeatTag ? headings[reader.u16()] : tag === compactMarker ? readHeading(reader) : null;
    if (heading && tag === compactMarker) {
      headings.push(heading);
      heapBytes += shapeHeapBytesPerByte * (reader.at - start);
    }
    const command = heading && readRowCommand(reader, data, heading);
    if (!command) return malformed();
    heapBytes += commandHeapBytes;
    commands.push(command);
  }
  if (calls !== null) heapBytes += itemHeapBytes * calls.items + decodedHeapBytesPerByte * calls.decodedBytes;
  return ok({ commands, heapBytes, expandedBytes: calls?.expandedBytes ?? 0, chained });
}
