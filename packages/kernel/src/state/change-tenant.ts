import { tenantKey } from '../values/key.ts';
import { Digest } from './digest.ts';
import type { Draft } from './draft.ts';
import { digestEntity, part, tenantPlain } from './entry-digest.ts';
import type { TenantState } from './state.ts';

const entity = new Digest();

/** Changes fields of a tenant's hashed entry. It needs no free budget. */
export function changeTenant(draft: Draft, tenantId: number, fields: Partial<TenantState>): void {
  const tenant = draft.ownTenant(tenantId);
  const key = tenantKey(tenantId);
  const bytesBefore = digestEntity(entity, part.tenant, key, tenantPlain(tenant));
  draft.digest.subtract(entity);
  Object.assign(tenant, fields);
  draft.count(0, digestEntity(entity, part.tenant, key, tenantPlain(tenant)) - bytesBefore);
  draft.digest.add(entity);
}
