import { isNatural } from '@kimberlite/base';
import { type Cell, isRecord, type RowCommand } from '@kimberlite/kernel';
import { cellBytesMax, writeCell } from './cells.ts';
import { areRowOptions, optionsBytesMax, type RowOptions, writeRowOptions } from './row-options.ts';
import { headingFixedBytes, type Shape, shapeOf, writeHeading } from './shapes.ts';
import { SlabWriter } from './slab-writer.ts';

// Validates and encodes the common calls in one pass: a heading, a command's options, then a cell for each name. Any
// other call yields null and takes the MessagePack path, which also words the errors.

/** Bytes up to which a call is compact. Far below a request's limit, which therefore depends on MessagePack alone. */
const callBytesMax = 262_144;

const writer = new SlabWriter();
const none: readonly never[] = [];

function encodeCall(
  tenantId: unknown,
  shape: Shape | null,
  options: RowOptions | null,
  values: readonly unknown[],
): Uint8Array | null {
  if (shape === null || !isNatural(tenantId) || tenantId === 0) return null;
  // A getter can delete a member between the reading of names and values.
  if (values.length !== shape.names.length + (shape.kind === 'Update' ? shape.others.length : 0)) return null;
  let bytesMax = headingFixedBytes + shape.encoded.length + optionsBytesMax;
  for (let i = 0; i < values.length; i++) bytesMax += cellBytesMax(values[i]);
  if (bytesMax > callBytesMax) return null;
  writer.begin(bytesMax);
  writeHeading(writer, tenantId, shape);
  if (options !== null) writeRowOptions(writer, options);
  for (let i = 0; i < values.length; i++) writeCell(writer, values[i] as Cell);
  return writer.finish();
}

function isMemberOf(type: RowCommand['type'], name: string): boolean {
  if (name === 'type' || name === 'tenantId' || name === 'table') return true;
  if (name === 'row') return type === 'Insert' || type === 'Upsert';
  if (name === 'key') return type === 'Update' || type === 'Delete';
  if (name === 'set') return type === 'Update';
  return name === 'ifVersion' || name === 'idempotencyId' || name === 'ttlMs' || name === 'expiresAt';
}

function encodeRowCommand(command: unknown): Uint8Array | null {
  if (!isRecord(command)) return null;
  const { type, tenantId, table, ifVersion, idempotencyId, ttlMs, expiresAt } = command;
  if (type !== 'Upsert' && type !== 'Insert' && type !== 'Update' && type !== 'Delete') return null;
  for (const name in command) if (!isMemberOf(type, name)) return null;
  const options = { ifVersion, idempotencyId, ttlMs, expiresAt };
  const fields = type === 'Upsert' || type === 'Insert' ? command['row'] : command['key'];
  if (typeof table !== 'string' || !isRecord(fields) || !areRowOptions(type, options)) return null;
  const names = Object.keys(fields);
  if (type !== 'Update') return encodeCall(tenantId, shapeOf(type, table, names, none), options, Object.values(fields));
  const { set } = command;
  if (!isRecord(set)) return null;
  const shape = shapeOf(type, table, names, Object.keys(set));
  return encodeCall(tenantId, shape, options, [...Object.values(fields), ...Object.values(set)]);
}

/**
 * Encodes an unvalidated row command for `joinCommands`, or returns null if it is invalid or has no compact form. The
 * result may be sent only while protocol version 2 or later is in force. Never throws.
 */
export function encodeCompactCommand(command: unknown): Uint8Array | null {
  try {
    return encodeRowCommand(command);
  } catch {
    // Only a getter or a proxy throws here, and `validate` reports it.
    return null;
  }
}

/**
 * Encodes the query `keyQuery` builds from these unvalidated arguments, or returns null if it is invalid or has no compact
 * form. Only nodes that support protocol version 2 read the result.
 */
export function encodeCompactGet(
  tenantId: number,
  table: string,
  key: object,
  select?: readonly string[],
): Uint8Array | null {
  if (select !== undefined && (!Array.isArray(select) || select.length === 0)) return null;
  return encodeCall(tenantId, shapeOf('Get', table, Object.keys(key), select ?? none), null, Object.values(key));
}
