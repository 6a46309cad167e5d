import { err, ok, type Result } from '@kimberlite/base';
import type { ChangeFilter } from '../commands/change-types.ts';
import type { KernelError } from '../commands/error.ts';
import { invalidCommand } from '../rejections/invalid-input.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkWithTypes } from './validate-types.ts';
import { isSystemTable, validateQuery } from './validate-query.ts';
import { checkLabel } from './validate-delivery.ts';

/** Validates a watch filter by the rules for queries. Accepts a value of any type. */
export function validateChangeFilter(value: unknown): Result<ChangeFilter, KernelError> {
  const problem = (message: string): Result<never, KernelError> => err(invalidCommand('', message));
  if (!isRecord(value)) return problem('a watch must be an object with tenantId and table');
  if (value['types'] !== undefined) return checkWithTypes(value, validateChangeFilter);
  const { tenantId, table = null, where, topic, inbox, ...others } = value;
  if (Object.keys(others).length > 0)
    return problem(
      `unknown watch field ${JSON.stringify(Object.keys(others)[0]?.slice(0, 64))}; expected tenantId, table or where`,
    );
  if (table === null && where !== undefined)
    return problem('where needs a table, because columns differ between tables; specify table or omit where');
  if (isSystemTable(table)) return problem(`system table ${table} cannot be watched; watch a user table`);
  const query = validateQuery({ tenantId, table: table ?? 'any', ...(where === undefined ? {} : { where }) });
  if (!query.ok) return query;
  const filter = { tenantId: query.value.tenantId, table: table === null ? null : query.value.table };
  if (topic !== undefined || inbox !== undefined) {
    if (table !== null || (topic !== undefined && inbox !== undefined))
      return problem('specify only one of table, topic and inbox');
    const field = topic === undefined ? 'inbox' : 'topic';
    const label = checkLabel(value[field], field);
    return label.ok ? ok({ [field]: label.value, ...filter }) : label;
  }
  return ok(query.value.where === undefined ? filter : { ...filter, where: query.value.where });
}
