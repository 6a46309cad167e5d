import { assert } from '@kimberlite/base';
import { cellEnd, PackedReader, type PackedWriter, SelfPacking, tags } from '../codec/packed.ts';
import type { Row, Value } from './value.ts';

/**
 * The `row`, `key` or `set` of a command, left in the request that carried it: one packed value per name, in the order of
 * the names. The decoder must have validated the names and values as `checkRow` does.
 */
export class PackedFields extends SelfPacking {
  /** Commands of one shape share this array. */
  readonly names: readonly string[];
  readonly bytes: Uint8Array;
  /** A view with the same offsets as `bytes`. */
  readonly data: DataView;
  readonly from: number;

  constructor(names: readonly string[], bytes: Uint8Array, data: DataView, from: number) {
    super();
    this.names = names;
    this.bytes = bytes;
    this.data = data;
    this.from = from;
  }

  /** Writes what packing the decoded row would, so that a command's hash does not depend on how it was sent. */
  packInto(writer: PackedWriter): void {
    const { names, data } = this;
    const offsets = [this.from];
    for (let i = 0; i < names.length; i++) {
      const at = offsets[i] as number;
      if (data.getUint8(at) >= tags.list) return writer.plain(rowOfFields(this));
      offsets.push(cellEnd(data, at));
    }
    writer.u8(tags.record);
    writer.u32(names.length);
    for (const i of sortedOrder(names)) {
      writer.text(names[i] as string);
      writer.range(data, offsets[i] as number, offsets[i + 1] as number);
    }
  }
}

const orders = new WeakMap<readonly string[], readonly number[]>();

/** The indexes of the names in ascending order of name. */
function sortedOrder(names: readonly string[]): readonly number[] {
  let order = orders.get(names);
  if (order === undefined) {
    order = names.map((_, i) => i).sort((a, b) => ((names[a] as string) < (names[b] as string) ? -1 : 1));
    orders.set(names, order);
  }
  return order;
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
