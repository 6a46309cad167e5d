import {
  type ClientId,
  replicaId,
  type ReplicaId,
  type RequestNumber,
  type SessionNumber,
  type View,
  view as toView,
} from '@kimberlite/base';
import type { ClientReply, Refusal, RefusalReason } from '../protocol/client-messages.ts';
import type { Message } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { assertMaySend } from './assert-may-send.ts';
import { otherReplicas, primaryOf } from './role.ts';

// Emits messages to peers and replies to clients.

export function send<S>(r: Replica<S>, to: number, message: Message): void {
  assertMaySend(r, message);
  if (to !== r.self) r.out.push({ type: 'send-message', to: replicaId(to), message });
}

export function broadcast<S>(r: Replica<S>, message: Message): void {
  assertMaySend(r, message);
  const to = otherReplicas(r);
  if (to.length > 0) r.out.push({ type: 'broadcast', to, message });
}

export function notify<S>(r: Replica<S>, client: ClientId, reply: ClientReply): void {
  r.out.push({ type: 'notify-client', client, reply });
}

/**
 * The view and primary to direct clients to. It is the durable log view: a quorum has entered it, so no lower view can
 * commit. A view that was only entered may never form, and a client waiting for its primary would ignore the one that
 * is serving.
 */
export function settledView<S>(r: Replica<S>): { readonly view: View; readonly primary: ReplicaId } {
  const view = toView(r.durable.logView);
  return { view, primary: primaryOf(r, view) };
}

export function refusal<S>(r: Replica<S>, reason: RefusalReason, message?: string): Refusal {
  const base = { reason, retryAfterMs: r.timing.retryAfterMs, ...settledView(r) };
  return message === undefined ? base : { ...base, message };
}

export function refuseRequest<S>(
  r: Replica<S>,
  request: { readonly client: ClientId; readonly session: SessionNumber; readonly number: RequestNumber },
  reason: RefusalReason,
  message?: string,
): void {
  const { client, session, number } = request;
  notify(r, client, { type: 'refused', session, number, refusal: refusal(r, reason, message) });
}

export function refuseQuery<S>(
  r: Replica<S>,
  query: { readonly client: ClientId; readonly query: number },
  reason: RefusalReason,
): void {
  notify(r, query.client, { type: 'query-refused', query: query.query, refusal: refusal(r, reason) });
}
