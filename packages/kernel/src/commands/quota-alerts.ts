import type { LoggedCommand } from '../command.ts';
import type { Draft } from '../state/draft.ts';
import { windowTenant } from '../state/idempotency.ts';
import { quotaMarkShare } from '../limits.ts';
import { effectiveBudgetBytes, type TenantState } from '../state/state.ts';

// People are told before there is no room, not when: once, by the command with which the use goes past the mark.

const passes = (before: number, after: number, limit: number | null): boolean =>
  limit !== null && before < limit * quotaMarkShare && after >= limit * quotaMarkShare;

/** Whether people have been told already, or are to be now. */
export const isBudgetNearlyUsed = (draft: Draft): boolean =>
  draft.usedBytes >= effectiveBudgetBytes(draft) * quotaMarkShare;

export function alertOfBudget(draft: Draft): void {
  const use = `${draft.usedBytes} of ${effectiveBudgetBytes(draft)} bytes`;
  const message = `the cluster uses ${use}: delete rows, or raise the budget with SetBudget`;
  draft.emit({ type: 'TriggerAlert', alert: 'BudgetNearlyUsed', message });
}

/**
 * What a tenant had in use before a command, of what it may have. Of one that is given other quotas 0, so that they are
 * compared with all it uses.
 */
interface Use {
  usedBytes: number;
  rows: number;
  tables: number;
}

/** One for all commands, each of which writes it anew. */
const before: Use = { usedBytes: 0, rows: 0, tables: 0 };

const tenantOf = (draft: Draft, command: LoggedCommand) => draft.tenant(windowTenant(command));

/** Before a command is applied. */
export const noteUse = (draft: Draft, command: LoggedCommand): void => note(tenantOf(draft, command));

function note(tenant: TenantState | undefined): void {
  before.usedBytes = tenant?.usedBytes ?? 0;
  before.rows = tenant?.rows ?? 0;
  before.tables = tenant?.tables ?? 0;
}

/** After it was. */
export function alertOfUse(draft: Draft, command: LoggedCommand): void {
  const tenant = command.type === 'SetQuota' ? draft.tenant(command.tenantId) : tenantOf(draft, command);
  if (tenant !== undefined) compare(draft, tenant, draft.session);
}

/** Does unfinished work of a tenant. Whoever sent the command that it goes with may have nothing to do with it. */
export function alertOfWork(draft: Draft, tenantId: number, work: () => void): void {
  note(draft.tenant(tenantId));
  work();
  compare(draft, draft.ownTenant(tenantId), 0);
}

/** `session`: of the client that is told; 0: none. */
function compare(draft: Draft, tenant: TenantState, session: number): void {
  const { tenantId, usedBytes, quotaBytes, rows, quotaRows, tables, quotaTables } = tenant;
  const tell = (use: string): void => emitQuotaAlert(draft, session, tenantId, `tenant ${tenantId} uses ${use}`);
  if (passes(before.usedBytes, usedBytes, quotaBytes)) tell(`${usedBytes} of its ${quotaBytes} bytes`);
  if (passes(before.rows, rows, quotaRows)) tell(`${rows} of its ${quotaRows} rows`);
  if (passes(before.tables, tables, quotaTables)) tell(`${tables} of its ${quotaTables} tables`);
}

/** Those who run the cluster, and the client that came so far: it can do something about it. */
export function emitQuotaAlert(draft: Draft, session: number, tenantId: number, message: string): void {
  const { position } = draft;
  draft.emit({ type: 'TriggerAlert', alert: 'QuotaNearlyUsed', message });
  if (session > 0) draft.emit({ type: 'SendMessage', tenantId, session, position, notice: 'QuotaNearlyUsed', message });
}
