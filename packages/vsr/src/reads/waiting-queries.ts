import { notify, refuseQuery } from '../core/send.ts';
import { branchState } from '../execution/branch.ts';
import type { ClientQuery, ClientRequest, RefusalReason } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { answer, refuseAnswers } from './answers.ts';
import type { Captured } from './state.ts';

// Captures the state for waiting queries as ops are applied, and refuses queries that can no longer complete.

export const requestKey = (of: { readonly client: string; readonly session: number }, number: number): string =>
  `${of.client}/${of.session}/${number}`;

export const captureState = <S>(r: Replica<S>): Captured<S> => ({
  state: r.state,
  op: r.applied,
  timestamp: r.execution.appliedTimestamp,
  generation: r.segments.generation,
});

/** Captures and branches the state, because more ops may be applied before the answer. */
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

/** Captures the state for queries that follow this request, before a later request of the session runs. */
export function captureAfterRequest<S>(r: Replica<S>, op: number, request: ClientRequest): void {
  if (r.reading.queriesAfter.size === 0) return;
  const key = requestKey(request, request.number);
  const waiting = r.reading.queriesAfter.get(key);
  if (waiting === undefined) return;
  r.reading.queriesAfter.delete(key);
  for (const sequence of waiting) {
    const q = r.reading.queries.get(sequence);
    if (q === undefined) continue;
    // If the session was evicted, the request was skipped, so report the eviction instead of answering. The client may
    // repeat the request in a new session, and must then repeat the query after it.
    if (orderOf(r, q.query) === 'evicted') {
      r.reading.queries.delete(sequence);
      notify(r, q.query.client, { type: 'evicted', session: q.query.session });
      continue;
    }
    // Do not capture the state partway through an op inherited from an earlier view. The previous primary may have
    // replied to every request in that op, so a linearizable read must see them all.
    const isWhole = op >= q.needed && op > r.replication.inherited;
    const captured = isWhole ? captureWhileApplying(r, op) : null;
    if (captured === null) r.reading.queriesBehind.add(sequence);
    r.reading.queries.set(sequence, { ...q, ordered: true, captured });
  }
}

/**
 * Captures the state for queries that waited for this op. It must precede the next op, which may hold a later request
 * of the same client.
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

/** Refuses waiting linearizable queries. A read must not outlive its view, because round numbers restart. */
export function refuseQueries<S>(r: Replica<S>, reason: RefusalReason): void {
  if (r.reading.queries.size > 0) r.mark('read-left-with-its-view');
  for (const [, q] of r.reading.queries) refuseQuery(r, q.query, reason);
  r.reading.queries.clear();
  r.reading.queriesAfter.clear();
  r.reading.queriesBehind.clear();
}

/** Refuses waiting queries of every level, because the state is no longer trusted. */
export function refuseEveryQuery<S>(r: Replica<S>, reason: RefusalReason): void {
  refuseQueries(r, reason);
  for (const { query } of r.reading.positionQueries.values()) refuseQuery(r, query, reason);
  r.reading.positionQueries.clear();
  refuseAnswers(r, reason);
}
