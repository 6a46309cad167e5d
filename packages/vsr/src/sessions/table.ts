import {
  assert,
  type ClientId,
  isInForce,
  isVisitorClient,
  type SessionNumber,
  sessionTableBytesMax,
} from '@kimberlite/base';
import { noteMemoryDamage } from '../divergence/state.ts';
import type { SessionInfo } from '../protocol/state-machine.ts';
import type { Replica } from '../replica.ts';
import { sessionsToEvict, smallSessionTable } from './eviction.ts';
import { isIntact, isOutcomeIntact, seal, sealedOutcome } from './seals.ts';
import type { Outcome, SessionEntry } from './state.ts';

// The client table (VR Revisited, section 4). It changes only when ops are applied, because a prepared op can be
// truncated. It keeps every outcome that a client may still request, because clients pipeline their requests.

/** The bytes charged per outcome in addition to its body. */
const outcomeOverheadBytes = 256;
export const sizeOfOutcome = (outcome: Outcome): number => outcome.body.length + outcomeOverheadBytes;

/** Drops the outcomes that the client no longer needs. */
export function raiseFloor<S>(r: Replica<S>, entry: SessionEntry, floor: number): void {
  if (floor <= entry.floor) return;
  entry.floor = floor;
  for (const [number, outcome] of entry.outcomes) {
    if (number >= floor) continue;
    entry.outcomes.delete(number);
    countBytes(r, entry, -sizeOfOutcome(outcome));
  }
}

function countBytes<S>(r: Replica<S>, entry: SessionEntry, by: number): void {
  entry.outcomeBytes += by;
  r.clientTable.outcomeBytes += by;
  assert(
    entry.outcomeBytes >= 0 && r.clientTable.outcomeBytes >= entry.outcomeBytes,
    'bytes of outcomes are counted exactly',
  );
}

function evict<S>(r: Replica<S>, client: ClientId): void {
  const entry = r.clientTable.sessions.get(client);
  assert(entry !== undefined, 'a session exists until it is evicted');
  r.mark('evicted-to-make-room');
  countBytes(r, entry, -entry.outcomeBytes);
  r.clientTable.sessions.delete(client);
}

/** Stores an outcome. If the table exceeds its byte limit, evicts the sessions that store the most. */
export function keepOutcome<S>(r: Replica<S>, entry: SessionEntry, number: number, outcome: Outcome): void {
  const before = entry.outcomes.get(number);
  if (before !== undefined) countBytes(r, entry, -sizeOfOutcome(before));
  entry.outcomes.set(number, outcome);
  entry.executed = Math.max(entry.executed, number);
  countBytes(r, entry, sizeOfOutcome(outcome));
  evictLargest(r);
}

/** Replaces the bodies of the outcomes up to `lastOp`. They stay in the table, so their requests never run again. */
export function rewriteOutcomes<S>(r: Replica<S>, lastOp: number, rewrite: (body: Uint8Array) => Uint8Array): void {
  for (const entry of r.clientTable.sessions.values()) {
    for (const [number, outcome] of entry.outcomes) {
      const body = outcome.op <= lastOp ? rewrite(outcome.body) : outcome.body;
      if (body === outcome.body) continue;
      if (!isIntact(entry) || !isOutcomeIntact(outcome)) noteMemoryDamage(r, `session ${entry.session}`);
      entry.outcomes.set(number, sealedOutcome({ ...outcome, body }));
      countBytes(r, entry, body.length - outcome.body.length);
      seal(entry);
    }
  }
  // Evict only after all outcomes are rewritten. Replicas iterate over the table in different orders, so evicting
  // within the loop could choose different sessions.
  evictLargest(r);
}

/**
 * A session of a visitor (a caller without a token) that stores more outcome bytes than this is evicted before any
 * other. Visitors' sessions below this size fill at most a quarter of the table.
 */
const visitorBytesMax = 4_096;

const knowsVisitors = <S>(r: Replica<S>): boolean => isInForce('callers', r.versions.inForce);

function evictLargest<S>(r: Replica<S>): void {
  while (r.clientTable.outcomeBytes > sessionTableBytesMax) {
    let largest: { client: ClientId; bytes: number } | null = null;
    for (const [client, { outcomeBytes }] of r.clientTable.sessions) {
      const goesFirst = outcomeBytes > visitorBytesMax && knowsVisitors(r) && isVisitorClient(client);
      const bytes = outcomeBytes + (goesFirst ? sessionTableBytesMax : 0);
      const more = largest === null || bytes > largest.bytes || (bytes === largest.bytes && client < largest.client);
      if (more) largest = { client, bytes };
    }
    assert(largest !== null, 'bytes belong to a session');
    evict(r, largest.client);
  }
}

/** Inserts a session, after evicting others if the table is full. */
export function insertSession<S>(r: Replica<S>, client: ClientId, session: SessionNumber): void {
  assert(!r.clientTable.sessions.has(client), 'a registration never replaces a session');
  const limits = isInForce('large-session-table', r.versions.inForce) ? r.clientTable.limits : smallSessionTable;
  for (const victim of sessionsToEvict(r.clientTable.sessions, session, limits, knowsVisitors(r))) evict(r, victim);
  const outcomes = new Map<number, Outcome>();
  const entry: SessionEntry = { session, floor: 1, outcomes, lastOp: session, executed: 0, outcomeBytes: 0, seal: 0 };
  seal(entry);
  r.clientTable.sessions.set(client, entry);
}

/** Hex digits of a client id that are shown. The full id is secret, because it authenticates the session. */
const clientShownLength = 12;

/** Describes the sessions for operators. All replicas have the same sessions at the same op. */
export function* describeSessions(sessions: ReadonlyMap<ClientId, SessionEntry>): Generator<SessionInfo, undefined> {
  for (const [client, { session, executed, lastOp, outcomes, outcomeBytes }] of sessions) {
    yield {
      session,
      client: client.slice(0, clientShownLength),
      requestNumber: executed,
      lastOp,
      lastAt: outcomes.get(executed)?.timestamp ?? null,
      outcomes: outcomes.size,
      outcomeBytes,
    };
  }
}
