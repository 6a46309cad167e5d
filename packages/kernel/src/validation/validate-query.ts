import { isNatural, ok, protocolVersion, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { KernelError } from '../error.ts';
import { columnsMax, keyColumnsMax, queryLimitMax } from '../limits.ts';
import type { Moment, OrderBy, Query } from '../query/query-types.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import { checkAggregates, checkGroupBy } from './validate-aggregates.ts';
import { revocationProtocolVersion } from './validate-revocation.ts';
import { checkMembers, checkName, checkTenantId, checkWhole, invalid } from './validate-value.ts';
import { checkWhere } from './validate-where.ts';

export const systemTables = [
  '$tenants',
  '$tables',
  '$indexes',
  '$projections',
  '$sessions',
  '$revocations',
  '$timers',
] as const;
export type SystemTable = (typeof systemTables)[number];
export const isSystemTable = (value: unknown): value is SystemTable => systemTables.some((name) => name === value);

export function checkSelect(value: unknown, version: number, path = 'select'): Result<readonly string[], KernelError> {
  if (!Array.isArray(value) || value.length === 0 || value.length > columnsMax + 2) {
    return invalid(path, ['select', columnsMax + 2]);
  }
  const select: string[] = [];
  for (let i = 0; i < value.length; i++) {
    const item: unknown = value[i];
    const isSpecial = item === '$version' || item === '$expiresAt' || (item === '*' && version > 1);
    const name = isSpecial ? ok(item) : checkName(item, `${path}[${i}]`);
    if (!name.ok) return name;
    if (select.includes(name.value)) return invalid(`${path}[${i}]`, ['duplicateName', name.value]);
    select.push(name.value);
  }
  return ok(select);
}

export function checkOrderBy(value: unknown): Result<readonly OrderBy[], KernelError> {
  if (!Array.isArray(value) || value.length === 0 || value.length > keyColumnsMax) {
    return invalid('orderBy', ['orderBy', keyColumnsMax]);
  }
  const order: OrderBy[] = [];
  for (let i = 0; i < value.length; i++) {
    const item: unknown = value[i];
    const path = `orderBy[${i}]`;
    if (!isRecord(item)) {
      const name = checkName(item, path);
      if (!name.ok) return name;
      order.push(name.value);
      continue;
    }
    const members = checkMembers(item, path, ['column', 'direction']);
    if (!members.ok) return members;
    const name = checkName(item['column'], `${path}.column`);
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

export const version1QueryMembers = [
  'tenantId',
  'table',
  'where',
  'groupBy',
  'aggregates',
  'select',
  'orderBy',
  'limit',
  'cursor',
  'explain',
  'at',
] as const;
const queryMembers: readonly string[] = [...version1QueryMembers, 'nulls'];

export function checkQuery(value: unknown, version: number): Result<Query, KernelError> {
  if (!isRecord(value)) return invalid('', ['query', value]);
  const members = checkMembers(value, '', version > 1 ? queryMembers : version1QueryMembers);
  if (!members.ok) return members;
  const { table, tenantId: givenTenant, where, cursor, explain } = value;
  const isSystem =
    isSystemTable(table) &&
    (table !== '$revocations' || version >= revocationProtocolVersion) &&
    (table !== '$timers' || version > 1);
  const hasNoTenant = isSystem && (table === '$sessions' || table === '$revocations');
  const anyTenant = (table === '$tenants' || hasNoTenant) && (givenTenant === 0 || givenTenant === undefined);
  if (hasNoTenant && !anyTenant) return invalid('tenantId', ['clusterTableTenant', table]);
  const tenantId = anyTenant ? ok(0) : checkTenantId(givenTenant);
  if (!tenantId.ok) return tenantId;
  const name = isSystem ? ok(table) : checkName(table, 'table');
  if (!name.ok) return name;
  const conditions = checkWhere(where === undefined ? {} : where, version, value['nulls']);
  if (!conditions.ok) return conditions;
  const groupBy = checkGroupBy(value['groupBy']);
  if (!groupBy.ok) return groupBy;
  const given = value['aggregates'];
  const aggregates = given === undefined ? ok(undefined) : checkAggregates(given, groupBy.value, version);
  if (!aggregates.ok) return aggregates;
  const select = value['select'] === undefined ? ok(undefined) : checkSelect(value['select'], version);
  if (!select.ok) return select;
  const orderBy = value['orderBy'] === undefined ? ok(undefined) : checkOrderBy(value['orderBy']);
  if (!orderBy.ok) return orderBy;
  const limit = value['limit'] === undefined ? ok(undefined) : checkWhole(value['limit'], 'limit', 1, queryLimitMax);
  if (!limit.ok) return limit;
  if (cursor !== undefined && (typeof cursor !== 'string' || cursor.length > cursorLengthMax)) {
    return invalid('cursor', ['cursor']);
  }
  if (explain !== undefined && typeof explain !== 'boolean') return invalid('explain', ['flag', explain]);
  const at = value['at'] === undefined ? ok(undefined) : checkMoment(value['at']);
  if (!at.ok) return at;
  if (at.value !== undefined && isSystem) return invalid('at', ['systemHistory']);
  const query: { -readonly [K in keyof Query]: Query[K] } = { tenantId: tenantId.value, table: name.value };
  if (where !== undefined) query.where = conditions.value;
  if (groupBy.value.length > 0) query.groupBy = groupBy.value;
  if (aggregates.value !== undefined) query.aggregates = aggregates.value;
  if (select.value !== undefined) query.select = select.value;
  if (orderBy.value !== undefined) query.orderBy = orderBy.value;
  if (limit.value !== undefined) query.limit = limit.value;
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
    // Only a getter or a proxy throws here, and neither is data.
    return invalid('', ['unreadable']);
  }
}
