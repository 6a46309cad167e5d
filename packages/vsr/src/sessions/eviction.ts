import { type ClientId, isVisitorClient, sessionsMax } from '@kimberlite/base';

// Clients never close their sessions, so a registration evicts the least recently used ones. The choice is replicated
// behaviour: it depends on the table's content and never on its order, which differs after a restart.
//
// For example, a registration that finds 16,384 sessions evicts up to 1,024 idle ones. Active sessions are evicted only
// at 66,560.

export interface SessionLimits {
  /** Sessions in the table before idle ones are evicted. A multiple of `batch`. */
  readonly kept: number;
  /** Ops without a request after which a session counts as idle. */
  readonly idleOps: number;
  /** Sessions in the table before active ones are evicted too. A multiple of `batch`. */
  readonly max: number;
  /** Sessions evicted together, so that many registrations share one pass over the table. */
  readonly batch: number;
}

/** The limits of protocol version 1. */
export const smallSessionTable: SessionLimits = { kept: sessionsMax, idleOps: 0, max: sessionsMax, batch: 1 };

/**
 * `max` leaves a session for each of the 65,536 connections that a node can admit, also right after an eviction. `kept`
 * is lower because abandoned sessions cost memory and enlarge every checkpoint.
 */
export const largeSessionTable: SessionLimits = { kept: 16_384, idleOps: 8_192, max: 66_560, batch: 1_024 };

interface Candidate {
  readonly client: ClientId;
  readonly lastOp: number;
}

function leastRecent(candidates: Candidate[], count: number): ClientId[] {
  candidates.sort((a, b) => a.lastOp - b.lastOp || (a.client < b.client ? -1 : 1));
  return candidates.slice(0, count).map(({ client }) => client);
}

/**
 * The clients that lose their sessions to a registration at `op`. With `knowsVisitors`, the sessions of visitors do not
 * count towards `kept` for other clients. Visitors' sessions are cut down to half of `kept`, and go first when the
 * table is full.
 */
export function sessionsToEvict(
  sessions: ReadonlyMap<ClientId, { readonly lastOp: number }>,
  op: number,
  { kept, idleOps, max, batch }: SessionLimits,
  knowsVisitors = false,
): readonly ClientId[] {
  if (sessions.size < kept || sessions.size % batch !== 0) return [];
  const isFull = sessions.size >= max;
  const visitors: Candidate[] = [];
  const candidates: Candidate[] = [];
  sessions.forEach(({ lastOp }, client) => {
    if (knowsVisitors && isVisitorClient(client)) visitors.push({ client, lastOp });
    else if (isFull || op - lastOp >= idleOps) candidates.push({ client, lastOp });
  });
  const excess = visitors.length - Math.floor(kept / 2);
  if (excess >= batch || (isFull && visitors.length >= batch)) return leastRecent(visitors, Math.max(batch, excess));
  const size = sessions.size - visitors.length;
  if (size < kept && !isFull) return [];
  const idle = candidates.filter(({ lastOp }) => op - lastOp >= idleOps).length;
  return leastRecent(candidates, Math.max(batch, Math.min(idle, size - kept + batch)));
}
