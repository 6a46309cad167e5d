import { assert } from '@kimberlite/base';
import { PackedReader } from '../codec/packed.ts';
import type { Row, Value } from './value.ts';

/**
 * The `row`, `key` or `set` of a command, left in the request that carried it: one packed value per name, in the order of
 * the names. The decoder must have validated the names and values as `checkRow` does.
 */
export class PackedFields {
  /** Commands of one shape share this array, which lets the kernel resolve the names once. */
  readonly names: readonly string[];
  readonly bytes: Uint8Array;
  /** A view with the same offsets as `bytes`. */
  readonly data: DataView;
  readonly from: number;

  constructor(names: readonly string[], bytes: Uint8Array, data: DataView, from: number) {
    this.names = names;
    this.bytes = bytes;
    this.data = data;
    this.from = from;
  }
}

export type Fields = Row | PackedFields;

/** The fields as an object. */
export function rowOfFields(fields: Fields): Row {
  if (!(fields instanceof PackedFields)) return fields;
  const reader = new PackedReader(fields.bytes);
  reader.at = fields.from;
  const row: Record<string, Value> = {};
  for (const name of fields.names) row[name] = reader.plain() as Value;
  assert(!reader.failed, 'packed fields were validated');
  return row;
}
