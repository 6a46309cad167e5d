import { isInForce, ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { KernelError } from '../commands/error.ts';
import { aggregatesMax, keyColumnsMax } from '../limits/limits.ts';
import type { Aggregate, TimeGroup } from '../queries/query-types.ts';
import { checkColumnPath } from './validate-column-path.ts';
import { checkMembers, checkName, checkNames, invalid, type Unknowns } from './validate-value.ts';
import { checkLocalTime } from './validate-local-time.ts';
import { rulesIn } from './rules.ts';

function checkAggregate(value: unknown, path: string, version: number): Result<Aggregate, KernelError> {
  if (value === 'count') return ok(value);
  const kinds = rulesIn(version).aggregateKinds;
  const [kind, ...others] = isRecord(value) ? Object.keys(value) : [];
  const known = kinds.find((each) => each === kind);
  if (!isRecord(value) || known === undefined || others.length > 0) {
    return invalid(path, ['aggregate', kinds.join(', ')]);
  }
  const column = checkColumnPath(value[known], `${path}.${known}`, version);
  return column.ok ? ok({ [known]: column.value } as unknown as Aggregate) : column;
}

/**
 * Sorts the aggregates by name, so that the result's columns have the same order in a command and after a checkpoint.
 */
export function checkAggregates<Other = never>(
  value: unknown,
  groupBy: readonly string[],
  version: number,
  checkOther?: (value: unknown, path: string) => Result<Other, KernelError> | undefined,
): Result<Readonly<Record<string, Aggregate | Other>>, KernelError> {
  const names = isRecord(value) ? Object.keys(value).sort() : [];
  if (!isRecord(value) || names.length === 0 || names.length > aggregatesMax) {
    return invalid('aggregates', ['aggregates', aggregatesMax, value]);
  }
  const aggregates: Record<string, Aggregate | Other> = {};
  for (const given of names) {
    const name = checkName(given, 'aggregates');
    if (!name.ok) return name;
    if (groupBy.includes(name.value)) return invalid(`aggregates.${name.value}`, ['aggregateName']);
    const path = `aggregates.${name.value}`;
    const aggregate = checkOther?.(value[given], path) ?? checkAggregate(value[given], path, version);
    if (!aggregate.ok) return aggregate;
    aggregates[name.value] = aggregate.value;
  }
  return ok(aggregates);
}

/** An omitted or empty list puts all rows in one group. */
export function checkGroupBy(value: unknown): Result<readonly string[], KernelError> {
  if (value === undefined || (Array.isArray(value) && value.length === 0)) return ok([]);
  return checkNames(value, 'groupBy', keyColumnsMax);
}

const timeUnits: readonly TimeGroup['unit'][] = ['hour', 'day', 'month', 'year'];

/** The name of a `groupBy` item in the result. */
export const groupName = (by: string | TimeGroup): string => (typeof by === 'string' ? by : (by.as ?? by.column));

function checkTimeGroup(value: Unknowns, path: string, version: number): Result<TimeGroup, KernelError> {
  const members = checkMembers(value, path, rulesIn(version).timeGroupMembers);
  if (!members.ok) return members;
  const column = checkColumnPath(value['column'], `${path}.column`, version);
  if (!column.ok) return column;
  const unit = timeUnits.find((each) => each === value['unit']);
  if (unit === undefined) return invalid(`${path}.unit`, ['rule', 'must be "hour", "day", "month" or "year"']);
  const name = value['as'] === undefined ? ok(undefined) : checkName(value['as'], `${path}.as`);
  if (!name.ok) return name;
  const zone = checkLocalTime(value, path);
  if (!zone.ok) return zone;
  return ok({
    column: column.value,
    unit,
    ...(name.value !== undefined && { as: name.value }),
    ...zone.value,
  });
}

/** Unlike a projection, a query can also group by paths and by periods of time. */
export function checkQueryGroupBy(
  value: unknown,
  version: number,
): Result<readonly (string | TimeGroup)[], KernelError> {
  if (!isInForce('relations', version) || !Array.isArray(value) || value.length > keyColumnsMax) {
    return checkGroupBy(value);
  }
  const groupBy: (string | TimeGroup)[] = [];
  for (let i = 0; i < value.length; i++) {
    const item: unknown = value[i];
    const path = `groupBy[${i}]`;
    const by = isRecord(item) ? checkTimeGroup(item, path, version) : checkColumnPath(item, path, version);
    if (!by.ok) return by;
    const name = groupName(by.value);
    const same = groupBy.find((other) => groupName(other) === name);
    if (typeof same === 'string' && typeof by.value === 'string') return invalid(path, ['duplicateName', name]);
    if (same !== undefined) return invalid(path, ['rule', `"${name}" names two groups; rename one with "as"`]);
    groupBy.push(by.value);
  }
  return ok(groupBy);
}
