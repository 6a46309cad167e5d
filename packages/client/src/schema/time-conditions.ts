import { above, below, equal, operatorRules, operatorsOf } from '@kimberlite/language/queries';
import { isRecord } from '@kimberlite/language/values';
import { mapRecord, omitted } from '@kimberlite/language';
import { type Conditions, untyped } from '../calls/convert-input.ts';
import { toMicros } from '../calls/dates.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';

// Converts the Dates of a typed table to timestamps.

/** Converts a Date to microseconds. A number is refused, because `Date.now()` would be stored as a time in 1970. */
export function timestampOf(value: unknown, column: string, restUs?: number): unknown {
  if (value instanceof Date) return toMicros(value, column, restUs);
  if (typeof value !== 'number' && typeof value !== 'bigint') return value;
  throw new KimberliteError(invalidOption(`${column}: is a timestamp and got the number ${value}; pass a Date`));
}

const lastUs = 999;
/**
 * The most Dates in a list that each become a range of one millisecond. Ranges count towards the limit on conditions,
 * so a longer list is compared by the microsecond.
 */
const rangesMax = 254;

/**
 * A Date stands for its whole millisecond, so that a condition agrees with comparing the Dates of the rows. Equality
 * becomes a range, which is added to `extra`.
 */
function timeCondition(column: string, given: unknown, extra: unknown[]): unknown {
  const during = (operand: unknown): object => ({
    [column]:
      operand instanceof Date
        ? { gte: toMicros(operand, column, 0), lte: toMicros(operand, column, lastUs) }
        : { eq: timestampOf(operand, column) },
  });
  const kept: Record<string, unknown> = {};
  const entries = Object.entries(operatorsOf(given));
  for (const [operator, operand] of entries) {
    const { kind, accepts, isList } = operatorRules(operator) ?? {};
    const list: readonly unknown[] = isList && Array.isArray(operand) ? operand : [];
    if (list.length > rangesMax) kept[operator] = list.map((each) => timestampOf(each, column));
    else if (isList ? list.length > 0 : kind === 'equality' && operand instanceof Date) {
      const isEqual = isList ? { or: list.map(during) } : during(operand);
      extra.push(accepts === equal ? isEqual : { not: isEqual });
    } else kept[operator] = timestampOf(operand, column, accepts === above || accepts === (below | equal) ? lastUs : 0);
  }
  return entries.length > 0 && Object.keys(kept).length === 0 ? omitted : kept;
}

/** The conversion of conditions on columns of these types, whose relations are not known. */
export function timeConditions(typeAt: (name: string) => string | undefined): Conditions {
  const level = (where: unknown): unknown => {
    const extra: unknown[] = [];
    const own = mapRecord(where, (condition, column) =>
      typeAt(column) === 'timestamp' ? timeCondition(column, condition, extra) : condition,
    );
    if (extra.length === 0 || !isRecord(own)) return own;
    return { ...own, and: 'and' in own ? [{ and: own['and'] }, ...extra] : extra };
  };
  const { related, grouped } = untyped.conditions;
  return { level, related, grouped };
}
