import { features, isNatural, nestingMax } from '@kimberlite/base';
import { PackedWriter } from '../packed/packed.ts';
import { columnsMax, conditionsMax } from '../limits/limits.ts';
import type { Unknowns } from '../validation/validate-value.ts';
import { isRecord } from '../values/canonical-json.ts';
import {
  itemPosition,
  type Member,
  type Members,
  positions,
  membersAt,
  shapeDefinitionBytes,
  shapesPerCallMax,
} from './members.ts';
import type { PreparedShape } from './prepare-shape.ts';
import { close, currentRoots, type Heading, openList, openRecord, type Step } from './shape-trie.ts';
import { operatorRules } from '../queries/operators.ts';
import { expandedBytesMax, writeValue } from './write-value.ts';

// Checks a data command or query and packs its values in one pass:
//   call: tenant id i64 · item
//   item: index of its shape in the heading u8 · the values of its members
//   list: count u16 · items
// It accepts only what `validate` accepts. For anything else the caller uses `validate`, which words the error.

/**
 * The most steps in the traversal of one constant or `where`. The limit stops the traversal of an object that contains
 * itself.
 */
const stepsMax = 16 * conditionsMax;
/** The most members of the records nested within one item. A valid `with` has fewer. */
const nestedMembersMax = 512;
const placeholder = 1;

const { hasOwnProperty } = Object.prototype;

/**
 * Whether an empty list must be left out of the shape. A `commands` list in a shape implies at least one command, and a
 * shape with `call` may have no lists.
 */
const isNeedlessList = (item: Unknowns, name: string, value: unknown): boolean =>
  Array.isArray(value) &&
  value.length === 0 &&
  (name === 'if' ? item['call'] : name === 'commands' ? (item['call'] ?? item['result']) : undefined) !== undefined;

/** Writes one call at a time. Its fields describe the latest. */
export class CallWriter {
  readonly values = new PackedWriter();
  /** The size of the call with each shape written out at each use, which is what bounds a request. */
  expandedBytes = 0;
  /** The first protocol version that accepts the call. */
  since = 0;
  private readonly shapes: PreparedShape[] = [];
  private shapeCount = 0;
  private roots = currentRoots();
  private tenantId = 0;
  private takesWhere = true;
  private stepsLeft = 0;
  private membersLeft = 0;

  /**
   * Packs the values of an unvalidated command into `values`, and returns its heading, the encoded list of its shapes.
   * Returns null if the command is invalid or cannot be sent as a shape, which includes any command with conditions
   * unless `takesWhere` is set. `idempotencyId` replaces the command's own. Throws if a getter of the command does.
   */
  writeCommand(command: unknown, idempotencyId: unknown, takesWhere: boolean): Heading | null {
    return this.write(command, positions.alone, idempotencyId, takesWhere);
  }

  /** Writes a query. Null if it has no shape. */
  writeQuery(query: unknown): Heading | null {
    return this.write(query, positions.query, undefined, true);
  }

  /** Writes a `KeyRead` with a plain key. Null if it has no shape. */
  writeGet(get: unknown): Heading | null {
    return this.write(get, positions.get, undefined, true);
  }

  /**
   * Writes only the operands of a `where`, and returns the trie node that identifies its structure. Null if it cannot
   * be sent as a shape.
   */
  writeWhere(from: Step, where: unknown): Step | null {
    this.values.reset();
    this.stepsLeft = stepsMax;
    return this.where(from, where, 0);
  }

  private write(call: unknown, position: number, idempotencyId: unknown, takesWhere: boolean): Heading | null {
    if (!isRecord(call)) return null;
    const { tenantId } = call;
    if (!isNatural(tenantId) || tenantId === 0) return null;
    this.tenantId = tenantId;
    this.takesWhere = takesWhere;
    this.roots = currentRoots();
    this.shapeCount = 0;
    this.since = features['shaped-calls'];
    this.expandedBytes = 0;
    this.values.reset().i64(tenantId);
    if (this.item(call, position, idempotencyId) === null) return null;
    this.expandedBytes += this.values.length;
    let step = this.roots.headings;
    for (let i = 0; i < this.shapeCount; i++) step = step.to(this.shapes[i]);
    return step.heading();
  }

