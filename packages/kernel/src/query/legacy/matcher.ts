import { assert, unreachable } from '@kimberlite/base';
import type { Cell, Column, StoredRow } from '@kimberlite/language';
import { keyPart } from '@kimberlite/language/packed';
import { resultOf } from '@kimberlite/language/queries';
import { compareValues } from '../../conditions/comparable.ts';
import { leavesOf, type Predicate, type Test } from '../../conditions/predicate.ts';
import { cellAt, type Layout } from '../../rows/columns.ts';

/** The comparable form of a row's cell. */
function comparable(column: Column, cell: Cell): string {
  if (column.type !== 'json') return keyPart(column.type, column.nullable, cell);
  return typeof cell === 'string' ? cell : '';
}

const passes = ({ accepts, operand }: Test, value: string): boolean =>
  accepts === 0 ? value.startsWith(operand) : (accepts & resultOf(compareValues(value, operand))) !== 0;

/** Length, in key bytes, of the longest operand a predicate compares each column with. */
function operandLengths(predicate: Predicate, columnCount: number): readonly number[] {
  const lengths = new Array<number>(columnCount).fill(0);
  for (const part of leavesOf(predicate)) {
    if (part.kind === 'test') lengths[part.place] = Math.max(lengths[part.place] as number, part.operand.length);
    else if (part.kind === 'in') {
      for (const { length } of part.operands) lengths[part.place] = Math.max(lengths[part.place] as number, length);
    }
  }
  return lengths;
}

const isHighSurrogate = (unit: number): boolean => unit >= 0xd800 && unit < 0xdc00;

/**
 * Cuts a text or bytes value to the part that decides any comparison with an operand of `length` key bytes. Each UTF-16
 * unit takes at least one byte, so the part that is cut off lies after the operand's end.
 */
function clipped(cell: Cell, length: number): Cell {
  if (typeof cell !== 'string' && !(cell instanceof Uint8Array)) return cell;
  if (cell.length <= length + 1) return cell;
  if (cell instanceof Uint8Array) return cell.subarray(0, length + 1);
  // Do not cut between two surrogates, because half of a pair would compare as another character.
  return cell.slice(0, isHighSurrogate(cell.charCodeAt(length)) ? length + 2 : length + 1);
}

/**
 * Evaluates a condition on rows. Each cell is converted to its comparable form once, however many conditions name it.
 */
export class Matcher {
  /** Characters and bytes of text, bytes and json that were compared so far, and 1 for any other cell. */
  work = 0;
  private readonly predicate: Predicate;
  private readonly table: Layout;
  private readonly lengths: readonly number[];
  private readonly forms: (string | undefined)[];

  constructor(predicate: Predicate, table: Layout) {
    const { columns } = table;
    this.predicate = predicate;
    this.table = table;
    this.lengths = operandLengths(predicate, columns.length);
    this.forms = new Array<string | undefined>(columns.length).fill(undefined);
  }

  matches(row: StoredRow): boolean {
    this.forms.fill(undefined);
    return this.holds(this.predicate, row);
  }

  private form(place: number, row: StoredRow): string {
    const known = this.forms[place];
    if (known !== undefined) return known;
    const column = this.table.columns[place] as Column;
    const length = this.lengths[place] as number;
    const whole = cellAt(this.table, row, place, length + 3);
    const cell = column.type === 'json' ? whole : clipped(whole, length);
    this.work += typeof cell === 'string' || cell instanceof Uint8Array ? Math.min(cell.length, length + 2) : 1;
    const form = comparable(column, cell);
    this.forms[place] = form;
    return form;
  }

  /** Evaluates a predicate on a row. The recursion is safe, because validation has bounded its depth and size. */
  private holds(predicate: Predicate, row: StoredRow): boolean {
    switch (predicate.kind) {
      case 'test':
        return passes(predicate, this.form(predicate.place, row));
      case 'in':
        return predicate.operands.includes(this.form(predicate.place, row));
      case 'decoded':
      case 'related':
      case 'computed':
        assert(false, 'protocol version 1 has no condition on a decoded value');
        return false;
      case 'and':
        for (const part of predicate.parts) if (!this.holds(part, row)) return false;
        return true;
      case 'or':
        for (const part of predicate.parts) if (this.holds(part, row)) return true;
        return false;
      case 'not':
        return !this.holds(predicate.parts[0] as Predicate, row);
      default:
        return unreachable(predicate);
    }
  }
}
