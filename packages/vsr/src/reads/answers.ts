import { op as toOp, queryQueueMax, timestamp as toTimestamp } from '@kimberlite/base';
import { latestUs } from '../clock/agreement.ts';
import { notify, refuseQuery } from '../core/send.ts';
import { armTimer } from '../core/timers.ts';
import { branchState } from '../execution/branch.ts';
import type { ClientQuery, RefusalReason } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { describeSessions } from '../sessions/table.ts';
import type { Captured, DueAnswer } from './state.ts';

// Answering takes the time of what is looked at, and a replica hears nobody while a step runs: its heartbeats stop, and the
// others take over from it. So much work is spread over turns, in which clients take turns: who asks much waits for itself.

/** Entries of the state that are looked at in one turn: some milliseconds. One query may be more than that. */
export const examinedAtOnceMax = 10_000;

/** The query takes effect in that state, whatever happens from now on: it is answered now, or when its client has a turn. */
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
    // As of the state: what was still to come then is not in it, and may have come since.
    latestUs: () => Math.min(latestUs(r) - (r.now - takenUs), beforeNextUs(r, at)),
    examined: (entries) => {
      r.reading.answering.examined += entries;
    },
  });
  const [op, timestamp] = [toOp(at.op), toTimestamp(at.timestamp)];
  const base = { type: 'answer', query: query.query, op, timestamp, body } as const;
  if (newestUs === undefined) return notify(r, query.client, base);
  notify(r, query.client, { ...base, staleForUs: newestUs === null ? null : r.now - newestUs });
}

/** An op behind that state has its timestamp long before it commits, and all from then on is still to come. */
function beforeNextUs<S>(r: Replica<S>, { op }: Captured<S>): number {
  const next = r.wal.entries.get(op + 1)?.header;
  return next == null ? Number.POSITIVE_INFINITY : next.timestamp - 1;
}

/** The states that they would be answered from are in doubt. */
export function refuseAnswers<S>(r: Replica<S>, reason: RefusalReason): void {
  const { answering } = r.reading;
  for (const own of answering.waiting.values()) for (const { query } of own.values()) refuseQuery(r, query, reason);
  answering.waiting.clear();
  answering.count = 0;
}
