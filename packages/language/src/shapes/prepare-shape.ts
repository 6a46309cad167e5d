import { decodeUtf8, features, protocolVersion } from '@kimberlite/base';
import { commandDefinitions } from '../commands/command-definitions.ts';
import type { Command } from '../commands/command.ts';
import { conditionsMax } from '../limits/limits.ts';
import { operatorRules, operatorsOf } from '../queries/operators.ts';
import type { Where } from '../queries/query-types.ts';
import { conditionsIn, isRelationCondition } from '../queries/where-tree.ts';
import { isSelectable } from '../validation/name.ts';
import { validateInVersion } from '../validation/validate.ts';
import { checkQuery } from '../validation/validate-query.ts';
import { checkRow, type Unknowns } from '../validation/validate-value.ts';
import { whereProblem } from '../validation/validate-where.ts';
import { isRecord } from '../values/canonical-json.ts';
import { ColumnList } from '../packed/packed-fields.ts';
import type { WhereShape } from '../queries/packed-where.ts';
import { itemPosition, type Member, type Members, membersAt, positions, shapeUseBytes } from './members.ts';

/** A member that the reader sets in each call. */
export interface Slot {
  readonly name: string;
  readonly member: Member;
  /** The member as `validate` returns it, with placeholders for any values. */
  readonly normal: unknown;
  readonly columns: ColumnList | null;
  readonly where: WhereShape | null;
  /** The most bytes of each operand of a `where`. */
  readonly lengthsMax: readonly number[];
  /** The position of a list's items. */
  readonly position: number;
  /** The members of a record. */
  readonly slots: readonly Slot[];
}

/** The valid shape of a command, a query, a precondition, a read, or one row of an InsertMany as `{ row }`. */
export interface PreparedShape {
  readonly text: Uint8Array;
  /** The first protocol version that accepts it. */
  readonly since: number;
  /** The bits of `positions` at which it may stand. */
  readonly positions: number;
  /** The number of conditions in it. All preconditions of a transaction together may have `conditionsMax`. */
  readonly conditions: number;
  /** What each use adds to the expanded size of a call. */
  readonly useBytes: number;
  readonly type: unknown;
  readonly table: unknown;
  /** The other members, in the order of their values. */
  readonly slots: readonly Slot[];
}

type Operands = readonly [operator: string, operands: readonly unknown[]];

/** Each operator of a valid `where` with its operands, in order. */
function operatorsIn(where: Where): readonly Operands[] {
  return conditionsIn(where).flatMap(([, given]) => {
    if (isRelationCondition(given)) return (Object.values(given) as Where[]).flatMap(operatorsIn);
    return Object.entries(operatorsOf(given))
      .filter(([name]) => name !== 'ignoreCase')
      .map(([name, operand]): Operands => [name, operatorRules(name)?.isList ? (operand as unknown[]) : [operand]]);
  });
}

export const whereShapeOf = (template: Where, found = operatorsIn(template)): WhereShape => ({
  template,
  arities: found.map(([, { length }]) => length),
});

/** Whether protocol version 3 has a shape for this member. */
function isOfVersion3(name: string, { kind }: Member, value: unknown): boolean {
  if (kind !== 'where') return kind !== 'record' && !(name === 'version' && value === 0);
  return name === 'where' && !conditionsIn(value as Where).some(([, given]) => isRelationCondition(given));
}

/**
 * Lists the members that must be filled in when a call of this shape is read. Returns null if the template has a member
 * that shapes do not support.
 */
