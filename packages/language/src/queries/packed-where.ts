import { type Plain, type PackedWriter, SelfPacking } from '../packed/packed.ts';
import type { Where } from './query-types.ts';
import { packedEnd, packedValue } from '../packed/packed-fields.ts';

/** A `where` without its operand values. Commands that differ only in their values share one. */
export interface WhereShape {
  /** The form of the `where`, with a number in place of each operand. */
  readonly template: Where;
  /**
   * The number of operands of each operator, in order. Null if the conditions have no shape: the template then holds
   * the operands.
   */
  readonly arities: readonly number[] | null;
}

/** The `where` of a parsed command: its shape, and a valid packed scalar for each number in the shape's template. */
export class PackedWhere extends SelfPacking {
  readonly shape: WhereShape;
  readonly bytes: Uint8Array;
  readonly data: DataView;
  readonly from: number;

  constructor(shape: WhereShape, bytes: Uint8Array, data: DataView, from: number) {
    super();
    this.shape = shape;
    this.bytes = bytes;
    this.data = data;
    this.from = from;
  }

  packInto(writer: PackedWriter): void {
    writer.plain(plainWhere(this) as Plain);
  }
}

/** The conditions as an object. */
export function plainWhere(where: PackedWhere): Where {
  if (where.shape.arities === null) return where.shape.template;
  let at = where.from;
  const fill = (template: unknown): unknown => {
    if (typeof template === 'number') {
      const operand = packedValue(where, at);
      at = packedEnd(where.data, at);
      return operand;
    }
    if (typeof template !== 'object') return template;
    if (Array.isArray(template)) return template.map(fill);
    const filled: Record<string, unknown> = {};
    for (const name of Object.keys(template as object)) filled[name] = fill((template as typeof filled)[name]);
    return filled;
  };
  return fill(where.shape.template) as Where;
}
