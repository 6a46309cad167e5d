import { err, isInForce, isNatural, ok, protocolVersion, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { KernelError } from '../commands/error.ts';
import { columnsMax, keyColumnsMax, queryLimitMax, searchLengthMax, withDepthMax } from '../limits/limits.ts';
import type {
  Moment,
  OrderBy,
  Query,
  QueryAggregates,
  RelatedQuery,
  TextSearch,
  With,
} from '../queries/query-types.ts';
import { invalidField } from '../rejections/invalid-input.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import { checkAggregates, checkQueryGroupBy, groupName } from './validate-aggregates.ts';
import { checkColumnPath } from './validate-column-path.ts';
import { checkMembers, checkName, checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';
import { checkWhere } from './validate-where.ts';
import { checkWithTypes } from './validate-types.ts';
import { operationIn, operationOf } from '../queries/expression-tree.ts';
import { withCountsComputed } from '../queries/with-counts.ts';
import { checkComputed, checkExpression, type QueryScope, queryScope, tooManyRelations } from './validate-computed.ts';
import { rulesIn, systemTables } from './rules.ts';

export type SystemTable = (typeof systemTables)[number];
export const isSystemTable = (value: unknown): value is SystemTable =>
  typeof value === 'string' && value[0] === '$' && systemTables.includes(value as SystemTable);

/** Whether a query selects the `transaction` column of `$timers`, as an export does. That needs protocol version 3. */
export const selectsTimerWork = ({ table, select }: Pick<Query, 'table' | 'select'>, version: number): boolean =>
  table === '$timers' && isInForce('functions', version) && select?.includes('transaction') === true;

export function checkSelect(value: unknown, version: number, path = 'select'): Result<readonly string[], KernelError> {
  if (!Array.isArray(value) || value.length === 0 || value.length > columnsMax + 2) {
    return invalid(path, ['select', columnsMax + 2]);
  }
  const select: string[] = [];
  for (let i = 0; i < value.length; i++) {
    const item: unknown = value[i];
    const isSpecial = typeof item === 'string' && rulesIn(version).specialColumns.includes(item);
    const name = isSpecial ? ok(item) : checkColumnPath(item, `${path}[${i}]`, version);
    if (!name.ok) return name;
    if (select.includes(name.value)) return invalid(`${path}[${i}]`, ['duplicateName', name.value]);
    select.push(name.value);
  }
  return ok(select);
}

/** Checks an `orderBy` list. With the default `version`, a path may be no longer than a column name. */
export function checkOrderBy(value: unknown, version = 1, list = 'orderBy'): Result<readonly OrderBy[], KernelError> {
  if (!Array.isArray(value) || value.length === 0 || value.length > keyColumnsMax) {
    return invalid(list, ['orderBy', keyColumnsMax]);
  }
  const order: OrderBy[] = [];
  for (let i = 0; i < value.length; i++) {
    const item: unknown = value[i];
    const path = `${list}[${i}]`;
    if (!isRecord(item)) {
      const name = checkColumnPath(item, path, version);
      if (!name.ok) return name;
      order.push(name.value);
      continue;
    }
    const members = checkMembers(item, path, ['column', 'direction']);
    if (!members.ok) return members;
    const name = checkColumnPath(item['column'], `${path}.column`, version);
    if (!name.ok) return name;
    const direction = item['direction'];
    if (direction !== undefined && direction !== 'asc' && direction !== 'desc') {
      return invalid(`${path}.direction`, ['direction', direction]);
    }
    order.push(direction === 'desc' ? { column: name.value, direction } : name.value);
  }
  return ok(order);
}

/** Characters of a cursor: it carries the `orderBy` values of a row, which may be as large as the row. */
export const cursorLengthMax = 786_432;

function checkMoment(value: unknown): Result<Moment, KernelError> {
  if (isNatural(value)) return ok({ position: value });
  if (typeof value === 'string') {
    const timestamp = parseIsoTimestamp(value);
    return isNatural(timestamp) ? ok({ timestamp }) : invalid('at', ['moment', value]);
  }
  if (!isRecord(value) || Object.keys(value).length !== 1) return invalid('at', ['moment', value]);
  const { position, timestamp } = value;
  if (isNatural(position)) return ok({ position });
  return isNatural(timestamp) ? ok({ timestamp }) : invalid('at', ['moment', value]);
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * Checks the members that a query has in common with a level of `with`, apart from `where`, and copies them to `into`.
 */
function rowChoiceProblem(
  value: Unknowns,
  prefix: string,
  scope: QueryScope,
  level: number,
  into: Mutable<RelatedQuery>,
): KernelError | undefined {
  const hasCounts = value['with'] !== undefined && isInForce('computed-columns', scope.version);
  const { computed, select, orderBy, limit, offset, with: related } = hasCounts ? withCountsComputed(value) : value;
  if (computed !== undefined) {
    const checked = checkComputed(computed, `${prefix}computed`, scope, 2 * level);
    if (!checked.ok) return checked.error;
    const shared = Object.keys(checked.value).find((name) => isRecord(related) && Object.hasOwn(related, name));
    if (shared !== undefined) return invalidField(`${prefix}with.${shared}`, ['duplicateName', shared]);
    if (Object.keys(checked.value).length > 0) into.computed = checked.value;
  }
  if (offset !== undefined) {
    const checked = checkWhole(offset, `${prefix}offset`, 0, Number.MAX_SAFE_INTEGER);
    if (!checked.ok) return checked.error;
    into.offset = checked.value;
  }
  if (select !== undefined) {
    const checked = checkSelect(select, scope.version, `${prefix}select`);
    if (!checked.ok) return checked.error;
    into.select = checked.value;
  }
  if (orderBy !== undefined) {
    const checked = checkOrderBy(orderBy, scope.version, `${prefix}orderBy`);
    if (!checked.ok) return checked.error;
    into.orderBy = checked.value;
  }
  if (limit !== undefined) {
    const checked = checkWhole(limit, `${prefix}limit`, 1, queryLimitMax);
    if (!checked.ok) return checked.error;
    into.limit = checked.value;
  }
  if (related !== undefined) {
    const checked = checkWith(related, `${prefix}with`, scope, level + 1);
    if (!checked.ok) return checked.error;
    if (Object.keys(checked.value).length > 0) into.with = checked.value;
  }
  return undefined;
}

function checkRelated(
  value: unknown,
  path: string,
  scope: QueryScope,
  level: number,
): Result<RelatedQuery, KernelError> {
  if (!isRecord(value)) {
    return invalid(path, ['rule', 'must be true, or an object with where, select, orderBy, limit or with']);
  }
  const members = checkMembers(value, path, rulesIn(scope.version).relatedMembers);
  if (!members.ok) return members;
  // `withCountsComputed` has replaced each valid count with a computed column, so one that remains is malformed.
  if (value['count'] !== undefined) {
    return invalid(`${path}.count`, [
      'rule',
      'must be true, with only where beside it; to get the rows too, count in computed',
    ]);
  }
  const related: Mutable<RelatedQuery> = {};
  if (value['where'] !== undefined) {
    // The enclosing `with` levels count towards the condition's depth, because hashing limits the whole command's
    // depth.
    const where = checkWhere(value['where'], scope.version, scope.nulls, `${path}.where`, 2 * level);
    if (!where.ok) return where;
    related.where = where.value;
  }
  const problem = rowChoiceProblem(value, `${path}.`, scope, level, related);
  return problem === undefined ? ok(related) : err(problem);
}

/** `level` is 1 for the query's own `with`. An undefined member is left out. */
function checkWith(value: unknown, path: string, scope: QueryScope, level: number): Result<With, KernelError> {
  if (!isRecord(value)) return invalid(path, ['rule', 'must be an object of relations, such as { "customer": true }']);
  const relations: Record<string, With[string]> = {};
  for (const [given, member] of Object.entries(value)) {
    if (member === undefined) continue;
    if (level > withDepthMax) return invalid(path, ['whereDepth', withDepthMax]);
    if (--scope.relationsLeft < 0) return tooManyRelations(path);
    const name = checkName(given, path);
    if (!name.ok) return name;
    const related = member === true ? ok(true as const) : checkRelated(member, `${path}.${name.value}`, scope, level);
    if (!related.ok) return related;
    relations[name.value] = related.value;
  }
  return ok(relations);
}

/** Checks `groupBy`, `aggregates` and `having`, and copies them to `into`. */
function groupingProblem(value: Unknowns, scope: QueryScope, into: Mutable<Query>): KernelError | undefined {
  const { version } = scope;
  const groupBy = checkQueryGroupBy(value['groupBy'], version);
  if (!groupBy.ok) return groupBy.error;
  if (groupBy.value.length > 0) into.groupBy = groupBy.value;
  if (value['aggregates'] !== undefined) {
    const aggregates = checkAggregates(value['aggregates'], groupBy.value.map(groupName), version, (given, path) =>
      operationIn(given, version) ? checkExpression(given, path, scope) : undefined,
    );
    if (!aggregates.ok) return aggregates.error;
    if (groupBy.value.length === 0 && Object.values(aggregates.value).every(operationOf))
      return invalidField('aggregates', ['rule', 'needs groupBy or an aggregate of rows; add one, such as "count"']);
    into.aggregates = aggregates.value as QueryAggregates;
  }
  if (value['having'] === undefined) return undefined;
  if (into.groupBy === undefined && into.aggregates === undefined) {
    return invalidField('having', ['rule', 'needs groupBy or aggregates; use where to filter rows']);
  }
  const having = checkWhere(value['having'], version, value['nulls'], 'having');
  if (!having.ok) return having.error;
  into.having = having.value;
  return undefined;
}

export function checkQuery(value: unknown, version: number): Result<Query, KernelError> {
  if (!isRecord(value)) return invalid('', ['query', value]);
  if (value['types'] !== undefined && isInForce('definitions', version))
    return checkWithTypes(value, (others) => checkQuery(others, version));
  const members = checkMembers(value, '', rulesIn(version).queryMembers);
  if (!members.ok) return members;
  const { table, tenantId: givenTenant, where, cursor, explain } = value;
  const isSystem = isSystemTable(table) && rulesIn(version).systemTables.includes(table);
  const hasNoTenant =
    isSystem && (table === '$sessions' || table === '$revocations' || table === '$moves' || table === '$releases');
  const anyTenant = (table === '$tenants' || hasNoTenant) && (givenTenant === 0 || givenTenant === undefined);
  if (hasNoTenant && !anyTenant) return invalid('tenantId', ['clusterTableTenant', table]);
  const tenantId = anyTenant ? ok(0) : checkTenantId(givenTenant);
  if (!tenantId.ok) return tenantId;
  const name = isSystem ? ok(table) : checkName(table, 'table');
  if (!name.ok) return name;
  const conditions = checkWhere(where === undefined ? {} : where, version, value['nulls']);
  if (!conditions.ok) return conditions;
  const query: Mutable<Query> = { tenantId: tenantId.value, table: name.value };
  if (where !== undefined) query.where = conditions.value;
  if (value['search'] !== undefined) {
    const search = checkSearch(value['search'], version);
    if (!search.ok) return search;
    query.search = search.value;
  }
  const scope = queryScope(version, value['nulls']);
  const problem = groupingProblem(value, scope, query) ?? rowChoiceProblem(value, '', scope, 0, query);
  if (problem !== undefined) return err(problem);
  const hasWith = isRecord(value['with']) && Object.values(value['with']).some((member) => member !== undefined);
  if (hasWith && (query.groupBy !== undefined || query.aggregates !== undefined)) {
    return invalid('with', ['rule', 'cannot be combined with groupBy or aggregates; group by a path instead']);
  }
  if (cursor !== undefined && (typeof cursor !== 'string' || cursor.length > cursorLengthMax)) {
    return invalid('cursor', ['cursor']);
  }
  if (explain !== undefined && typeof explain !== 'boolean') return invalid('explain', ['flag', explain]);
  const at = value['at'] === undefined ? ok(undefined) : checkMoment(value['at']);
  if (!at.ok) return at;
  if (at.value !== undefined && isSystem && table !== '$actions' && !selectsTimerWork(query, version))
    return invalid('at', ['systemHistory']);
  if (cursor !== undefined) query.cursor = cursor;
  if (explain === true) query.explain = explain;
  if (at.value !== undefined) query.at = at.value;
  return ok(query);
}

/** Validates and normalises a query. Never throws. */
export function validateQuery(value: unknown): Result<Query, KernelError> {
  try {
    return checkQuery(value, protocolVersion);
  } catch {
    // Validation throws only if the input has a getter or a proxy that throws, so reject it as not being plain data.
    return invalid('', ['unreadable']);
  }
}

/** Matches half of a surrogate pair, which remains when an application cuts a user's input within an emoji. */
const loneSurrogates = /[\ud800-\udfff]/gu;

function checkSearch(value: unknown, version: number): Result<TextSearch, KernelError> {
  if (!isRecord(value)) return invalid('search', ['rule', 'must be an object with index and text']);
  const members = checkMembers(value, 'search', rulesIn(version).searchMembers);
  if (!members.ok) return members;
  const index = checkName(value['index'], 'search.index');
  if (!index.ok) return index;
  const { text, prefix = false, match = 'all' } = value;
  if (typeof text !== 'string' || text.length > searchLengthMax)
    return invalid('search.text', ['rule', `must be a string of at most ${searchLengthMax} characters`]);
  if (typeof prefix !== 'boolean') return invalid('search.prefix', ['flag', prefix]);
  if (match !== 'all' && match !== 'any') return invalid('search.match', ['rule', 'must be "all" or "any"']);
  const search = { index: index.value, text: text.replace(loneSurrogates, ' '), ...(prefix && { prefix }) };
  return ok(match === 'any' ? { ...search, match } : search);
}
