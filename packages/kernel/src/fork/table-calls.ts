import { protocolVersion } from '@kimberlite/base';
import { type Cell, columnsMax, type Parsed, type Value, type WriteCommand } from '@kimberlite/language';
import { PackedFields, writeScalar } from '@kimberlite/language/packed';
import {
  blankWrite,
  commandMembers,
  currentRoots,
  freeSlab,
  parseGuard,
  plainCommand,
  type Step,
} from '@kimberlite/language/shapes';
import { checkPart, checkWhere, isName, type Unknowns, valueProblem } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';

/** How a handler's arguments become those of a command. The results must share no object with the handler. */
export interface ArgumentRules {
  /** The columns that every key must have. */
  readonly keyColumns: readonly string[];
  value(value: unknown, column: string): unknown;
  guard(where: unknown): unknown;
}

const { hasOwnProperty } = Object.prototype;

/**
 * Parses a handler's calls on single rows of one table. The names in a call are its form, which is validated once. Each call then
 * only checks and packs its values. Null means that the call needs the full validation, which words any error.
 */
export class TableCalls {
  private readonly table: string;
  private readonly rules: ArgumentRules;
  /** The cache of forms keeps this object alive, and does not weigh its name. An invalid one may be of any size. */
  private readonly hasValidName: boolean;

  constructor(table: string, rules: ArgumentRules) {
    this.table = table;
    this.rules = rules;
    this.hasValidName = isName(table);
  }

  key(given: unknown): PackedFields | null {
    const key = this.hasValidName ? this.fields(given, true) : null;
    if (key === null) return null;
    const form = currentRoots().keys.to(key.list);
    form.known ??= this.isValid({ type: 'Delete', table: this.table, key });
    return form.known === true ? key : null;
  }

  /** `given` has the command's members, without its table. */
  write(given: Unknowns, tenantId: number): Parsed<WriteCommand['type']> | null {
    const { type } = given;
    if (!this.hasValidName || type === 'UpdateWhere' || type === 'DeleteWhere') return null;
    const write = blankWrite(type, tenantId, this.table);
    let form = currentRoots().writes.to(this).to(type);
    for (const name in given) {
      if (name === 'type') continue;
      const value = this.member(name, given[name], type);
      if (value === null) return null;
      write[name] = value;
      form = form.to(name);
      if (value instanceof PackedFields) form = form.to(value.list);
      else if (Array.isArray(value))
        form = value.reduce<Step>((step, column) => step.to(column), form.to(value.length));
    }
    form.known ??= this.isValid(write);
    return form.known === true ? (write as unknown as Parsed<WriteCommand['type']>) : null;
  }

  private isValid(write: Unknowns): boolean {
    const { key } = write;
    if (key instanceof PackedFields && !this.rules.keyColumns.every((name) => key.names.includes(name))) return false;
    return checkPart({ ...plainCommand(write), tenantId: 1 }, 1, protocolVersion, false).ok;
  }

  private member(name: string, value: unknown, type: unknown): unknown {
    const member = commandMembers.get(name);
    if (member?.kind === 'fields') return this.fields(value, member.takesNull);
    // The SDK has further rules for an expiry time.
    if (member?.kind === 'value') return name !== 'expiresAt' && member.accepts(value, type) ? value : null;
    if (member?.kind === 'where') {
      const where = checkWhere(this.rules.guard(value), protocolVersion, undefined);
      return where.ok ? parseGuard(this.table, where.value) : null;
    }
    if (member?.kind !== 'constant') return null;
    if (value === true) return value;
    const names: unknown[] | null = Array.isArray(value) && value.length <= columnsMax ? [...value] : null;
    return names?.every((each) => typeof each === 'string') ? names : null;
  }

  private fields(given: unknown, takesNull: boolean): PackedFields | null {
    if (!isRecord(given)) return null;
    const slab = freeSlab();
    const from = slab.length;
    let step = currentRoots().columns.to(this);
    let count = 0;
    for (const name in given) {
      if (!hasOwnProperty.call(given, name)) continue;
      const { length } = slab;
      const value = this.rules.value(given[name], name);
      if (valueProblem(value) !== undefined || (value === null && !takesNull)) return null;
      // A getter may have made a call of its own. Decoding would drop `__proto__`, and so hide it from `isValid`.
      if (slab.length !== length || ++count > columnsMax || name === '__proto__') return null;
      if (typeof value === 'object') slab.plain(value as Value);
      else writeScalar(slab, value as Cell);
      step = step.to(name);
    }
    const list = step.columns();
    return new PackedFields(list.names, slab.bytes, slab.data, from, list);
  }
}