  private item(item: unknown, position: number, idempotencyId?: unknown): PreparedShape | null {
    if (!isRecord(item)) return null;
    this.membersLeft = nestedMembersMax;
    const indexAt = this.values.length;
    this.values.u8(0);
    const { shapes } = this.roots;
    const end =
      position === positions.row
        ? this.fields(shapes.to('row'), item, true)
        : position === positions.get
          ? this.keyRead(shapes, item)
          : this.members(shapes, item, position, idempotencyId);
    const shape = end === null || end === shapes ? null : end.shape();
    if (shape === null || (shape.positions & position) === 0) return null;
    let index = 0;
    while (index < this.shapeCount && this.shapes[index] !== shape) index++;
    if (index === shapesPerCallMax) return null;
    if (index === this.shapeCount) {
      this.shapes[this.shapeCount++] = shape;
      this.expandedBytes += shapeDefinitionBytes;
      if (shape.since > this.since) this.since = shape.since;
    }
    this.values.bytes[indexAt] = index;
    this.expandedBytes += shape.useBytes;
    return this.expandedBytes + this.values.length > expandedBytesMax ? null : shape;
  }

  /** Writes a read by key, which is the most frequent call. Its members are fixed, so they need no lookup. */
  private keyRead(from: Step, { table, key, select }: Unknowns): Step | null {
    if (typeof table !== 'string' || !isRecord(key)) return null;
    const step = this.fields(from.to('type').to('Get').to('table').to(table).to('key'), key, true);
    if (step === null || select === undefined) return step;
    return this.member(step, membersAt(positions.get), 'select', select, undefined);
  }

  private members(from: Step, item: Unknowns, position: number, idempotencyId: unknown): Step | null {
    const { type } = item;
    const known = membersAt(position);
    let step: Step | null = from;
    if (position === positions.query) {
      if (type !== undefined) return null;
      step = from.to('type').to('Query');
    }
    if (idempotencyId !== undefined) step = this.member(step, known, 'idempotencyId', idempotencyId, type);
    for (const name in item) {
      if (step === null) return null;
      if (!hasOwnProperty.call(item, name)) continue;
      const value = name === 'type' ? type : item[name];
      if (value === undefined || (idempotencyId !== undefined && name === 'idempotencyId')) continue;
      if (isNeedlessList(item, name, value)) continue;
      if (name !== 'tenantId') step = this.member(step, known, name, value, type);
      else if (value !== this.tenantId || position === positions.precondition || position === positions.read)
        return null;
    }
    return step;
  }

  private member(before: Step, known: Members, name: string, value: unknown, type: unknown): Step | null {
    const step = before.to(name);
    const member = step.memberIn(known);
    if (member === undefined) return null;
    this.stepsLeft = stepsMax;
    switch (member.kind) {
      case 'constant':
        return this.constant(step, value, 0);
      case 'fields':
        return isRecord(value) ? this.fields(step, value, member.takesNull) : null;
      case 'where':
        return this.takesWhere ? this.where(step, value, 0) : null;
      case 'tenant':
        return value === this.tenantId ? step.to(placeholder) : null;
      case 'record':
        return isRecord(value) ? this.record(step, value, member.members) : value === true ? step.to(value) : null;
      case 'json':
        return typeof value !== 'bigint' && !(value instanceof Uint8Array) && writeValue(this.values, value, 0)
          ? step.to(placeholder)
          : null;
      case 'list':
        return this.list(value, member, itemPosition(name, type)) ? step.to(openList).to(close) : null;
      case 'value':
        return member.accepts(value, type) && writeValue(this.values, value, 0) ? step.to(member.placeholder) : null;
    }
  }

  private record(from: Step, record: Unknowns, known: Members): Step | null {
    let step: Step | null = from.to(openRecord);
    for (const name in record) {
      if (step === null || --this.membersLeft < 0) return null;
      if (hasOwnProperty.call(record, name)) step = this.member(step, known, name, record[name], undefined);
    }
    return step?.to(close) ?? null;
  }

