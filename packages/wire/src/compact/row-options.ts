import { isNatural, isWellFormed, utf8Length } from '@kimberlite/base';
import { idempotencyIdBytesMax, type RowCommand, ttlMsMax } from '@kimberlite/kernel';
import type { ByteReader } from './byte-reader.ts';
import { readCell, writeCell } from './cells.ts';
import type { SlabWriter } from './slab-writer.ts';

// The optional members of a row command: a byte with a bit for each that is present, then their packed values.

/** In the order of their bits, lowest first. */
const optionNames = ['ifVersion', 'idempotencyId', 'ttlMs', 'expiresAt'] as const;

type Unchecked = { [Name in (typeof optionNames)[number]]?: unknown };

export interface RowOptions {
  readonly ifVersion?: number;
  readonly idempotencyId?: string;
  readonly ttlMs?: number;
  readonly expiresAt?: number | null;
}

/** The flags, two numbers, and an id whose every UTF-16 unit takes three bytes. */
export const optionsBytesMax = 1 + 2 * 9 + 5 + 3 * idempotencyIdBytesMax;

const isIdempotencyId = (id: unknown): boolean =>
  typeof id === 'string' && id.length > 0 && isWellFormed(id) && utf8Length(id) <= idempotencyIdBytesMax;

/** Whether `validate` accepts these options unchanged on a command of this type. */
export function areRowOptions(type: RowCommand['type'], options: Unchecked): options is RowOptions {
  const { ifVersion, idempotencyId, ttlMs, expiresAt } = options;
  if (idempotencyId !== undefined && !isIdempotencyId(idempotencyId)) return false;
  if (ifVersion !== undefined) {
    if (type === 'Insert' || !isNatural(ifVersion) || (ifVersion === 0 && type !== 'Upsert')) return false;
  }
  if (ttlMs === undefined && expiresAt === undefined) return true;
  if (type === 'Delete') return false;
  if (ttlMs === undefined) return expiresAt === null || isNatural(expiresAt);
  return expiresAt === undefined && isNatural(ttlMs) && ttlMs >= 1 && ttlMs <= ttlMsMax;
}

export function writeRowOptions(writer: SlabWriter, { ifVersion, idempotencyId, ttlMs, expiresAt }: RowOptions): void {
  writer.u8(
    (ifVersion === undefined ? 0 : 1) |
      (idempotencyId === undefined ? 0 : 2) |
      (ttlMs === undefined ? 0 : 4) |
      (expiresAt === undefined ? 0 : 8),
  );
  if (ifVersion !== undefined) writeCell(writer, ifVersion);
  if (idempotencyId !== undefined) writeCell(writer, idempotencyId);
  if (ttlMs !== undefined) writeCell(writer, ttlMs);
  if (expiresAt !== undefined) writeCell(writer, expiresAt);
}

/** Null if there are none, or if the reader has failed. */
export function readRowOptions(reader: ByteReader, type: RowCommand['type']): RowOptions | null {
  const flags = reader.u8();
  if (flags === 0) return null;
  const options: Unchecked = {};
  for (const [bit, name] of optionNames.entries()) if ((flags >> bit) & 1) options[name] = readCell(reader);
  return flags >> optionNames.length === 0 && areRowOptions(type, options) ? options : reader.fail();
}
