import { bytesEqual, err, ok, type Result } from '@kimberlite/base';
import type { Cell, Column, ColumnChange, KernelError } from '@kimberlite/language';
import { pack } from '@kimberlite/language/packed';
import { conversions, convertCell, isNullable, keptValue, toCell } from '@kimberlite/language/values';
import { type ChangeProblem, invalidChange } from '../rejections/reject-constraint.ts';
import { wrongValueType } from '../rejections/reject-row.ts';
import type { TableState } from '../state/state.ts';

function shapeProblem(table: TableState, place: number, change: ColumnChange): ChangeProblem | undefined {
  const column = table.columns[place] as Column;
  const { type = column.type, nullable, values } = change;
  if (table.inKey[place] && (type !== column.type || nullable === true)) return ['inKey'];
  if (column.generated !== undefined && (type !== column.type || (change.default ?? null) !== null))
    return ['generated'];
  if (type !== column.type && !conversions[column.type].includes(type)) {
    return ['conversion', column.type, type, conversions[column.type].join(', ')];
  }
  return values != null && type !== 'text' ? ['notText'] : undefined;
}

/** The default after the change as a cell: null if there is none. */
function defaultAfter(table: TableState, column: Column, change: ColumnChange): Result<Cell, KernelError> {
  const { type = column.type, default: given } = change;
  if (given === null) return ok(null);
  if (given !== undefined) {
    const cell = toCell(type, given);
    return cell === undefined ? err(wrongValueType(table, { ...column, type }, given)) : ok(cell);
  }
  const old = column.default ?? null;
  const cell = old === null ? null : convertCell(column.type, type, toCell(column.type, old) as Cell);
  return cell === undefined ? err(invalidChange(table, column.name, ['default'])) : ok(cell);
}

/** The column at this place after a change. Rows that are older than the column keep the value that they show. */
export function changedColumn(table: TableState, place: number, change: ColumnChange): Result<Column, KernelError> {
  const column = table.columns[place] as Column;
  const { name, generated } = column;
  const problem = shapeProblem(table, place, change);
  if (problem !== undefined) return err(invalidChange(table, name, problem));
  const fallback = defaultAfter(table, column, change);
  if (!fallback.ok) return fallback;
  const { type = column.type, nullable: takesNull = isNullable(column) } = change;
  const { values = type === 'text' ? (column.values ?? null) : null } = change;
  if (values !== null && fallback.value !== null && !values.includes(fallback.value as string)) {
    return err(invalidChange(table, name, ['default']));
  }
  const nullable = column.nullable || takesNull;
  const rekeyed = (column.rekeyed ?? 0) + (type !== column.type || nullable !== column.nullable ? 1 : 0);
  const unstored = table.defaults[place];
  // A change of type gives every present row a cell, so only history misses a value that cannot be converted.
  const shown = unstored === undefined ? undefined : convertCell(column.type, type, unstored);
  const keepsShown = shown === undefined || bytesEqual(pack(shown), pack(fallback.value));
  return ok({
    name,
    type,
    nullable,
    ...(fallback.value !== null && { default: keptValue(type, fallback.value) }),
    ...(generated !== undefined && { generated }),
    ...(values !== null && { values }),
    ...(nullable && !takesNull && { required: true }),
    ...(rekeyed > 0 && { rekeyed }),
    ...(!keepsShown && { original: keptValue(type, shown) }),
  });
}
