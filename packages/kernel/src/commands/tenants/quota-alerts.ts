import { quotaMarkShare } from '@kimberlite/language';
import type { Draft } from '../../draft/draft.ts';
import { effectiveBudgetBytes, type TenantState } from '../../state/state.ts';

// Warns before a quota or the budget runs out. Only the command that crosses `quotaMarkShare` raises the alert.

const passes = (before: number, after: number, limit: number | null): boolean =>
  limit !== null && before < limit * quotaMarkShare && after >= limit * quotaMarkShare;

export const isBudgetNearlyUsed = (draft: Draft): boolean =>
  draft.usedBytes >= effectiveBudgetBytes(draft) * quotaMarkShare;

export function alertOfBudget(draft: Draft): void {
  const use = `${draft.usedBytes} of ${effectiveBudgetBytes(draft)} bytes`;
  const message = `the cluster uses ${use}: delete rows, or raise the budget with SetBudget`;
  draft.emit({ type: 'TriggerAlert', alert: 'BudgetNearlyUsed', message });
}

/**
 * A tenant's usage before a command. It is 0 for SetQuota, so that a new quota that is already nearly used raises an
 * alert.
 */
interface Use {
  usedBytes: number;
  rows: number;
  tables: number;
}

/** Reused by every command. */
const before: Use = { usedBytes: 0, rows: 0, tables: 0 };

/** Records the tenant's usage before a command is applied, for `alertOfUse` to compare with. */
export function noteUse(tenant: TenantState | undefined): void {
  before.usedBytes = tenant?.usedBytes ?? 0;
  before.rows = tenant?.rows ?? 0;
  before.tables = tenant?.tables ?? 0;
}

/**
 * Emits an alert for each quota whose warning level the tenant has passed since `noteUse`. Call it after applying the
 * command.
 */
export function alertOfUse(draft: Draft, tenantId: number): void {
  const tenant = draft.tenant(tenantId);
  if (tenant !== undefined && (tenant.quotaBytes ?? tenant.quotaRows ?? tenant.quotaTables) !== null)
    compare(draft, tenant, draft.session);
}

/**
 * Runs a tenant's background work, and alerts the operator if that passes a quota's warning level. No client is
 * notified, because the current command may belong to another tenant.
 */
export function alertOfWork(draft: Draft, tenantId: number, work: () => void): void {
  noteUse(draft.tenant(tenantId));
  work();
  compare(draft, draft.ownTenant(tenantId), 0);
}

/**
 * Emits an alert for each quota whose warning level the tenant has just passed. `session` is the client to notify, or 0
 * for none.
 */
function compare(draft: Draft, tenant: TenantState, session: number): void {
  const { tenantId, usedBytes, quotaBytes, rows, quotaRows, tables, quotaTables } = tenant;
  const alert = (use: string): void => emitQuotaAlert(draft, session, tenantId, `tenant ${tenantId} uses ${use}`);
  if (passes(before.usedBytes, usedBytes, quotaBytes)) alert(`${usedBytes} of its ${quotaBytes} bytes`);
  if (passes(before.rows, rows, quotaRows)) alert(`${rows} of its ${quotaRows} rows`);
  if (passes(before.tables, tables, quotaTables)) alert(`${tables} of its ${quotaTables} tables`);
}

/** Alerts the operator, and notifies the client whose command crossed the mark. */
export function emitQuotaAlert(draft: Draft, session: number, tenantId: number, message: string): void {
  const { position } = draft;
  draft.emit({ type: 'TriggerAlert', alert: 'QuotaNearlyUsed', message });
  if (session > 0) draft.emit({ type: 'SendMessage', tenantId, session, position, notice: 'QuotaNearlyUsed', message });
}
