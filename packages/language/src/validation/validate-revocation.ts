import { err, isNatural, isWellFormed, ok, type Result, utf8Length } from '@kimberlite/base';
import type { RevokeTokens } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { revokedNameBytesMax } from '../limits/limits.ts';
import { invalidCommand } from '../rejections/invalid-input.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import { checkWhole, invalid, type Unknowns } from './validate-value.ts';

export const isRevocable = (value: unknown): value is string =>
  typeof value === 'string' && value !== '' && isWellFormed(value) && utf8Length(value) <= revokedNameBytesMax;

export function checkRevokeTokens(
  value: Unknowns,
  common: { readonly idempotencyId?: string },
): Result<RevokeTokens, KernelError> {
  const { tokenId, subject, forTenant, expiresAt = null } = value;
  if ((tokenId === undefined) === (subject === undefined)) {
    return err(invalidCommand('', 'RevokeTokens needs either tokenId or subject; specify exactly one'));
  }
  const [kind, claim] = tokenId === undefined ? (['subject', 'sub'] as const) : (['tokenId', 'jti'] as const);
  // The message omits the value, which may be a whole token passed by mistake.
  if (!isRevocable(value[kind])) {
    const rule = `must be well-formed text of 1 to ${revokedNameBytesMax} UTF-8 bytes`;
    return err(invalidCommand(kind, `${rule}; use the token's ${claim} claim`));
  }
  if (forTenant !== undefined && tokenId !== undefined)
    return err(invalidCommand('forTenant', 'needs subject; a token id names one token, whatever its tenant'));
  const tenant = forTenant === undefined ? undefined : checkWhole(forTenant, 'forTenant', 1, Number.MAX_SAFE_INTEGER);
  if (tenant?.ok === false) return tenant;
  const command: RevokeTokens = {
    type: 'RevokeTokens',
    [kind]: value[kind],
    ...(tenant && { forTenant: tenant.value }),
    ...common,
  };
  if (expiresAt === null) return ok(command);
  const time = typeof expiresAt === 'string' ? parseIsoTimestamp(expiresAt) : expiresAt;
  return isNatural(time) ? ok({ ...command, expiresAt: time + 0 }) : invalid('expiresAt', ['expiresAt', expiresAt]);
}
