import type { Caller } from '../caller.ts';

/** Whose turn or share some work takes. The keys are compared by identity, and a caller's key counts only within its tenant. */
export interface Account<Tenant = unknown, Key = unknown> {
  readonly tenant: Tenant;
  readonly caller: Key;
}

/** Identifies a token's subject across its connections. A caller without one is identified by `otherwise`, such as its client. */
export const callerKey = (caller: Caller | undefined, otherwise: string): string =>
  caller?.account ?? (caller?.subject == null ? otherwise : `${caller.issuer ?? ''}\n${caller.subject}`);

const keys = new WeakMap<Caller, string>();

/** Equal for all tokens of one subject in one tenant. */
export function subjectKey(caller: Caller): string {
  let key = keys.get(caller);
  if (key === undefined) keys.set(caller, (key = JSON.stringify([caller.tenantId, caller.issuer, caller.subject])));
  return key;
}
