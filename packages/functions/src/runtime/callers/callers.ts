import { type Caller, roles, type SignIn } from '@kimberlite/base';
import { isRevoked, isSignedOut, type KernelState } from '@kimberlite/kernel';
import type { CallerOrVisitor } from '../../context.ts';
import { withClaims } from './claims.ts';

// Determines who a call is from, and whether that caller's role allows the function. The token's tenant and its
// `tables` list were already checked when the node admitted the request.

/** The part of a definition that says who may call it. */
export interface Guarded {
  readonly role: Caller['role'] | 'timer' | 'internal';
  readonly public?: boolean;
}

export const timerCaller: CallerOrVisitor = Object.freeze({ id: 'timer', role: 'timer', issuer: null });
const visitor: CallerOrVisitor = Object.freeze({ id: 'anonymous', role: 'visitor', issuer: null });

const shownCallers = new WeakMap<SignIn, CallerOrVisitor>();

export function callerOf(holder: Caller | undefined): CallerOrVisitor {
  if (holder?.isVisitor === true) return visitor;
  const role = holder?.internalRole ?? holder?.role ?? 'admin';
  const signIn = holder?.signIn;
  const known = signIn && shownCallers.get(signIn);
  if (known?.role === role) return known;
  const caller = { id: holder?.subject ?? 'anonymous', role, issuer: holder?.issuer ?? null };
  if (signIn === undefined) return Object.freeze(caller);
  const shown = Object.freeze(withClaims(caller, signIn.claims));
  shownCallers.set(signIn, shown);
  return shown;
}

export const readsAllTables = (holder: Caller | undefined): boolean =>
  holder === undefined || (holder.role !== 'call' && holder.tables === null);

/** Whether an action or a route makes the call. */
export const isInternal = (holder: Caller | undefined): boolean => holder?.internalRole !== undefined;

/**
 * Whether this state has revoked a token that came with a single call. Admission has checked the token, but the call
 * may have waited since.
 */
export const isRevokedIn = (state: KernelState, holder: Caller | undefined): boolean =>
  holder?.isPerCall === true && (isRevoked(state, holder) || isSignedOut(state, holder.signIn));

export function mayCall({ role }: CallerOrVisitor, definition: Guarded): boolean {
  const needed = definition.role;
  if (role === 'timer' || needed === 'timer' || needed === 'internal') return role === 'timer';
  return role === 'visitor' ? definition.public === true : roles.indexOf(role) >= roles.indexOf(needed);
}

const reservations: Readonly<Partial<Record<Guarded['role'], string>>> = {
  timer: 'is only for timers',
  internal: 'is only for actions, routes and timers',
};

/** Why the caller may not call the function, or null. */
export function denialOf(name: string, caller: CallerOrVisitor, definition: Guarded): string | null {
  if (mayCall(caller, definition)) return null;
  const needed = reservations[definition.role] ?? `needs a token with the ${definition.role} role`;
  const found = caller.role === 'visitor' ? 'this call has no token' : `this token has the ${caller.role} role`;
  return `the function "${name}" ${needed}, but ${found}`;
}

/**
 * What a caller's idempotency keys are hashed with, or null to use them as they are. Users have keys of their own, so
 * that one can neither read nor block another's outcome. Tokens without a subject share by role. Visitors share too,
 * because a retry may come from another address.
 */
export function keyOwnerOf(holder: Caller | undefined): readonly unknown[] | null {
  if (holder?.isVisitor === true) return ['visitor'];
  const { issuer = null, subject = null, role = 'admin' } = holder ?? {};
  if (isInternal(holder)) return ['internal', issuer, subject];
  return subject === null && role === 'admin' ? null : [issuer, subject ?? { role }];
}

/**
 * A separate owner for the idempotency keys of an action or a route whose caller's id is ambiguous, and otherwise null.
 * Handlers see the id `anonymous` for visitors and for tokens without a subject, and `timer` for timers, but a real
 * token may have either as its subject.
 */
export function separateKeyOwnerOf(holder: Caller | undefined): readonly unknown[] | null {
  if (holder?.internalRole === undefined) return null;
  const { issuer, subject, internalRole: role, lacksSubject } = holder;
  if (subject !== visitor.id && subject !== timerCaller.id) return null;
  return ['run', issuer, lacksSubject === true || role === 'visitor' || role === 'timer' ? { role } : subject];
}
