import { ok, type Result } from '@kimberlite/base';
import type { ClaimKey } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { checkIdempotencyId, checkTitle, checkWhole, type Unknowns } from './validate-value.ts';

export function checkClaimKey(value: Unknowns): Result<ClaimKey, KernelError> {
  const tenantId = checkWhole(value['tenantId'], 'tenantId', 0, Number.MAX_SAFE_INTEGER);
  if (!tenantId.ok) return tenantId;
  const id = checkIdempotencyId(value['idempotencyId']);
  if (!id.ok) return id;
  const fingerprint = checkTitle(value['fingerprint'], 'fingerprint');
  if (!fingerprint.ok) return fingerprint;
  const claim: ClaimKey = {
    type: 'ClaimKey',
    tenantId: tenantId.value,
    idempotencyId: id.value,
    fingerprint: fingerprint.value,
  };
  if (value['firstCommandHash'] === undefined) return ok(claim);
  const hash = checkTitle(value['firstCommandHash'], 'firstCommandHash');
  return hash.ok ? ok({ firstCommandHash: hash.value, ...claim }) : hash;
}
