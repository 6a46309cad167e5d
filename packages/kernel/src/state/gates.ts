import type { KernelError } from '@kimberlite/language';
import { tenantKey } from '@kimberlite/language/packed';
import { tenantMoved } from '../rejections/reject-move.ts';
import type { KernelState, TenantState } from './state.ts';

// What a move or a freeze keeps a tenant from doing.

/** Whether the cluster holds the tenant's data without serving it. */
export const isAway = ({ move }: Pick<TenantState, 'move'>): boolean => move !== null && move.phase !== 'leaving';

/** `TenantMoved`, if another cluster serves the tenant or is about to. */
export function movedProblem({ moves }: Pick<KernelState, 'moves'>, tenantId: number): KernelError | undefined {
  const record = moves.size === 0 ? undefined : moves.get(tenantKey(tenantId));
  if (record?.cluster == null || record.phase === 'leaving' || record.phase === 'arrived') return undefined;
  return tenantMoved(tenantId, record.cluster, record.endpoints);
}

/**
 * The log time before which no timer, expiry or action of the tenant starts. It is infinite if only a command ends the
 * wait.
 */
export function heldUntil(tenant: TenantState | undefined): number {
  if (tenant === undefined) return 0;
  return tenant.isFrozen || isAway(tenant) ? Number.POSITIVE_INFINITY : (tenant.move?.fencedUntil ?? 0);
}

/**
 * Whether an operator holds the tenant's timers and started actions. Its rows still expire, so that locks keep working.
 */
export const isWorkHeld = (tenant: TenantState | undefined): boolean => tenant !== undefined && tenant.heldAt !== null;

/**
 * Whether a move forbids trimming the tenant's history and remembered outcomes. They must not change while the source
 * and the target cluster compare their copies.
 */
export const isCompared = (tenant: Pick<TenantState, 'move'> | undefined, timestamp: number): boolean =>
  tenant?.move != null && (isAway(tenant) || (tenant.move.fencedUntil ?? 0) > timestamp);
