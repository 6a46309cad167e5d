import { failedActions } from '@kimberlite/client/internal';
import { hasCode, type Reader } from '../data/reader.ts';

/** Tenants whose actions are counted at once. */
const tenantsAtOnce = 16;

export interface FailureCounts {
  readonly tenantId: number;
  readonly name: string;
  readonly heldAt: number | null;
  readonly failedTimers: number;
  readonly retryingTimers: number;
  readonly failedActions: number;
}

type TenantRow = Omit<FailureCounts, 'failedActions'>;

export const totalOf = (counts: FailureCounts): number =>
  counts.failedTimers + counts.retryingTimers + counts.failedActions;

/** Counts the failed timers and actions of one tenant, or of all tenants if `tenantId` is 0. */
export async function countFailures(reader: Reader, tenantId: number, signal: AbortSignal): Promise<FailureCounts[]> {
  const select = ['tenantId', 'name', 'heldAt', 'failedTimers', 'retryingTimers'];
  const withActions = async (tenant: TenantRow): Promise<FailureCounts> => {
    const query = {
      tenantId: tenant.tenantId,
      table: '$actions',
      where: failedActions(),
      aggregates: { rows: 'count' },
    } as const;
    const result = await reader.query(query, signal).catch((error: unknown) => {
      if (hasCode(error, 'TenantNotFound')) return null;
      throw error;
    });
    return { ...tenant, failedActions: Number(result?.rows[0]?.['rows'] ?? 0) };
  };
  const counts: FailureCounts[] = [];
  let cursor: string | undefined;
  do {
    const page = await reader.query({ tenantId, table: '$tenants', select, ...(cursor && { cursor }) }, signal);
    const left = [...page.rows] as unknown as TenantRow[];
    while (left.length > 0) counts.push(...(await Promise.all(left.splice(0, tenantsAtOnce).map(withActions))));
    cursor = page.cursor;
  } while (cursor !== undefined);
  return counts;
}
