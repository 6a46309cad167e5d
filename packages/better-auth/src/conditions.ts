import { randomUUID } from 'node:crypto';
import type { CleanedWhere } from 'better-auth/adapters';

/** The members of a query that choose its rows. */
export interface Filter {
  readonly where: object;
  readonly computed?: object;
}

function conditionOf({ field, operator = 'eq', value, mode }: CleanedWhere, computed: Record<string, object>): object {
  const isText = [value].flat().every((each) => typeof each === 'string');
  const casing = mode === 'insensitive' && isText && { ignoreCase: true };
  // With serial ids, better-auth turns a malformed id into NaN, which no row has.
  if (Number.isNaN(value)) return operator === 'ne' ? {} : { id: { in: [] } };
  switch (operator) {
    case 'in':
    case 'not_in': {
      const among = { [field]: { in: [value].flat().filter((each) => !Number.isNaN(each)), ...casing } };
      return operator === 'in' ? among : { not: among };
    }
    case 'starts_with':
      return { [field]: { prefix: value, ...casing } };
    case 'ends_with': {
      // Queries have no "ends with". So append a random mark to the field, and search for the value followed by that
      // mark.
      const [name, mark] = [`marked_${Object.keys(computed).length}`, randomUUID()];
      computed[name] = { concat: [field, { value: mark }] };
      return { [name]: { contains: `${value}${mark}`, ...casing } };
    }
    case 'eq':
    case 'ne':
    case 'contains':
      return { [field]: { [operator]: value, ...casing } };
    default:
      return { [field]: { [operator]: value } };
  }
}

/**
 * As in better-auth's SQL adapters, a row must match every `AND` clause, and one of the `OR` clauses if there are any.
 */
export function filterOf(clauses: readonly CleanedWhere[] = []): Filter {
  const computed: Record<string, object> = {};
  const [and, or]: [object[], object[]] = [[], []];
  for (const clause of clauses) (clause.connector === 'OR' ? or : and).push(conditionOf(clause, computed));
  if (or.length > 0) and.push({ or });
  return { where: and.length === 0 ? {} : { and }, ...(Object.keys(computed).length > 0 && { computed }) };
}
