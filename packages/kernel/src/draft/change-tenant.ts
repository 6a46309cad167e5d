import { Digest, tenantKey } from '@kimberlite/language/packed';
import { digestEntity, part } from '../rows/entry-hash.ts';
import { tenantPlain } from '../state/entry-digest.ts';
import type { TenantState } from '../state/state.ts';
import type { Draft } from './draft.ts';
import { moveTurn, turnKey } from './expiry.ts';

const entity = new Digest();

/**
 * Sets fields of a tenant, and updates the state hash. The tenant's entry may grow by a few bytes, which is allowed
 * even if the budget is full.
 */
export function changeTenant(draft: Draft, tenantId: number, fields: Partial<TenantState>): undefined {
  const turn = turnKey(draft, tenantId);
  const tenant = draft.ownTenant(tenantId);
  const key = tenantKey(tenantId);
  const bytesBefore = digestEntity(entity, part.tenant, key, tenantPlain(tenant));
  draft.digest.subtract(entity);
  Object.assign(tenant, fields);
  draft.count(0, digestEntity(entity, part.tenant, key, tenantPlain(tenant)) - bytesBefore);
  draft.digest.add(entity);
  if (moveTurn(draft, tenantId, turn)) draft.context.timerMoved = true;
}
