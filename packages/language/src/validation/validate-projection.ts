import { ok, protocolVersion, type Result } from '@kimberlite/base';
import type { CreateProjection } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { checkAggregates, checkGroupBy } from './validate-aggregates.ts';
import { checkWhere } from './validate-where.ts';
import type { Unknowns } from './validate-value.ts';

type Definition = Pick<CreateProjection, 'where' | 'groupBy' | 'aggregates'>;

/** Checks a projection's definition, in a command or in a checkpoint. */
export function checkDefinition(value: Unknowns, version: number = protocolVersion): Result<Definition, KernelError> {
  const groupBy = checkGroupBy(value['groupBy']);
  if (!groupBy.ok) return groupBy;
  const aggregates = checkAggregates(value['aggregates'], groupBy.value, version);
  if (!aggregates.ok) return aggregates;
  const definition = { groupBy: groupBy.value, aggregates: aggregates.value };
  const given = value['where'];
  const where = checkWhere(given === undefined ? {} : given, version, value['nulls']);
  if (!where.ok) return where;
  return ok(given === undefined ? definition : { ...definition, where: where.value });
}
