import { Digest, tenantKey } from '@kimberlite/language/packed';
import { digestEntity, part } from '../rows/entry-hash.ts';
import { tenantPlain } from '../state/entry-digest.ts';
import type { TenantState } from '../state/state.ts';
import type { Draft } from './draft.ts';
import { moveTurn, turnKey } from './expiry.ts';

const entity = new Digest();

/** Changes a tenant's hashed entry. It may grow by a few bytes, which needs no free budget. */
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
