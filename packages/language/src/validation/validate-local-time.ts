import { ok, type Result } from '@kimberlite/base';
import type { LocalTime } from '../queries/expression-types.ts';
import type { KernelError } from '../commands/error.ts';
import { offsetChangesMax, offsetMinutesMax } from '../limits/limits.ts';
import { checkWhole, invalid, type Unknowns } from './validate-value.ts';

export const localTimeMembers = ['utcOffsetMinutes', 'timeZone', 'offsetChanges'] as const;

/**
 * The least time between two changes of a UTC offset: a day. It bounds how many changes must be considered to find the
 * start of a local hour, day, month or year.
 */
const changeGapMinutesMin = 1_440;

function areChanges(list: unknown): list is readonly number[] {
  if (!Array.isArray(list) || list.length > 2 * offsetChangesMax) return false;
  for (let i = 0; i < list.length; i += 2) {
    const [minute, offset] = [list[i], list[i + 1]];
    if (!Number.isInteger(minute) || Math.abs(minute) >= 2 ** 32) return false;
    if (!Number.isInteger(offset) || Math.abs(offset) > offsetMinutesMax) return false;
    if (i > 0 && minute - list[i - 2] < changeGapMinutesMin) return false;
  }
  return true;
}

/**
 * Validates the time zone of an expression or a `groupBy` period. It must be given as offsets: the rules of a named
 * zone differ between Node versions, so replicas could disagree.
 */
export function checkLocalTime(value: Unknowns, path: string): Result<LocalTime, KernelError> {
  const { utcOffsetMinutes = 0, timeZone, offsetChanges = [] } = value;
  if (timeZone !== undefined)
    return invalid(`${path}.timeZone`, [
      'rule',
      'must be resolved to offsets; send it through the SDK, the CLI or HTTP',
    ]);
  const offset = checkWhole(utcOffsetMinutes, `${path}.utcOffsetMinutes`, -offsetMinutesMax, offsetMinutesMax);
  if (!offset.ok) return offset;
  if (!areChanges(offsetChanges)) {
    const rule = `must alternate up to ${offsetChangesMax} ascending minutes, at least a day apart, with their offsets; use timeZone instead`;
    return invalid(`${path}.offsetChanges`, ['rule', rule]);
  }
  return ok({
    ...(offset.value !== 0 && { utcOffsetMinutes: offset.value }),
    ...(offsetChanges.length > 0 && { offsetChanges }),
  });
}
