import { workKinds } from '@kimberlite/adapter';
import { err, ok, type Result } from '@kimberlite/base';
import type { KernelState, TenantState } from '@kimberlite/kernel';
import type { NodeTenants, TenantLoad, TenantReport, TenantSort } from '@kimberlite/wire';
import type { UsageLedger } from './usage-ledger.ts';

const limits = { usual: 100, max: 10_000 } as const;

const ascendingSorts: readonly TenantSort[] = ['tenantId', 'name', 'state'];
const sorts: readonly TenantSort[] = [
  ...ascendingSorts,
  'calls',
  'errors',
  'misses',
  'time',
  ...workKinds,
  'rows',
  'usedBytes',
];

const nowhere: readonly string[] = [];

function stateOf(tenant: TenantState | undefined, move: TenantState['move']): string {
  if (move === null) return tenant?.isFrozen ? 'frozen' : 'active';
  return tenant?.isFrozen ? `${move.phase}, frozen` : move.phase;
}

const reportOf = (
  tenantId: number,
  tenant: TenantState | undefined,
  move: TenantState['move'],
  load: TenantLoad,
): TenantReport => ({
  tenantId,
  name: tenant?.name ?? '',
  state: stateOf(tenant, move),
  endpoints: move?.endpoints ?? nowhere,
  rows: tenant?.rows ?? 0,
  usedBytes: tenant?.usedBytes ?? 0,
  calls: load.calls,
  errors: load.errors,
  misses: load.misses,
  time: load.time,
  write: load.write,
  query: load.query,
  function: load.function,
  live: load.live,
  timer: load.timer,
});

/** The tenants whose data this cluster holds. It reads nothing from the disk. */
export function presentTenants(state: KernelState, ledger: UsageLedger, nowMs: number): TenantReport[] {
  const reports: TenantReport[] = [];
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    const tenant = at.value;
    reports.push(reportOf(tenant.tenantId, tenant, tenant.move, ledger.loadOf(tenant.tenantId, nowMs)));
  }
  return reports;
}

export function movedTenants(state: KernelState, ledger: UsageLedger, nowMs: number): TenantReport[] {
  const reports: TenantReport[] = [];
  for (const at = state.moves.ascend(); at.key !== undefined; at.next()) {
    const move = at.value;
    if (move.phase === 'moved')
      reports.push(reportOf(move.tenantId, undefined, move, ledger.loadOf(move.tenantId, nowMs)));
  }
  return reports;
}

function readCount(query: URLSearchParams, name: string, otherwise: number, max: number): Result<number, string> {
  const text = query.get(name) ?? String(otherwise);
  return /^\d+$/.test(text) && Number(text) <= max
    ? ok(Number(text))
    : err(`${name} is ${JSON.stringify(text)}; use a whole number from 0 to ${max}`);
}

/** Searches, sorts and cuts the reports as the parameters of `GET /tenants` ask. */
export function pageOf(
  reports: readonly TenantReport[],
  query: URLSearchParams,
): Result<Omit<NodeTenants, 'replica'>, string> {
  const sort = sorts.find((each) => each === (query.get('sort') ?? 'time'));
  if (sort === undefined) return err(`sort is ${JSON.stringify(query.get('sort'))}; use one of ${sorts.join(', ')}`);
  const order = query.get('order') ?? (ascendingSorts.includes(sort) ? 'asc' : 'desc');
  if (order !== 'asc' && order !== 'desc') return err(`order is ${JSON.stringify(order)}; use asc or desc`);
  const limit = readCount(query, 'limit', limits.usual, limits.max);
  if (!limit.ok) return limit;
  const offset = readCount(query, 'offset', 0, Number.MAX_SAFE_INTEGER);
  if (!offset.ok) return offset;
  const text = query.get('search')?.trim().toLowerCase() ?? '';
  const matches = ({ tenantId, name, state }: TenantReport): boolean =>
    text === '' || String(tenantId) === text || name.toLowerCase().includes(text) || state.split(', ').includes(text);
  const sign = order === 'asc' ? 1 : -1;
  const found = reports
    .filter(matches)
    .map((report) => ({ report, key: sort === 'name' ? report.name.toLowerCase() : report[sort] }))
    .sort((a, b) => (a.key < b.key ? -sign : a.key > b.key ? sign : a.report.tenantId - b.report.tenantId));
  const page = found.slice(offset.value, offset.value + limit.value);
  return ok({ total: found.length, tenants: page.map(({ report }) => report) });
}