function slotsOf(template: Unknowns, normals: Unknowns, members: Members, version: number): Slot[] | null {
  const slots: Slot[] = [];
  for (const [name, value] of Object.entries(template)) {
    const member = members.get(name);
    if (member === undefined || (version < features['all-shapes'] && !isOfVersion3(name, member, value))) return null;
    const normal = normals[name];
    // The member may be absent, because validation drops one that equals its default.
    if (normal === undefined && (member.kind === 'constant' || member.kind === 'record')) continue;
    const found = member.kind === 'where' ? operatorsIn(value as Where) : [];
    const isNested = member.kind === 'record' && isRecord(value);
    const nested = isNested ? slotsOf(value, normal as Unknowns, member.members, version) : [];
    if (nested === null || found.some(([, operands]) => operands.some((each) => typeof each !== 'number'))) return null;
    slots.push({
      name,
      member,
      normal,
      columns: member.kind === 'fields' ? new ColumnList(Object.keys(value as Unknowns)) : null,
      where: member.kind === 'where' ? whereShapeOf(value as Where, found) : null,
      lengthsMax: found.flatMap(([each, operands]) => operands.map(() => operatorRules(each)?.lengthMax ?? Infinity)),
      position: itemPosition(name, normals['type']),
      slots: nested,
    });
  }
  return slots;
}

function positionsOf(command: Command): number {
  if (command.type === 'Transaction') return positions.alone;
  if (command.type === 'Query' || !commandDefinitions[command.type].inTransaction) return 0;
  if (command.idempotencyId !== undefined || 'types' in command) return positions.alone;
  const canBeScheduled = command.type !== 'Schedule' && !('returning' in command);
  return positions.alone | positions.part | (canBeScheduled ? positions.scheduledPart : 0);
}

/** The bits of `positions` at which a shape's template may be used, and the template as `validate` returns it. */
type Checked = readonly [positions: number, normal?: object | undefined];

const invalid: Checked = [0];
const commands = [{ type: 'Cancel', timer: 'x' }];

function checkQueryTemplate({ type, key, ...members }: Unknowns, version: number): Checked {
  const query = checkQuery({ ...members, tenantId: 1 }, version);
  if (!query.ok) return invalid;
  if (type === 'Query') return [positions.query, query.value];
  const isGet =
    version >= features['all-shapes'] && checkRow(key, '').ok && (query.value.select ?? []).every(isSelectable);
  return isGet ? [positions.get, query.value] : invalid;
}

/** Validates a template within the smallest command that can hold it. */
function checkTemplate(template: Unknowns, version: number): Checked {
  const validated = (command: Unknowns): Command | undefined => {
    const valid = validateInVersion({ ...command, tenantId: 1 }, version);
    return valid.ok ? valid.value : undefined;
  };
  if (template['type'] === 'Query' || template['type'] === 'Get') return checkQueryTemplate(template, version);
  if ('type' in template) {
    // A Schedule with `call` must have no preconditions. Refuse a shape with an `if` list, because any use of the shape
    // could put items in it.
    if ('call' in template && 'if' in template) return invalid;
    const command = validated('commands' in template ? { ...template, commands } : template);
    return command ? [positionsOf(command), command] : invalid;
  }
  if ('row' in template) {
    const isRow = Object.keys(template).length === 1 && checkRow(template['row'], '', true).ok;
    return isRow ? [positions.row, template] : invalid;
  }
  const isRead = 'digest' in template || template['version'] === 0;
  const around = validated({ type: 'Transaction', [isRead ? 'reads' : 'if']: [template], commands });
  if (around?.type !== 'Transaction') return invalid;
  return isRead ? [positions.read, around.reads?.[0]] : [positions.precondition, around.if[0]];
}

/** Validates the JSON text of a shape and prepares the reading of its calls. Null if it is malformed. Never throws. */
export function prepareShape(text: Uint8Array): PreparedShape | null {
  let template: unknown;
  try {
    template = JSON.parse(decodeUtf8(text) ?? '');
  } catch {
    return null;
  }
  if (!isRecord(template)) return null;
  const { type, table, ...others } = template;
  for (let since: number = features['shaped-calls']; since <= protocolVersion; since++) {
    const [at, normal] = checkTemplate(template, since);
    const slots = at === 0 ? null : slotsOf(others, normal as Unknowns, membersAt(at), since);
    if (slots === null) continue;
    const allowance = { left: conditionsMax, version: since };
    if (at === positions.precondition) whereProblem(template['where'] ?? {}, 'where', allowance);
    const conditions = conditionsMax - allowance.left;
    return { text, since, positions: at, conditions, useBytes: text.length + shapeUseBytes, type, table, slots };
  }
  return null;
}
