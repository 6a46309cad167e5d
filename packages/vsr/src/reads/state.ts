import { type ClientId, nextInTurns, replicasMax } from '@kimberlite/base';
import { senderKey } from '../core/shares.ts';
import type { ClientQuery } from '../protocol/client-messages.ts';
import type { ReadIndexMessage, RequestReadIndexMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { RunningAnswers } from './running/state.ts';

/** A snapshot of the state at the op where a query takes effect. */
export interface Captured<S> {
  readonly state: S;
  readonly op: number;
  readonly timestamp: number;
  /** Identifies the checkpoint whose segments `state` reads from. See `SegmentState.generation`. */
  readonly generation: number;
}

/** A query whose state is fixed but whose answer has not been computed. */
export interface DueAnswer<S> {
  readonly query: ClientQuery;
  readonly at: Captured<S>;
  /** For a local read, when the replica was last caught up, or null if never. Undefined for other levels. */
  readonly newestUs: number | null | undefined;
  readonly takenUs: number;
}

export interface Answering<S> {
  /** Entries examined in this step. */
  examined: number;
  /** Answers that have become due in this step, and will be started together. It is empty between steps. */
  readonly fresh: DueAnswer<S>[];
  /** The number of deferred answers. */
  count: number;
  /** The deferred answers by client, then by query number, so that a resent query is queued once. */
  readonly waiting: Map<ClientId, Map<number, DueAnswer<S>>>;
  /** The same answers by caller, then by client, both in round-robin order. */
  readonly turns: Map<string, Map<ClientId, Set<DueAnswer<S>>>>;
  /** Answers that have been started and need more slices. */
  running: RunningAnswers<S>;
  /** Answers that have met an unavailable segment, and will be started again. */
  paused: DueAnswer<S>[];
}

/**
 * A linearizable query that waits for its state or its confirmation round. At a backup, `needed` and `round` are
 * infinite.
 */
export interface WaitingQuery<S> {
  readonly query: ClientQuery;
  /** The op that the answer must include: the commit number at arrival, or the last inherited op if higher. */
  readonly needed: number;
  readonly round: number;
  readonly deadlineUs: number;
  /** True once the request it comes after has been applied. */
  readonly ordered: boolean;
  readonly captured: Captured<S> | null;
}

/** A query of level at-least that waits for a position. */
export interface PositionQuery {
  readonly query: ClientQuery;
  readonly position: number;
  readonly deadlineUs: number;
}

/** Finds a client's entries in `queries` and `positionQueries`. It may also name ended ones. */
export interface WaitingIndex {
  /** The `querySequence` when it was created, and when it was last extended. */
  readonly start: number;
  end: number;
  /** By client, then by query number. A resent query has several keys. */
  readonly keys: Map<ClientId, Map<number, number[]>>;
}

/**
 * A backup's requests for the read index. `wanted`, `asked` and `replied` are values of `querySequence`: the queries
 * with lower keys need an index, have had one requested, and have received one, respectively.
 */
export interface BackupReads {
  wanted: number;
  asked: number;
  askedUs: number;
  replied: number;
  /** The replies whose ops are not applied yet, oldest first. */
  indexes: readonly Pick<ReadIndexMessage, 'number' | 'op'>[];
  /**
   * While set, the backup refuses linearizable queries at once. It is cleared when a read-index reply arrives in time
   * and names an op that the backup need not wait for.
   */
  isSuspended: boolean;
}

const createBackupReads = (sequence: number): BackupReads => ({
  wanted: sequence,
  asked: sequence,
  askedUs: 0,
  replied: sequence,
  indexes: [],
  isSuspended: false,
});

export interface ReadState<S> {
  nextRound: number;
  startedRound: number;
  /** The round the latest query waits for. */
  wantedRound: number;
  confirmedRound: number;
  /** Latest round echoed, by replica. */
  rounds: number[];
  /** Greatest round seen in this view. */
  roundSeen: number;
  /** The requests that wait at the primary for a round: at most one per backup and round. */
  indexRequests: readonly { readonly request: RequestReadIndexMessage; readonly round: number }[];
  backup: BackupReads;
  queries: Map<number, WaitingQuery<S>>;
  querySequence: number;
  /** Queries by the request they come after, `client/session/number`. */
  queriesAfter: Map<string, number[]>;
  /**
   * The keys of queries that wait only for their `needed` op to be applied. The request that they must follow is
   * applied already.
   */
  queriesBehind: Set<number>;
  positionQueries: Map<number, PositionQuery>;
  /** Finds waiting queries by client, for cancellation. Null until a query is cancelled. */
  waitingIndex: WaitingIndex | null;
  answering: Answering<S>;
}

export const createAnswering = <S>(): Answering<S> => ({
  examined: 0,
  fresh: [],
  count: 0,
  waiting: new Map(),
  turns: new Map(),
  running: new RunningAnswers(),
  paused: [],
});

export const createReadState = <S>(): ReadState<S> => ({
  nextRound: 1,
  startedRound: 0,
  wantedRound: 0,
  confirmedRound: 0,
  rounds: Array.from({ length: replicasMax }, () => 0),
  roundSeen: 0,
  indexRequests: [],
  backup: createBackupReads(0),
  queries: new Map(),
  querySequence: 0,
  queriesAfter: new Map(),
  queriesBehind: new Set(),
  positionQueries: new Map(),
  waitingIndex: null,
  answering: createAnswering(),
});

/** A computation under way cannot be copied, so in the copy its query waits to be started again. */
function cloneAnswering<S>({ examined, turns, running, paused }: Answering<S>): Answering<S> {
  const copy = { ...createAnswering<S>(), examined, paused: [...paused] };
  for (const clients of turns.values())
    for (const own of clients.values()) for (const due of own) addDeferred(copy, due);
  for (const { due } of running.all()) addDeferred(copy, due);
  return copy;
}

export const cloneReadState = <S>(reading: ReadState<S>): ReadState<S> => ({
  ...reading,
  rounds: [...reading.rounds],
  backup: { ...reading.backup },
  queries: new Map(reading.queries),
  queriesAfter: new Map([...reading.queriesAfter].map(([key, numbers]) => [key, [...numbers]])),
  queriesBehind: new Set(reading.queriesBehind),
  positionQueries: new Map(reading.positionQueries),
  waitingIndex: null,
  answering: cloneAnswering(reading.answering),
});

/**
 * Replaces the map of queries with a copy if at least half of them were just removed, which keeps copying cheap. The
 * discarded hash tables of a long-lived Map would keep answered queries in memory until a full collection.
 */
export function renewQueries<S>(reading: ReadState<S>, sizeBefore: number): void {
  if (sizeBefore > 0 && 2 * reading.queries.size <= sizeBefore) reading.queries = new Map(reading.queries);
}

/** Restarts round numbering for a new view. */
export function resetRounds<S>(reading: ReadState<S>): void {
  reading.roundSeen = 0;
  reading.nextRound = 1;
  reading.startedRound = 0;
  reading.wantedRound = 0;
  reading.confirmedRound = 0;
  reading.rounds.fill(0);
  reading.indexRequests = [];
  reading.backup = createBackupReads(reading.querySequence);
}

/**
 * Requests a confirmation round. A primary also does this when it postpones work, so that it notices isolation and
 * abdicates.
 */
export const wantRound = <S>(r: Replica<S>): void => {
  r.reading.wantedRound = r.reading.nextRound;
};

// The queue of answers that wait for a later step. Callers take turns, and so do the clients of each caller. A caller
// therefore gains nothing by giving each query a client of its own.

/** A query's tenant is unknown before it starts, so its token decides. Tokens for all tenants count as tenant 0. */
export const tenantOf = ({ caller }: ClientQuery): number =>
  typeof caller?.tenantId === 'number' ? caller.tenantId : 0;

const turnKey = (query: ClientQuery): string => `${tenantOf(query)}/${senderKey(query)}`;

/** Whether the query's client or caller has deferred answers, which it must not pass. */
export const hasBacklog = <S>({ count, waiting, turns }: Answering<S>, query: ClientQuery): boolean =>
  count > 0 && (waiting.has(query.client) || turns.has(turnKey(query)));

export const isDeferred = <S>({ waiting }: Answering<S>, { client, query }: ClientQuery): boolean =>
  waiting.get(client)?.has(query) === true;

export function addDeferred<S>(answering: Answering<S>, due: DueAnswer<S>): void {
  const { waiting, turns } = answering;
  const { client, query } = due.query;
  const key = turnKey(due.query);
  const clients = turns.get(key) ?? new Map();
  turns.set(key, clients.set(client, (clients.get(client) ?? new Set()).add(due)));
  waiting.set(client, (waiting.get(client) ?? new Map()).set(query, due));
  answering.count += 1;
}

/** Removes a deferred answer, and ends the turn of its client and its caller. */
export function removeDeferred<S>(answering: Answering<S>, due: DueAnswer<S>): void {
  const { waiting, turns } = answering;
  const { client, query } = due.query;
  const key = turnKey(due.query);
  const clients = turns.get(key);
  const own = clients?.get(client);
  if (clients === undefined || own?.delete(due) !== true) return;
  // Reinserting moves an entry to the end of its map.
  if (clients.delete(client) && own.size > 0) clients.set(client, own);
  if (turns.delete(key) && clients.size > 0) turns.set(key, clients);
  const numbered = waiting.get(client);
  if (numbered?.delete(query) === true && numbered.size === 0) waiting.delete(client);
  answering.count -= 1;
}

/** The next deferred answers: by their callers' ranks, lowest first, and within a rank in turns. */
export function nextDeferred<S>(
  { turns }: Answering<S>,
  rankOf: (query: ClientQuery) => number,
  countMax: number,
): DueAnswer<S>[] {
  const ranks = new Map<number, DueAnswer<S>[][]>();
  for (const clients of turns.values()) {
    const own = nextInTurns(clients.values(), countMax);
    const rank = rankOf((own[0] as DueAnswer<S>).query);
    const callers = ranks.get(rank);
    if (callers === undefined) ranks.set(rank, [own]);
    else callers.push(own);
  }
  const next: DueAnswer<S>[] = [];
  for (const [, callers] of [...ranks].sort(([a], [b]) => a - b))
    next.push(...nextInTurns(callers, countMax - next.length));
  return next;
}
