import { err, isNatural, isWellFormed, ok, type Result, utf8Length } from '@kimberlite/base';
import type { RevokeTokens, SignOut } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { revokedNameBytesMax, signOutSessionsMax } from '../limits/limits.ts';
import { invalidCommand } from '../rejections/invalid-input.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import type { Given } from './validate-row-command.ts';
import { checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';

export const isRevocable = (value: unknown): value is string =>
  typeof value === 'string' && value !== '' && isWellFormed(value) && utf8Length(value) <= revokedNameBytesMax;

/** The hash of a subject, and the tenant for which it is revoked. */
export const scopedSubjectForm = /^[0-9a-f]{32}\/(?:all|[1-9]\d{0,15})$/;

/**
 * The error for an invalid token id or subject. It does not quote the value, which may be a whole token passed by
 * mistake.
 */
function notRevocable(path: string, claim: string): Result<never, KernelError> {
  const rule = `must be well-formed text of 1 to ${revokedNameBytesMax} UTF-8 bytes`;
  return err(invalidCommand(path, `${rule}; use the token's ${claim} claim`));
}

export function checkRevokeTokens(
  value: Unknowns,
  common: { readonly idempotencyId?: string },
): Result<RevokeTokens, KernelError> {
  const { tokenId, subject, forTenant, expiresAt = null } = value;
  if ((tokenId === undefined) === (subject === undefined)) {
    return err(invalidCommand('', 'RevokeTokens needs either tokenId or subject; specify exactly one'));
  }
  const [kind, claim] = tokenId === undefined ? (['subject', 'sub'] as const) : (['tokenId', 'jti'] as const);
  if (!isRevocable(value[kind])) {
    return notRevocable(kind, claim);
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

export function checkSignOut(value: Unknowns, given: Given): Result<SignOut, KernelError> {
  const tenantId = checkTenantId(given.tenantId ?? value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const command: { -readonly [Name in keyof SignOut]: SignOut[Name] } = {
    type: 'SignOut',
    tenantId: tenantId.value,
    ...given,
  };
  const { subject, sessions } = value;
  if ((subject === undefined) === (sessions === undefined))
    return err(invalidCommand('', 'SignOut needs either subject or sessions; specify exactly one'));
  if (sessions === undefined) {
    if (!isRevocable(subject)) return notRevocable('subject', 'sub');
    command.subject = subject;
  } else {
    if (!Array.isArray(sessions) || sessions.length > signOutSessionsMax)
      return err(invalidCommand('sessions', `must be a list of at most ${signOutSessionsMax} sessions`));
    const wrong = sessions.findIndex((session) => !isRevocable(session));
    if (wrong >= 0) return notRevocable(`sessions[${wrong}]`, 'sid');
    command.sessions = sessions;
  }
  for (const name of ['at', 'ttlMs'] as const) {
    if (value[name] === undefined) continue;
    const checked = checkWhole(value[name], name, 0, Number.MAX_SAFE_INTEGER);
    if (!checked.ok) return checked;
    command[name] = checked.value;
  }
  return ok(command);
}
