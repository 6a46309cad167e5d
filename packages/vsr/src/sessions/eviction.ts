import { type ClientId, sessionsMax } from '@kimberlite/base';

// Clients never close their sessions, so a registration evicts the least recently used ones. The choice is replicated
// behaviour: it depends on the table's content and never on its order, which differs after a restart.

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

/** The clients that lose their sessions to a registration at `op`. */
export function sessionsToEvict(
  sessions: ReadonlyMap<ClientId, { readonly lastOp: number }>,
  op: number,
  { kept, idleOps, max, batch }: SessionLimits,
): readonly ClientId[] {
  const { size } = sessions;
  if (size < kept || size % batch !== 0) return [];
  const isFull = size >= max;
  const candidates: { readonly client: ClientId; readonly lastOp: number }[] = [];
  sessions.forEach(({ lastOp }, client) => {
    if (isFull || op - lastOp >= idleOps) candidates.push({ client, lastOp });
  });
  candidates.sort((a, b) => a.lastOp - b.lastOp || (a.client < b.client ? -1 : 1));
  const idle = candidates.filter(({ lastOp }) => op - lastOp >= idleOps).length;
  return candidates.slice(0, Math.max(batch, Math.min(idle, size - kept + batch))).map(({ client }) => client);
}
