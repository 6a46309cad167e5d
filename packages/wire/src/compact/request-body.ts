import { commandsPerRequestMax, ok, type Result } from '@kimberlite/base';
import { type Fields, PackedFields, type RowCommand } from '@kimberlite/kernel';
import { unpackViews } from '../encoding/msgpack.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { ByteReader } from './byte-reader.ts';
import { checkCells } from './cells.ts';
import { readRowOptions } from './row-options.ts';
import { compactMarker, type Heading, headingBytes, isCompact, readHeading } from './shapes.ts';
import { SlabWriter } from './slab-writer.ts';

// A compact request body is `compactMarker` and 1 to `commandsPerRequestMax` commands, each in one of three forms:
//   a heading · options · cells
//   `repeatTag` · index of an earlier heading u16 · options · cells
//   `msgpackTag` · length u32 · any command in MessagePack

const msgpackTag = 0;
const repeatTag = 1;
const repeatBytes = 3;

/** Bytes that a compact body adds to a MessagePack command. */
export const msgpackItemBytes = 5;

/** The newest headings that a command is compared with. An older one is written again. */
const headingsSearchedMax = 16;

const bodies = new SlabWriter();

function hasSameHeading(a: Uint8Array, b: Uint8Array): boolean {
  for (let i = headingBytes(a) - 1; i > 0; i--) if (a[i] !== b[i]) return false;
  return true;
}

/** The index of the command's heading, or -1 after adding it. */
function findOrAddHeading(headings: Uint8Array[], command: Uint8Array): number {
  const oldest = Math.max(0, headings.length - headingsSearchedMax);
  for (let i = headings.length - 1; i >= oldest; i--) if (hasSameHeading(command, headings[i] as Uint8Array)) return i;
  headings.push(command);
  return -1;
}

/** Joins commands from `encodeCompactCommand` and `encodeCommand`. */
export function joinCompactBody(commands: readonly Uint8Array[]): Uint8Array {
  const headings: Uint8Array[] = [];
  const repeats: number[] = [];
  let end = 1;
  for (const command of commands) {
    const repeat = isCompact(command) ? findOrAddHeading(headings, command) : -1;
    repeats.push(repeat);
    end += command.length;
    if (repeat >= 0) end += repeatBytes - headingBytes(command);
    else if (!isCompact(command)) end += msgpackItemBytes;
  }
  const body = bodies.allocate(end);
  // Last command first: each is copied with its heading, and earlier commands overwrite a heading that is not needed.
  // Copying only the rest would take a view per command.
  for (let i = commands.length - 1; i >= 0; i--) {
    const command = commands[i] as Uint8Array;
    const repeat = repeats[i] as number;
    const { length } = command;
    end -= length;
    body.set(command, end);
    if (repeat >= 0) {
      end += headingBytes(command) - repeatBytes;
      body[end] = repeatTag;
      body[end + 1] = repeat >> 8;
      body[end + 2] = repeat;
    } else if (!isCompact(command)) {
      end -= msgpackItemBytes;
      body.set([msgpackTag, length >> 24, length >> 16, length >> 8, length], end);
    }
  }
  body[0] = compactMarker;
  return body;
}

/** A command that arrived as MessagePack and is not validated yet. */
export class Unvalidated {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

export interface CompactBody {
  /** Row commands are valid. Their fields, and all byte strings, are views of the body. */
  readonly commands: readonly (RowCommand<Fields> | Unvalidated)[];
  /** An estimate of the memory that the commands keep alive. */
  readonly heapBytes: number;
}

/** Heap bytes of a command with its fields, and of the names in each byte of a shape. */
const commandHeapBytes = 256;
const shapeHeapBytesPerByte = 16;

function readFields(reader: ByteReader, data: DataView, names: readonly string[]): PackedFields {
  const fields = new PackedFields(names, reader.bytes, data, reader.at);
  checkCells(reader, names.length);
  return fields;
}

function readRowCommand(reader: ByteReader, data: DataView, { tenantId, shape }: Heading): RowCommand<Fields> | null {
  const { kind: type, table } = shape;
  if (type === 'Get') return null;
  const options = readRowOptions(reader, type);
  const fields = readFields(reader, data, shape.names);
  let command: RowCommand<Fields>;
  if (type === 'Update') command = { type, tenantId, table, key: fields, set: readFields(reader, data, shape.others) };
  else if (type === 'Delete') command = { type, tenantId, table, key: fields };
  else command = { type, tenantId, table, row: fields };
  if (reader.failed) return null;
  return options === null ? command : Object.assign(command, options);
}

/** Deterministic, and never throws. */
export function readCompactBody(body: Uint8Array): Result<CompactBody, WireError> {
  const data = new DataView(body.buffer, body.byteOffset, body.length);
  const reader = new ByteReader(body, 1);
  const headings: Heading[] = [];
  const commands: (RowCommand<Fields> | Unvalidated)[] = [];
  let heapBytes = body.length;
  const malformed = () => wireError('shape', `command ${commands.length + 1} of a compact request is malformed`);
  while (commands.length === 0 || !reader.isComplete) {
    if (commands.length === commandsPerRequestMax) {
      return wireError('shape', `a compact request has more than ${commandsPerRequestMax} commands`);
    }
    const tag = reader.u8();
    if (tag === msgpackTag) {
      const from = reader.take(reader.u32());
      if (reader.failed) return malformed();
      const unpacked = unpackViews(body.subarray(from, reader.at));
      if (!unpacked.ok) return unpacked;
      heapBytes += unpacked.value.heapBytes;
      commands.push(new Unvalidated(unpacked.value.value));
      continue;
    }
    const heading = tag === repeatTag ? headings[reader.u16()] : tag === compactMarker ? readHeading(reader) : null;
    const command = heading ? readRowCommand(reader, data, heading) : null;
    if (!heading || command === null) return malformed();
    if (tag === compactMarker) {
      headings.push(heading);
      heapBytes += shapeHeapBytesPerByte * heading.shape.encoded.length;
    }
    heapBytes += commandHeapBytes;
    commands.push(command);
  }
  return ok({ commands, heapBytes });
}
