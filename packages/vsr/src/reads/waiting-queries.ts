import { notify, refuseQuery } from '../core/send.ts';
import { branchState } from '../execution/branch.ts';
import type { ClientQuery, ClientRequest, RefusalReason } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { answer, refuseAnswers } from './answers.ts';
import type { Captured } from './state.ts';

// Queries (Table F): linearizable without a log write, by a confirmation round that starts after the query arrived.

export const requestKey = (of: { readonly client: string; readonly session: number }, number: number): string =>
  `${of.client}/${of.session}/${number}`;

export const captureState = <S>(r: Replica<S>): Captured<S> => ({
  state: r.state,
  op: r.applied,
  timestamp: r.execution.appliedTimestamp,
});

/** While ops are being applied: more may follow before there is an answer. */
function captureWhileApplying<S>(r: Replica<S>, op = r.applied): Captured<S> {
  const captured = { ...captureState(r), op };
  branchState(r);
  return captured;
}

/** Whether the request the query comes after has been applied. */
export function orderOf<S>(r: Replica<S>, query: ClientQuery): 'applied' | 'waits' | 'evicted' {
  if (query.after === 0) return 'applied';
  const entry = r.clientTable.sessions.get(query.client);
  if (entry === undefined || entry.session !== query.session) return r.applied >= query.session ? 'evicted' : 'waits';
  return query.after <= entry.executed || query.after < entry.floor ? 'applied' : 'waits';
}

/** Captures for the queries that come right after this request, before anything later of its session runs. */
export function captureAfterRequest<S>(r: Replica<S>, op: number, request: ClientRequest): void {
  if (r.reading.queriesAfter.size === 0) return;
  const key = requestKey(request, request.number);
  const waiting = r.reading.queriesAfter.get(key);
  if (waiting === undefined) return;
  r.reading.queriesAfter.delete(key);
  for (const sequence of waiting) {
    const q = r.reading.queries.get(sequence);
    if (q === undefined) continue;
    // The client may repeat the skipped request in a new session, and must then repeat the query after it.
    if (orderOf(r, q.query) === 'evicted') {
      r.reading.queries.delete(sequence);
      notify(r, q.query.client, { type: 'evicted', session: q.query.session });
      continue;
    }
    // An inherited op may have been acknowledged by the primary before: others may know of all that is in it.
    const isWhole = op >= q.needed && op > r.replication.inherited;
    const captured = isWhole ? captureWhileApplying(r, op) : null;
    if (captured === null) r.reading.queriesBehind.add(sequence);
    r.reading.queries.set(sequence, { ...q, ordered: true, captured });
  }
}

/**
 * Captures for the queries that only waited for this op. Before the next one is applied: that may already be a later
 * call of the same client, and a query sees none of those.
 */
export function captureAfterOp<S>(r: Replica<S>): void {
  for (const sequence of r.reading.queriesBehind) {
    const q = r.reading.queries.get(sequence);
    if (q === undefined) r.reading.queriesBehind.delete(sequence);
    else if (r.applied >= q.needed) {
      r.reading.queriesBehind.delete(sequence);
      r.reading.queries.set(sequence, { ...q, captured: captureWhileApplying(r) });
    }
  }
}

export function answerPositions<S>(r: Replica<S>): void {
  const position = r.machine.position(r.state);
  for (const [key, waiting] of r.reading.positionQueries) {
    if (position < waiting.position) continue;
    r.reading.positionQueries.delete(key);
    answer(r, waiting.query, captureState(r));
  }
}

/** Row "fail", the view was left: a read started in it does not complete in another (pitfall 13). */
export function refuseQueries<S>(r: Replica<S>, reason: RefusalReason): void {
  if (r.reading.queries.size > 0) r.mark('read-left-with-its-view');
  for (const [, q] of r.reading.queries) refuseQuery(r, q.query, reason);
  r.reading.queries.clear();
  r.reading.queriesAfter.clear();
  r.reading.queriesBehind.clear();
}

/** Those of every level: the state they would be answered from is in doubt. */
export function refuseEveryQuery<S>(r: Replica<S>, reason: RefusalReason): void {
  refuseQueries(r, reason);
  for (const { query } of r.reading.positionQueries.values()) refuseQuery(r, query, reason);
  r.reading.positionQueries.clear();
  refuseAnswers(r, reason);
}
