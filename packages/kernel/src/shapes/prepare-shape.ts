import type { Where } from '../query/query-types.ts';
import type { Unknowns } from '../validation/validate-value.ts';
import { ColumnList } from '../values/packed-fields.ts';
import type { WhereShape } from '../values/packed-where.ts';
import { commandMembers, itemPosition, type Member, queryMembers } from './members.ts';
import { checkShape } from './shape.ts';
import { operatorRules, operatorsOf } from '../query/operators.ts';
import { conditionsIn } from '../query/where-tree.ts';

/** A member whose values follow in each call. */
export interface Slot {
  readonly name: string;
  readonly member: Member;
  readonly columns: ColumnList | null;
  readonly where: WhereShape | null;
  /** The most bytes of each operand of a `where`. */
  readonly lengthsMax: readonly number[];
  /** The position of a list's items. */
  readonly position: number;
}

/** What a reader needs of a shape. */
export interface PreparedShape {
  readonly positions: number;
  readonly conditions: number;
  readonly useBytes: number;
  readonly type: unknown;
  readonly table: unknown;
  readonly returning: unknown;
  readonly orderBy: unknown;
  readonly exists: unknown;
  readonly merge: unknown;
  readonly ifNotExists: unknown;
  readonly failure: unknown;
  readonly types: unknown;
  /** A query's members, with placeholders for its values. */
  readonly query: Unknowns | undefined;
  readonly slots: readonly Slot[];
}

/** Each operator of a valid `where` with its operands, in order. */
function operatorsIn(where: Unknowns): (readonly [operator: string, operands: readonly unknown[]])[] {
  return conditionsIn(where as Where)
    .flatMap(([, given]) => Object.entries(operatorsOf(given)))
    .filter(([name]) => name !== 'ignoreCase')
    .map(([name, operand]) => [name, operatorRules(name)?.isList ? (operand as unknown[]) : [operand]]);
}

export const whereShapeOf = (template: Where): WhereShape => ({
  template,
  runs: operatorsIn(template).map(([, { length }]) => length),
});

function slotOf(name: string, member: Member, value: unknown, type: unknown): Slot | null {
  const found = member.kind === 'where' ? operatorsIn(value as Unknowns) : [];
  if (!found.every(([, operands]) => operands.every((operand) => typeof operand === 'number'))) return null;
  return {
    name,
    member,
    columns: member.kind === 'fields' ? new ColumnList(Object.keys(value as Unknowns)) : null,
    where: member.kind === 'where' ? whereShapeOf(value as Where) : null,
    lengthsMax: found.flatMap(([name, operands]) => operands.map(() => operatorRules(name)?.lengthMax ?? Infinity)),
    position: itemPosition(name, type),
  };
}

/** Validates the text of a shape and prepares the reading of its calls. Null if it is malformed. Never throws. */
export function prepareShape(text: Uint8Array): PreparedShape | null {
  const shape = checkShape(text);
  if (shape === null) return null;
  const { template, normal, positions, conditions, useBytes } = shape;
  const { type } = template;
  const query = type === 'Query' ? normal : undefined;
  const { table, returning, orderBy, exists, merge, ifNotExists, failure, types } = normal;
  if (positions === 0) return null;
  const slots: Slot[] = [];
  for (const [name, value] of Object.entries(template)) {
    const member = (query === undefined ? commandMembers : queryMembers).get(name);
    if (name === 'type' || member?.kind === 'constant') continue;
    const slot = member && slotOf(name, member, value, type);
    if (!slot) return null;
    slots.push(slot);
  }
  return {
    positions,
    conditions,
    useBytes,
    type,
    table,
    returning,
    orderBy,
    exists,
    merge,
    ifNotExists,
    failure,
    types,
    query,
    slots,
  };
}
