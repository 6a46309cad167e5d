import { type Caller, withoutToken } from '@kimberlite/base';
import type { CallerOrVisitor } from '../../context.ts';

interface Run {
  readonly job: { readonly tenantId: number; readonly caller: CallerOrVisitor; readonly address?: string | undefined };
  readonly holder?: Caller | undefined;
}

/**
 * Builds the `Caller` with which an action or a route calls functions, and which may call every function. `holder`, the
 * token's holder, is absent for a started action and for an unrestricted caller. `subject` is always the `caller.id`
 * that handlers see, because release 0.4.0 derives idempotency keys from it.
 */
export function runCaller({ job, holder }: Run, ignoresSignOut = false): Caller {
  const { id, role, issuer } = job.caller;
  const lacksSubject = holder === undefined ? id === 'anonymous' : holder.subject === null;
  const token = holder?.isPerCall === true ? holder : undefined;
  const { tokenId, issuedAtMs, expiresAtMs } = token ?? withoutToken;
  const caller: { -readonly [Name in keyof Caller]: Caller[Name] } = {
    role: 'admin',
    tables: null,
    // Keep `all`, because a revocation in any tenant must end a token that is valid for all tenants.
    tenantId: token?.tenantId === 'all' ? 'all' : job.tenantId,
    issuer,
    subject: id,
    internalRole: role,
    tokenId,
    // A token without a subject has the id "anonymous". Date it in the far future, so that revoking a real subject of
    // that name does not end it.
    issuedAtMs: token?.subject === null ? Number.MAX_SAFE_INTEGER : issuedAtMs,
    expiresAtMs,
  };
  if (lacksSubject) caller.lacksSubject = true;
  if ((lacksSubject || role === 'visitor') && job.address !== undefined) caller.account = job.address;
  if (token !== undefined) caller.isPerCall = true;
  if (token?.tables) caller.internalTables = token.tables;
  // To ignore a sign-out, clear the tenant of `signIn`: only the tenant named there can sign the token out.
  if (holder?.signIn) caller.signIn = ignoresSignOut ? { ...holder.signIn, tenantId: null } : holder.signIn;
  return caller;
}
