import type { Caller } from '../caller.ts';

/**
 * The tenant and caller to which fair scheduling charges some work. Both keys are compared by identity. Equal caller
 * keys in different tenants are different accounts.
 */
export interface Account<Tenant = unknown, Key = unknown> {
  readonly tenant: Tenant;
  readonly caller: Key;
}

const subjectOf = (caller: Caller | undefined): string | undefined =>
  caller?.subject == null ? undefined : `${caller.issuer ?? ''}\n${caller.subject}`;

/**
 * The key that identifies a caller for fair scheduling: its `account` if set, else its token's subject, so that all its
 * connections count together. With neither, the key is `otherwise`, such as the client's id.
 */
export const callerKey = (caller: Caller | undefined, otherwise: string): string =>
  caller?.account ?? subjectOf(caller) ?? otherwise;

const keys = new WeakMap<Caller, string>();

/**
 * A map key for per-caller limits, made of the tenant and the subject. Tokens without a subject share one key per
 * tenant and issuer.
 */
export function subjectKey(caller: Caller): string {
  let key = keys.get(caller);
  if (key === undefined) keys.set(caller, (key = `${caller.tenantId} ${subjectOf(caller) ?? caller.issuer}`));
  return key;
}

/**
 * The account to charge for a caller's work. All visitors count as one tenant, because they can name any tenant and
 * must not crowd out its users. A caller without a tenant is identified by `source`.
 */
export function accountOf(
  caller: Caller | undefined,
  source: unknown,
  tenantId: Caller['tenantId'] = caller?.tenantId ?? 'all',
): Account {
  const tenant = caller?.isVisitor === true ? 'visitors' : tenantId;
  return { tenant, caller: (tenant !== 'all' && callerKey(caller, '')) || source };
}
