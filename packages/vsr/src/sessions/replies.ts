import { op as toOp, type Timestamp } from '@kimberlite/base';
import { notify } from '../core/send.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import type { Outcome } from './state.ts';

export function replySession<S>(r: Replica<S>, request: ClientRequest): void {
  const entry = r.clientTable.sessions.get(request.client);
  if (entry !== undefined) notify(r, request.client, { type: 'registered', session: entry.session });
}

export function replyOutcome<S>(r: Replica<S>, request: ClientRequest, outcome: Outcome, reply?: Uint8Array): void {
  const { client, session, number } = request;
  const { op, timestamp } = outcome;
  const body = reply ?? r.machine.restoreReply?.(outcome.body) ?? outcome.body;
  notify(r, client, { type: 'outcome', session, number, op: toOp(op), timestamp: timestamp as Timestamp, body });
}
