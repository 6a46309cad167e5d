import { assert, protocolVersion } from '@kimberlite/base';
import {
  type Assignments,
  type Cell,
  type Column,
  type ColumnType,
  type Delete,
  type Expiring,
  type Increment,
  type Insert,
  type InsertMany,
  type KernelError,
  keyBytesMax,
  type Row,
  type RowCommand,
  type StoredRow,
  type Update,
  type Upsert,
  type Value,
} from '@kimberlite/language';
import { keyPart, type PackedFields, readCell, type RowView, tags } from '@kimberlite/language/packed';
import { columnRules, isInt64, kindOf, normalInt, parseDecimal, toCell } from '@kimberlite/language/values';
import { DecimalSum } from '../../aggregates/decimal-sum.ts';
import type { Draft } from '../../draft/draft.ts';
import { expiryOf } from '../../draft/expiry.ts';
import { surcharge, workProblem } from '../../draft/write-limits.ts';
import { keyPartAt } from '../../indexes/index-entry.ts';
import { hasTextIndex, textWorkProblem } from '../../indexes/text-index.ts';
import {
  duplicateKey,
  keyColumnSet,
  preconditionFailed,
  rowNotFound,
  rowTooLarge,
  wrongValueType,
} from '../../rejections/reject-row.ts';
import { jsonHasNoOrder } from '../../rejections/reject-schema.ts';
import { keyColumnAssigned, notAddable, sumOverflows, wrongDuration } from '../../rejections/reject-write.ts';
import { cellAt, keyNames } from '../../rows/columns.ts';
import { wordBit } from '../../rows/packing.ts';
import { shownKey, shownKeyOf } from '../../rows/shown-key.ts';
import type { TableState } from '../../state/state.ts';
import { Cascade } from './cascade.ts';
import { findExisting, type FoundRows } from './found-rows.ts';
import { idOf, idProblem, lacksId, noteId } from './generated-columns.ts';
import { guardFailure } from './guard.ts';
import { type ReturnedRows, returnedRows } from './returning.ts';
import { exactKey, FieldReader, RowCells } from './row-cells.ts';
import { takeUpcomingKey } from './upcoming-rows.ts';
import { type Existing, isError, record, removeRow, writeRow } from './write-row.ts';

// The commands for one row. Each finds its table and builds the new row, which write-row.ts checks and stores.

type Failure = KernelError | undefined;
type Operator = 'add' | 'min' | 'max';

interface Operation {
  operator: Operator;
  place: number;
  operand: Cell;
}

const operands = new FieldReader();

/** The `set`, `add`, `min` and `max` of one command at a time, which give the cells of each row that it updates. */
class CheckedAssignments {
  readonly cells = new RowCells();
  /** The list is reused, so only its first `count` entries belong to the current command. */
  private readonly operations: Operation[] = [];
  private count = 0;

  /** Finds every mistake that does not depend on a row, so that a command is rejected even if no row matches. */
  check(
    table: TableState,
    given: Assignments<PackedFields>,
    takesKey = false,
    set = given.set,
    add = given.add,
  ): Failure {
    const { min, max } = given;
    this.count = 0;
    return (
      this.cells.fillSet(table, set, takesKey) ??
      (add && this.checkOperations(table, 'add', add)) ??
      (min && this.checkOperations(table, 'min', min)) ??
      (max && this.checkOperations(table, 'max', max))
    );
  }