  private constant(from: Step, value: unknown, depth: number): Step | null {
    if (typeof value === 'string' || typeof value === 'boolean' || isNatural(value)) return from.to(value);
    if (depth > 1) return null;
    if (!isRecord(value)) return this.each(from, value, (at, item) => this.constant(at, item, depth + 1));
    let step: Step | null = from.to(openRecord);
    for (const name in value) {
      if (step === null || --this.stepsLeft < 0) return null;
      if (hasOwnProperty.call(value, name)) step = this.constant(step.to(name), value[name], depth + 1);
    }
    return step?.to(close) ?? null;
  }

  private fields(from: Step, fields: Unknowns, takesNull: boolean): Step | null {
    let step = from.to(openRecord);
    let count = 0;
    for (const name in fields) {
      if (!hasOwnProperty.call(fields, name)) continue;
      const value = fields[name];
      if (++count > columnsMax || (value === null && !takesNull) || !writeValue(this.values, value, 0)) return null;
      step = step.to(name).to(placeholder);
    }
    return step.to(close);
  }

  private list(items: unknown, { countMin, countMax }: Member & { kind: 'list' }, position: number): boolean {
    const count = Array.isArray(items) ? items.length : -1;
    if (count < countMin || count > countMax) return false;
    this.values.u16(count);
    let conditions = 0;
    for (let i = 0; i < count; i++) {
      const shape = this.item((items as readonly unknown[])[i], position);
      if (shape === null) return false;
      conditions += shape.conditions;
    }
    return conditions <= conditionsMax;
  }

  /** Walks a `where` or any part of it. The shape's validation checks the structure. */
  private where(from: Step, where: unknown, depth: number): Step | null {
    if (!isRecord(where) || depth > nestingMax) return null;
    let step: Step | null = from.to(openRecord);
    for (const name in where) {
      if (step === null || --this.stepsLeft < 0) return null;
      if (!hasOwnProperty.call(where, name)) continue;
      const value = where[name];
      step = step.to(name);
      if (name === 'not') step = this.where(step, value, depth + 1);
      else if (name === 'and' || name === 'or')
        step = this.each(step, value, (at, item) => this.where(at, item, depth + 1));
      else step = isRecord(value) ? this.operators(step, value, depth) : this.operand(step, value);
    }
    return step?.to(close) ?? null;
  }

  private operators(from: Step, operators: Unknowns, depth: number): Step | null {
    let step: Step | null = from.to(openRecord);
    for (const name in operators) {
      if (step === null || --this.stepsLeft < 0) return null;
      if (!hasOwnProperty.call(operators, name)) continue;
      const value = operators[name];
      const { length } = this.values;
      const rules = operatorRules(name);
      // Give a long `in` list no shape. Each length needs a shape of its own, so long lists would crowd the others out
      // of the cache.
      if (rules?.isList && Array.isArray(value) && value.length > conditionsMax) return null;
      step = step.to(name);
      if (name === 'ignoreCase') step = typeof value === 'boolean' ? step.to(value) : null;
      else if (name === 'some' || name === 'none') step = this.where(step, value, depth + 1);
      else if (rules?.isList) step = this.each(step, value, (at, item) => this.operand(at, item));
      else step = this.operand(step, value);
      if (this.values.length - length > (rules?.lengthMax ?? Infinity)) return null;
    }
    return step?.to(close) ?? null;
  }

  private each(from: Step, items: unknown, write: (step: Step, item: unknown) => Step | null): Step | null {
    if (!Array.isArray(items)) return null;
    let step: Step | null = from.to(openList);
    for (let i = 0; i < items.length && step !== null; i++) step = --this.stepsLeft < 0 ? null : write(step, items[i]);
    return step?.to(close) ?? null;
  }

  private operand(step: Step, value: unknown): Step | null {
    const isScalar = typeof value !== 'object' || value === null || value instanceof Uint8Array;
    return isScalar && writeValue(this.values, value, 0) ? step.to(placeholder) : null;
  }
}
