import { protocolVersion } from '@kimberlite/base';
import { columnsMax, type Parsed, type WriteCommand } from '@kimberlite/language';
import { PackedFields } from '@kimberlite/language/packed';
import { blankWrite, commandMembers, currentRoots, plainCommand, type Step } from '@kimberlite/language/shapes';
import { checkPart, isName, type Unknowns } from '@kimberlite/language/validation';
import type { RowWrite } from '../commands/rows/apply-row.ts';
import { type ArgumentRules, FieldPacker, type FieldsMember } from './field-packer.ts';
import { GuardPacker } from './guard-packer.ts';

/** A way to write one row of a table, with the packers of the arguments that `applyRow` takes. */
export interface RowMethod {
  /** The template of the command, without its tenant and without the values that `fields` and `changes` pack. */
  readonly form: RowWrite;
  readonly fields: FieldPacker;
  readonly changes: FieldPacker | null;
}

/**
 * Parses a handler's calls on single rows of one table. The names in a call are its form, which is validated once. Each
 * call then only checks and packs its values. If a method returns null, the caller must run the full validation, which
 * produces any error message.
 */
export class TableCalls {
  private readonly table: string;
  private readonly rules: ArgumentRules;
  /**
   * Calls on a table with an invalid name are never cached. Such a name can be of any size, and the cache of forms
   * would keep it in memory without counting it.
   */
  private readonly hasValidName: boolean;
  private readonly packers: Readonly<Record<FieldsMember, FieldPacker>>;
  private readonly guards: GuardPacker;

  constructor(table: string, rules: ArgumentRules) {
    this.table = table;
    this.rules = rules;
    this.hasValidName = isName(table);
    this.guards = new GuardPacker(table, rules);
    const anyKey = { id: 1 };
    const packer = (member: FieldsMember, type: string, key?: object): FieldPacker =>
      new FieldPacker(member, rules, (fields) => this.isValid({ type, table, key, [member]: fields }));
    this.packers = {
      key: packer('key', 'Delete'),
      // Rows are validated as for an Upsert. An Insert also accepts an empty row, which takes the full validation.
      row: packer('row', 'Upsert'),
      set: packer('set', 'Update', anyKey),
      add: packer('add', 'Increment', anyKey),
      min: packer('min', 'Increment', anyKey),
      max: packer('max', 'Increment', anyKey),
    };
  }

  key(given: unknown): PackedFields | null {
    return this.hasValidName ? this.packers.key.pack(given) : null;
  }

  /**
   * Returns the command template and argument packers for one kind of write, which all its calls without options share.
   * The table's name must be valid.
   * @internal
   */
  method(type: RowWrite['type'], generatedKey: readonly string[] | undefined): RowMethod {
    const { key, row, set, add } = this.packers;
    const isWhole = type === 'Insert' || type === 'Upsert';
    const form = blankWrite(type, 0, this.table);
    if (isWhole) form['returning'] = generatedKey;
    const changes = type === 'Update' ? set : type === 'Increment' ? add : null;
    return { form: form as unknown as RowWrite, fields: isWhole ? row : key, changes };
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
    if (member?.kind === 'fields') return this.packers[name as FieldsMember].pack(value);
    // `expiresAt` always takes the full validation, because the SDK has further rules for it.
    if (member?.kind === 'value') return name !== 'expiresAt' && member.accepts(value, type) ? value : null;
    if (member?.kind === 'where') return this.guards.pack(value);
    if (member?.kind !== 'constant') return null;
    if (value === true) return value;
    const names: unknown[] | null = Array.isArray(value) && value.length <= columnsMax ? [...value] : null;
    return names?.every((each) => typeof each === 'string') ? names : null;
  }
}
