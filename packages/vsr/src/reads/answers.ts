import { op as toOp, queryQueueMax, timestamp as toTimestamp } from '@kimberlite/base';
import { latestUs } from '../clock/agreement.ts';
import { notify, refuseQuery } from '../core/send.ts';
import { armTimer } from '../core/timers.ts';
import { branchState } from '../execution/branch.ts';
import type { ClientQuery, RefusalReason } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { describeSessions } from '../sessions/table.ts';
import type { Captured, DueAnswer } from './state.ts';

// A query's cost grows with the entries it examines. A long step would delay heartbeats and cause a failover, so
// answers are computed in slices. Clients are served round-robin, so a client with many queries delays only itself.

/** Entries examined per slice: a few milliseconds of work. A single query may exceed it. */
export const examinedAtOnceMax = 10_000;

/** Fixes the query's result to the captured state. It is answered now, or in its client's next round-robin slot. */
export function answer<S>(r: Replica<S>, query: ClientQuery, at: Captured<S>, newestUs?: number | null): void {
  const { answering } = r.reading;
  const due = { query, at, newestUs, takenUs: r.now };
  const own = answering.waiting.get(query.client);
  if (own === undefined && answering.examined < examinedAtOnceMax) return answerNow(r, due);
  if (own?.has(query.query) === true) return;
  if (answering.count >= queryQueueMax) return refuseQuery(r, query, 'overloaded');
  answering.count += 1;
  if (own === undefined) answering.waiting.set(query.client, new Map([[query.query, due]]));
  else own.set(query.query, due);
  branchState(r);
  armTimer(r, 'answer', 0);
}

export function answerNow<S>(r: Replica<S>, { query, at, newestUs, takenUs }: DueAnswer<S>): void {
  const body = r.machine.query(at.state, query.body, {
    state: r.state,
    sessions: () => describeSessions(r.clientTable.sessions),
    // Use the time of the capture, because the captured state lacks anything that happened since.
    latestUs: () => Math.min(latestUs(r) - (r.now - takenUs), beforeNextUs(r, at)),
    examined: (entries) => {
      r.reading.answering.examined += entries;
    },
  });
  const base = {
    type: 'answer',
    query: query.query,
    op: toOp(at.op),
    timestamp: toTimestamp(at.timestamp),
    body,
  } as const;
  if (newestUs === undefined) return notify(r, query.client, base);
  notify(r, query.client, { ...base, staleForUs: newestUs === null ? null : r.now - newestUs });
}

/**
 * Bounds a capture's time by the next op's timestamp. That op is stamped before it commits, and is not in the capture.
 */
function beforeNextUs<S>(r: Replica<S>, { op }: Captured<S>): number {
  const next = r.wal.entries.get(op + 1)?.header;
  return next == null ? Number.POSITIVE_INFINITY : next.timestamp - 1;
}

/** Refuses all deferred answers, because their captured states are no longer trusted. */
export function refuseAnswers<S>(r: Replica<S>, reason: RefusalReason): void {
  const { answering } = r.reading;
  for (const own of answering.waiting.values()) for (const { query } of own.values()) refuseQuery(r, query, reason);
  answering.waiting.clear();
  answering.count = 0;
}
