import { isRecord } from '@kimberlite/language/values';
import { operatorsOf } from '@kimberlite/language/queries';
import { requiredConditions, type Where } from '@kimberlite/language';
import { convertInput, untyped } from './convert-input.ts';

// Finds reads that a transaction's own earlier writes may change, so that they fail where they are made. The SDK does
// not know the column types, so it can miss one, such as a time in two notations. The kernel finds those at the commit.

type Members = Readonly<Record<string, unknown>>;

const kindOf = (value: unknown): string => (typeof value === 'bigint' ? 'number' : typeof value);
const textOf = (value: unknown): string => (value instanceof Uint8Array ? value.join() : String(value));

function differs(a: unknown, b: unknown): boolean {
  if (a === null || b === null) return a !== b;
  return kindOf(a) === kindOf(b) && textOf(a) !== textOf(b);
}

/** Whether a row with these values fails an equality of `where`. */
function isExcluded(where: Where, values: unknown, excludesOmitted: boolean): boolean {
  if (!isRecord(values)) return false;
  return requiredConditions(where).some(([column, given]) => {
    const { eq, ignoreCase } = operatorsOf(given);
    if (eq === undefined || ignoreCase === true) return false;
    return values[column] === undefined ? excludesOmitted : differs(values[column], eq);
  });
}

/** Whether a write to a table may change which of its rows match a validated `where`, or their values. */
export function mayOverlap(write: object, where: Where, isByKey: boolean): boolean {
  const { type, key, row, rows } = convertInput(write as Members, untyped);
  if (key !== undefined) return !isExcluded(where, key, false);
  // Assume an overlap if the affected rows are unknown. That includes an upsert unless the read is by key, because only
  // the key of the replaced row is known.
  if (type === 'UpdateWhere' || type === 'DeleteWhere' || (type === 'Upsert' && !isByKey)) return true;
  // In a read by key, an inserted row that omits a key column does not overlap: the cluster has yet to generate its
  // key, so it cannot be the key that is read.
  return !(Array.isArray(rows) ? rows : [row]).every((each) => isExcluded(where, each, isByKey));
}
