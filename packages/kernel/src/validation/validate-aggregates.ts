import { ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { KernelError } from '../error.ts';
import { aggregatesMax, keyColumnsMax } from '../limits.ts';
import type { Aggregate, Aggregates } from '../query/query-types.ts';
import { checkName, checkNames, invalid } from './validate-value.ts';

const version1Kinds = ['sum', 'avg', 'min', 'max'] as const;
export const aggregateKinds = [...version1Kinds, 'count', 'countDistinct'] as const;

function checkAggregate(value: unknown, path: string, version: number): Result<Aggregate, KernelError> {
  if (value === 'count') return ok(value);
  const kinds = version > 1 ? aggregateKinds : version1Kinds;
  const [kind, ...others] = isRecord(value) ? Object.keys(value) : [];
  const known = kinds.find((each) => each === kind);
  if (!isRecord(value) || known === undefined || others.length > 0) {
    return invalid(path, ['aggregate', kinds.join(', ')]);
  }
  const column = checkName(value[known], `${path}.${known}`);
  return column.ok ? ok({ [known]: column.value } as unknown as Aggregate) : column;
}

/** Sorts the aggregates by name, so that the result's columns have the same order in a command and after a checkpoint. */
export function checkAggregates(
  value: unknown,
  groupBy: readonly string[],
  version: number,
): Result<Aggregates, KernelError> {
  const names = isRecord(value) ? Object.keys(value).sort() : [];
  if (!isRecord(value) || names.length === 0 || names.length > aggregatesMax) {
    return invalid('aggregates', ['aggregates', aggregatesMax, value]);
  }
  const aggregates: Record<string, Aggregate> = {};
  for (const given of names) {
    const name = checkName(given, 'aggregates');
    if (!name.ok) return name;
    if (groupBy.includes(name.value)) return invalid(`aggregates.${name.value}`, ['aggregateName']);
    const aggregate = checkAggregate(value[given], `aggregates.${name.value}`, version);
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
