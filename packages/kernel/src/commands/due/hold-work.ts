import type { HoldWork, KernelError } from '@kimberlite/language';
import { changeTenant } from '../../draft/change-tenant.ts';
import type { Draft } from '../../draft/draft.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';

export function applyHoldWork(draft: Draft, { tenantId, held }: HoldWork): KernelError | undefined {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  changeTenant(draft, tenantId, { heldAt: held ? draft.timestamp : null });
  // Wake the action dispatcher, which does not check a held tenant again by itself.
  draft.emit({ type: 'BroadcastMessage', topic: `actions/${tenantId}`, position: draft.position });
  return undefined;
}