  private checkOperations(table: TableState, operator: Operator, fields: PackedFields): Failure {
    const { names, places } = operands.open(table, fields);
    for (let i = 0; i < names.length; i++) {
      const place = places[i] as number;
      if (place < 0) return operands.unknownColumn(table, i);
      if (table.inKey[place]) return keyColumnAssigned(operator, names[i] as string);
      const at = operands.starts[i] as number;
      if (((table.packings[place] as number) & wordBit) !== 0 && fields.bytes[at] === tags.safeInt) {
        this.push(operator, place, readCell(fields, at));
        continue;
      }
      const failure = this.convertOperand(table, operator, place, operands.value(i));
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  private convertOperand(table: TableState, operator: Operator, place: number, value: Value): Failure {
    const column = table.columns[place] as Column;
    const { name, type } = column;
    const { addend } = columnRules[type];
    if (operator === 'add' && addend === null) return notAddable(table, name, type);
    if (type === 'json') return jsonHasNoOrder(table, name, operator);
    const isDuration = operator === 'add' && addend === 'duration';
    const operand = toCell(isDuration ? 'int' : type, value);
    if (operand === undefined)
      return isDuration ? wrongDuration(table, name, kindOf(value)) : wrongValueType(table, column, value);
    this.push(operator, place, operand);
    return undefined;
  }

  private push(operator: Operator, place: number, operand: Cell): void {
    const operation = (this.operations[this.count++] ??= { operator, place, operand });
    operation.operator = operator;
    operation.place = place;
    operation.operand = operand;
  }

  /** Applies the `add`, `min` and `max` operations to this row's values, and stores the results in `cells`. */
  applyTo(table: TableState, row: StoredRow): Failure {
    for (let i = 0; i < this.count; i++) {
      const operation = this.operations[i] as Operation;
      const { name, type } = table.columns[operation.place] as Column;
      const cell = operate(operation, type, cellAt(table, row, operation.place));
      if (cell === undefined) return sumOverflows(table, name, type);
      this.cells.set(operation.place, cell);
    }
    return undefined;
  }
}

/** A value that can be added. A string holds a decimal. */
type Term = number | bigint | string;

/** Undefined on overflow. */
function sum(type: ColumnType, a: Term, b: Term): Cell | undefined {
  if (typeof a === 'number' && typeof b === 'number') {
    if (Number.isSafeInteger(a + b)) return a + b;
    if (columnRules[type].cell === 'float') return Number.isFinite(a + b) ? a + b : undefined;
  }
  if (typeof a === 'string' && typeof b === 'string') return parseDecimal(new DecimalSum().add(a).add(b).total());
  const exact = BigInt(a) + BigInt(b);
  return isInt64(exact) ? normalInt(exact) : undefined;
}

function operate({ operator, operand }: Operation, type: ColumnType, current: Cell): Cell | undefined {
  if (current === null) return operand;
  if (operator === 'add') return sum(type, current as Term, operand as Term);
  const isLess = keyPart(type, false, operand) < keyPart(type, false, current);
  return isLess === (operator === 'min') ? operand : current;
}

/** Null if the command returns no rows. */
type Returned = ReturnedRows | null;

/** The checked fields of the current command. */
const keyCells = new RowCells();
const newCells = new RowCells();
export const assignments = new CheckedAssignments();

/**
 * Rejects a key that is too long. Call it before any check whose rejection quotes the key, because rejections may be
 * stored for retries.
 */
function keyProblem(table: TableState, key: string): Failure {
  return key.length > keyBytesMax ? rowTooLarge(table, 'primaryKey', key.length, keyBytesMax) : undefined;
}

/** Writes the row in `record`, and adds it to the rows that the command returns, if any. */
function writeAndReturn(
  draft: Draft,
  table: TableState,
  key: string,
  old: RowView | null,
  returned: Returned,
): Failure {
  return returned?.add(draft, table, record.view()) ?? writeRow(draft, table, key, old);
}

/**
 * The existing row that a merging Upsert of `row` would update. An invalid or incomplete key also gives undefined; the
 * insert that follows reports the error.
 */
function findMerged(table: TableState, row: PackedFields, found: FoundRows | null): Existing | undefined {
  const key = keyCells.keyOf(table, row, 0, true);
  return typeof key === 'string' && key.length <= keyBytesMax ? findExisting(table, key, found) : undefined;
}

function mergeRow(
  draft: Draft,
  table: TableState,
  { key, old }: Existing,
  command: Upsert<PackedFields>,
  returned: Returned,
): Failure {
  const invalid = newCells.fillSet(table, command.row, true);
  if (invalid !== undefined) return invalid;
  const { ifVersion = old.version } = command;
  if (ifVersion !== old.version) return preconditionFailed(table, shownKeyOf(table, old), ifVersion, old.version);
  newCells.write(record.begin(draft.position, expiryOf(draft, command, old.expiresAt)), table, old);
  const failure = writeAndReturn(draft, table, key, old, returned);
  if (failure === undefined) draft.context.result = replaced;
  return failure;
}

/**
 * Writes a whole row. Only an Upsert may replace an existing row, and only for an Upsert does this set the command's
 * result.
 */
export function insertRow(
  draft: Draft,
  table: TableState,
  fields: PackedFields,
  command: Insert<PackedFields> | Upsert<PackedFields> | InsertMany<PackedFields>,
  returned: Returned,
  found: FoundRows | null = null,
): Failure {
  const merged = command.type === 'Upsert' && command.merge === true ? findMerged(table, fields, found) : undefined;
  if (merged !== undefined) return mergeRow(draft, table, merged, command as Upsert<PackedFields>, returned);
  const invalid = idProblem(table, fields) ?? newCells.fillRow(table, fields, draft);
  if (invalid !== undefined) return invalid;
  newCells.write(record.begin(draft.position, expiryOf(draft, command)), table, null);
  const key = newCells.key(table);
  const tooLong = keyProblem(table, key);
  if (tooLong !== undefined) return tooLong;
  const old = findExisting(table, key, found)?.old ?? null;
  const version = old?.version ?? 0;
  const isUpsert = command.type === 'Upsert';
  // A merging Upsert gets here only if `findMerged` found no row. If a row exists after all, a generated key has
  // collided with it.
  if (old !== null && (!isUpsert || command.merge === true))
    return duplicateKey(table, shownKeyOf(table, record.view()), version);
  if (isUpsert && command.ifVersion !== undefined && command.ifVersion !== version) {
    return preconditionFailed(table, shownKeyOf(table, record.view()), command.ifVersion, version);
  }
  // If there is an id to record, get the draft's own copy of the table first. Otherwise `writeRow` would make that
  // copy, and `noteId` would change the original.
  const id = table.lastId === null ? undefined : idOf(table, record.view());
  const own = id === undefined ? table : draft.ownTable(table);
  const failure = writeAndReturn(draft, own, key, old, returned);
  if (failure !== undefined) return failure;
  noteId(draft, own, id);
  if (isUpsert) draft.context.result = old === null ? inserted : replaced;
  return undefined;
}

const inserted = Object.freeze({ inserted: true });
const replaced = Object.freeze({ inserted: false });

/** Updates a row by the command that `assignments` has checked. */
export function updateRow(
  draft: Draft,
  table: TableState,
  { key, old }: Existing,
  expiring: Expiring,
  returned: Returned,
): Failure {
  const overflow = assignments.applyTo(table, old);
  if (overflow !== undefined) return overflow;
  assignments.cells.write(record.begin(draft.position, expiryOf(draft, expiring, old.expiresAt)), table, old);
  const moved = assignments.cells.hasKeyColumn ? changedKeyProblem(table, old, record.view()) : undefined;
  return moved ?? writeAndReturn(draft, table, key, old, returned);
}

function changedKeyProblem(table: TableState, old: RowView, row: RowView): Failure {
  const changed = table.keyPlaces.findIndex((place) => keyPartAt(table, old, place) !== keyPartAt(table, row, place));
  return changed < 0 ? undefined : keyColumnSet(keyNames(table)[changed] as string);
}

/** `cascade` is null if no reference leads to the table. */
export function deleteRow(
  draft: Draft,
  table: TableState,
  { key, old }: Existing,
  returned: Returned,
  cascade: Cascade | null,
): Failure {
  const failure =
    (hasTextIndex(draft, table) ? textWorkProblem(draft, table) : undefined) ?? returned?.add(draft, table, old);
  if (failure !== undefined) return failure;
  if (cascade !== null) return cascade.remove(table, key, old);
  const work = removeRow(draft, table, key, old);
  if (work > 0) surcharge(draft, work);
  return undefined;
}

function deleteReferenced(draft: Draft, table: TableState, existing: Existing, returned: Returned): Failure {
  const remove = (): Failure => deleteRow(draft, table, existing, returned, new Cascade(draft));
  return workProblem(draft, 'small') ?? (draft.hasSavepoint ? remove() : draft.atomically(remove, null));
}

/** The key that the fields name, or why no row can have it. */
export function checkedKey(
  table: TableState,
  fields: PackedFields,
  version: number = protocolVersion,
): string | KernelError {
  const key = exactKey(table, fields) ?? keyCells.keyOf(table, fields, version);
  return typeof key === 'string' ? (keyProblem(table, key) ?? key) : key;
}

function applyToExisting(
  draft: Draft,
  table: TableState,
  command: Update<PackedFields> | Delete<PackedFields> | Increment<PackedFields>,
  fields: PackedFields,
  changes: PackedFields | undefined,
  returned: Returned,
  found: FoundRows | null,
): Failure {
  const known = takeUpcomingKey(draft, table, fields);
  const key = known === undefined ? checkedKey(table, fields, draft.version) : (keyProblem(table, known) ?? known);
  if (typeof key !== 'string') return key;
  const existing = findExisting(table, key, found);
  if (existing === undefined) return rowNotFound(table, shownKey(table, fields));
  const { old } = existing;
  const { ifVersion } = command;
  if (ifVersion !== undefined && ifVersion !== old.version) {
    return preconditionFailed(table, shownKeyOf(table, old), ifVersion, old.version);
  }
  if (command.type === 'Delete') {
    if (table.referrers.length === 0) return deleteRow(draft, table, existing, returned, null);
    found?.clear();
    return deleteReferenced(draft, table, existing, returned);
  }
  const takesKey = draft.rules.updateMayRepeatKey;
  const failure =
    command.type === 'Update'
      ? assignments.check(table, command, takesKey, changes)
      : (assignments.check(table, command, takesKey, command.set, changes) ??
        (command.where && guardFailure(draft, table, old, command.where)));
  return failure ?? updateRow(draft, table, existing, command, returned);
}

export type RowWrite = RowCommand<PackedFields> | Increment<PackedFields>;

export function isRowWrite(command: { readonly type: string }): command is RowWrite {
  const { type } = command;
  return type === 'Increment' || type === 'Update' || type === 'Insert' || type === 'Upsert' || type === 'Delete';
}

/**
 * Writes one row, or returns the rejection and changes nothing. `form` is the command, but its values are passed
 * separately, so that a handler's calls can reuse one command object: `fields` is the row or its key, and `changes` is
 * an Update's `set` or an Increment's `add`.
 */
export function applyRow(
  draft: Draft,
  table: TableState,
  form: RowWrite,
  fields: PackedFields,
  changes: PackedFields | undefined,
  found: FoundRows | null,
): Failure {
  const isWhole = form.type === 'Insert' || form.type === 'Upsert';
  const returning = form.returning ?? (isWhole && lacksId(table, fields) ? keyNames(table) : undefined);
  const returned = returning === undefined ? null : returnedRows(table, returning);
  if (returned !== null && isError(returned)) return returned;
  const failure = isWhole
    ? insertRow(draft, table, fields, form, returned, found)
    : applyToExisting(draft, table, form, fields, changes, returned, found);
  if (failure === undefined && returned !== null)
    draft.context.result = { row: returned.rows[0] as Row, ...draft.context.result };
  return failure;
}

/** Applies one command, or returns its rejection and changes nothing. */
export function applyRowCommand(draft: Draft, command: RowWrite, found: FoundRows | null = null): Failure {
  const { tenantId, table: name } = command;
  assert(tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(tenantId, name);
  if (table === undefined) return draft.missingTable(tenantId, name);
  const fields = command.type === 'Insert' || command.type === 'Upsert' ? command.row : command.key;
  return applyRow(draft, table, command, fields, undefined, found);
}
