import { isWellFormed } from '@kimberlite/base';
import { type Cell, columnsMax, type Value } from '@kimberlite/language';
import { type ColumnList, PackedFields, type PackedWriter, writeScalar } from '@kimberlite/language/packed';
import { currentRoots, freeSlab, type Step } from '@kimberlite/language/shapes';
import { valueProblem } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';

/** How a handler's arguments become those of a command. The results must share no object with the handler. */
export interface ArgumentRules {
  /** The columns that every key must have. */
  readonly keyColumns: readonly string[];
  /** Whether an undefined value counts as absent, except in a key. */
  readonly omitsUndefined?: boolean;
  value(value: unknown, column: string): unknown;
  guard(where: unknown): unknown;
}

export type FieldsMember = 'key' | 'row' | 'set' | 'add' | 'min' | 'max';

const { hasOwnProperty } = Object.prototype;
const noNames: readonly string[] = [];

/** A text's tag and length. */
const textHeaderBytes = 5;

/** Returns false if the value is invalid. */
export function packValue(slab: PackedWriter, value: unknown): boolean {
  if (Number.isSafeInteger(value)) slab.intCell(value as number);
  else if (typeof value === 'string') {
    const asciiEnd = slab.length + textHeaderBytes + value.length;
    slab.cell(value);
    return slab.length === asciiEnd || isWellFormed(value);
  } else if (valueProblem(value) !== undefined) return false;
  else if (typeof value === 'object') slab.plain(value as Value);
  else writeScalar(slab, value as Cell);
  return true;
}

/**
 * Checks and packs one argument of the calls on a table, such as the key. Its names are validated once, and are usually those of
 * the call before.
 */
export class FieldPacker {
  private readonly rules: ArgumentRules;
  private readonly accepts: (fields: PackedFields) => boolean;
  private readonly takesNull: boolean;
  private readonly omitsUndefined: boolean;
  /** The latest valid names. */
  private last: ColumnList | null = null;

  /** The result of `accepts` must depend only on the names. */
  constructor(member: FieldsMember, rules: ArgumentRules, accepts: (fields: PackedFields) => boolean) {
    this.rules = rules;
    this.accepts = accepts;
    this.takesNull = member === 'key' || member === 'row' || member === 'set';
    this.omitsUndefined = member !== 'key' && rules.omitsUndefined === true;
  }

  /** Null means that the call needs the full validation, which words any error. */
  pack(given: unknown): PackedFields | null {
    if (!isRecord(given)) return null;
    const { last, rules } = this;
    const expected = last === null ? noNames : last.names;
    const slab = freeSlab();
    const from = slab.length;
    // Null for as long as the names are the expected ones.
    let step: Step | null = null;
    let count = 0;
    for (const name in given) {
      if (!hasOwnProperty.call(given, name)) continue;
      const { length } = slab;
      const value = rules.value(given[name], name);
      // A getter may have made a call of its own.
      if (slab.length !== length) return null;
      if (value === undefined && this.omitsUndefined && name !== '__proto__') continue;
      if ((value === null && !this.takesNull) || !packValue(slab, value)) return null;
      if (step !== null || count === expected.length || expected[count] !== name) {
        // Decoding would drop `__proto__`, and so hide it from `accepts`.
        if (count === columnsMax || name === '__proto__') return null;
        step = (step ?? this.stepAfter(expected, count)).to(name);
      }
      count++;
    }
    if (step === null && last !== null && count === expected.length)
      return new PackedFields(expected, slab.bytes, slab.data, from, last);
    const list = (step ?? this.stepAfter(expected, count)).columns();
    return this.validated(new PackedFields(list.names, slab.bytes, slab.data, from, list));
  }

  private stepAfter(names: readonly string[], count: number): Step {
    let step = currentRoots().columns.to(this);
    for (let i = 0; i < count; i++) step = step.to(names[i]);
    return step;
  }

  private validated(fields: PackedFields): PackedFields | null {
    const form = currentRoots().keys.to(fields.list);
    form.known ??= this.accepts(fields);
    if (form.known !== true) return null;
    this.last = fields.list;
    return fields;
  }
}
