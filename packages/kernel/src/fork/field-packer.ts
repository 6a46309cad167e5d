import { isWellFormed } from '@kimberlite/base';
import { columnsMax } from '@kimberlite/language';
import { type ColumnList, PackedFields, PackedWriter } from '@kimberlite/language/packed';
import { currentRoots, type Step, writeValue } from '@kimberlite/language/shapes';
import { isRecord } from '@kimberlite/language/values';

/** How a handler's arguments become those of a command. */
export interface ArgumentRules {
  /** The columns that every key must have. */
  readonly keyColumns: readonly string[];
  /** Whether an undefined value counts as absent, except in a key. */
  readonly omitsUndefined?: boolean;
  value(value: unknown, column: string): unknown;
  /** Converts an increment's `where`. The result must share no object with the handler. */
  guard(where: unknown): unknown;
}

export type FieldsMember = 'key' | 'row' | 'set' | 'add' | 'min' | 'max';

const { hasOwnProperty } = Object.prototype;
const noNames: readonly string[] = [];

/** A text's tag and length. */
const textHeaderBytes = 5;

/**
 * The size of the shared buffer for packed arguments, enough for a usual op. It is replaced when less than
 * `freeBytesMin` is free, and grows if a value does not fit.
 */
const argumentsBytes = 65_536;
const freeBytesMin = 1_024;
let packedArguments = /* @__PURE__ */ new PackedWriter(argumentsBytes);

/**
 * The shared buffer for the next argument. Each call increments its `stamp`, so that a packer notices if a getter in
 * its argument has made a nested call.
 */
function argumentsBuffer(): PackedWriter {
  if (packedArguments.length > argumentsBytes - freeBytesMin) packedArguments = new PackedWriter(argumentsBytes);
  packedArguments.stamp += 1;
  return packedArguments;
}

/**
 * Resets the shared buffer, so later calls overwrite all arguments packed so far. A buffer that has grown is not reset,
 * so that it fills up and is replaced by one of the normal size.
 */
export function releaseArguments(): void {
  if (packedArguments.data.byteLength === argumentsBytes) packedArguments.reset();
}

/** Returns false if the value needs the full validation. */
export function packValue(slab: PackedWriter, value: unknown): boolean {
  if (Number.isSafeInteger(value)) {
    slab.intCell(value as number);
    return true;
  }
  // Copy a byte array first, because the handler's object could override `length`.
  if (typeof value !== 'string')
    return writeValue(slab, value instanceof Uint8Array ? new Uint8Array(value) : value, 0);
  const asciiEnd = slab.length + textHeaderBytes + value.length;
  slab.cell(value);
  return slab.length === asciiEnd || isWellFormed(value);
}

/**
 * Checks and packs one argument of the calls on a table, such as the key. Its names are validated once, and are usually
 * those of the call before.
 */
export class FieldPacker {
  private readonly rules: ArgumentRules;
  private readonly accepts: (fields: PackedFields) => boolean;
  private readonly takesNull: boolean;
  private readonly omitsUndefined: boolean;
  /** The column names of the last valid argument, which the next one probably has too. */
  private last: ColumnList | null = null;

  /** `accepts` validates the fields. Its result is cached, so it must depend only on their names. */
  constructor(member: FieldsMember, rules: ArgumentRules, accepts: (fields: PackedFields) => boolean) {
    this.rules = rules;
    this.accepts = accepts;
    this.takesNull = member === 'key' || member === 'row' || member === 'set';
    this.omitsUndefined = member !== 'key' && rules.omitsUndefined === true;
  }

  /**
   * Packs an argument, or returns null if this fast path cannot. The caller then runs the full validation, which
   * produces any error message.
   */
  pack(given: unknown): PackedFields | null {
    if (!isRecord(given)) return null;
    const { last, rules } = this;
    const expected = last === null ? noNames : last.names;
    const slab = argumentsBuffer();
    const { length: from, stamp } = slab;
    // The position in the cache of name lists. It stays null, which saves the lookups, while the names match those of
    // the previous call.
    let step: Step | null = null;
    let count = 0;
    for (const name in given) {
      if (!hasOwnProperty.call(given, name)) continue;
      const value = rules.value(given[name], name);
      if (value === undefined && this.omitsUndefined && name !== '__proto__') continue;
      if ((value === null && !this.takesNull) || !packValue(slab, value)) return null;
      if (step !== null || count === expected.length || expected[count] !== name) {
        // Leave `__proto__` to the full validation, because decoding would drop it before `accepts` could see it.
        if (count === columnsMax || name === '__proto__') return null;
        step = (step ?? this.stepAfter(expected, count)).to(name);
      }
      count++;
    }
    // Reading the argument can run a getter or a proxy. If that made another call, the shared buffer has changed and
    // the packed values are unusable.
    if (slab.stamp !== stamp) return null;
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
