import type { Caller, ClientId, Result } from '@kimberlite/base';
import { isBackupRead, type Replica, settledView } from '@kimberlite/vsr';
import type { ClientMessage, ServerMessage } from '@kimberlite/wire';
import type { Credentials } from './access-guard.ts';
import type { CallDenial } from './call-tokens.ts';
import type { RefusalCause } from './message-checks.ts';

/** A request or a query that a node makes for a caller. It counts as a connection that closes with the reply. */
export interface SingleCall {
  readonly client: ClientId;
  /** The latest view that the sending node knows. */
  readonly view: number;
  readonly login: Result<Credentials | undefined, CallDenial>;
  readonly message: Extract<ClientMessage, { readonly type: 'request' | 'query' }>;
  /** The bytes that wait to be sent on the link that will carry the reply. */
  readonly unreadBytes?: (() => number) | undefined;
  /** Called once, from a later flush. A `view` or an `error` means that the outcome of a request is unknown. */
  readonly replied: (messages: readonly ServerMessage[]) => void;
}

/**
 * Why this replica would refuse the call or leave it unanswered, or null. Checking first keeps such a call from
 * counting towards its caller's limits.
 */
export function whyNotHere<State>(
  replica: Replica<State> | undefined,
  { message, view }: SingleCall,
): RefusalCause | null {
  if (replica?.shutdown.stopping === true) return { reason: 'stopping', retryAfterMs: 0 };
  if (message.type === 'query' && message.query.level.type !== 'linearizable') return null;
  if (message.type === 'query' && replica?.view === view && isBackupRead(replica, message.query)) return null;
  // Refuse if this replica is not the serving primary, or if the sender's view is outdated. The refusal names the view,
  // so the sending node learns the primary even if its own replica has stalled.
  if (replica?.intake.serving !== true || view < settledView(replica).view)
    return { reason: 'not-primary', retryAfterMs: 0 };
  const mayLackSession = message.type === 'request' && replica.applied < message.request.session;
  return mayLackSession ? { reason: 'recovering', retryAfterMs: 0 } : null;
}

/**
 * Turns "overloaded" into a final error for a visitor or a token per call. Such a call would hold its node's capacity
 * while it waited to retry.
 */
export function withoutWaiting(refusal: RefusalCause, caller: Caller | undefined): RefusalCause {
  const fails = refusal.reason === 'overloaded' && (caller?.isVisitor ?? caller?.isPerCall) === true;
  return fails ? { ...refusal, reason: 'denied', code: 'Overloaded' } : refusal;
}

/**
 * Picks the messages that answer this call. Replies to other requests of the session are dropped, because they may
 * belong to another caller.
 */
export function endOf({ message: asked }: SingleCall, messages: readonly ServerMessage[]): readonly ServerMessage[] {
  const own = messages.filter((message) => {
    if (asked.type === 'query') return message.type === 'reply';
    if (message.type !== 'reply') return message.type === 'view';
    const { reply } = message;
    if (reply.type === 'evicted') return reply.session === asked.request.session;
    return asked.request.number === ('number' in reply ? reply.number : 0);
  });
  if (own.length < 2) return own;
  const find = (type: string) => own.find((message) => message.type === 'reply' && message.reply.type === type);
  const success = find('outcome') ?? find('registered');
  // If the session was evicted, pass on any refusal too, because it proves that the request has not run.
  const failures = [find('refused'), find('evicted')].filter((message) => message !== undefined);
  return success === undefined ? (failures.length > 0 ? failures : own.slice(0, 1)) : [success];
}
