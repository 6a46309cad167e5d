import { type ClientId, queryQueueMax } from '@kimberlite/base';
import type { RunningQuery } from '../../protocol/state-machine.ts';
import type { DueAnswer } from '../state.ts';

/** One caller's queries that take turns in a queue. Later ones wait, which bounds the memory that a burst of them needs. */
const activePerCallerMax = 8;
/** After this many slices, enough for the largest page of rows, a query moves to its group's queue of large queries. */
const shortSlicesMax = 64;
/** While all running queries together hold more bytes than this, only the largest and the small ones advance. */
const sharedMemoryBytes = 134_217_728;
const smallMemoryBytes = 1_048_576;

export interface RunningAnswer<S> {
  readonly due: DueAnswer<S>;
  /** The `senderKey` of the query. */
  readonly caller: string;
  /** Starts the same query without any progress. It must not hold `run`, whose memory a restart frees. */
  readonly start: () => Uint8Array | RunningQuery;
  run: RunningQuery;
  slices: number;
}

/** The running queries of one group and size, by caller. Callers and their active queries are in round-robin order. */
type Queue<S> = Map<string, RunningAnswer<S>[]>;

const queueName = (group: number, isLarge: boolean): string => `${group}${isLarge ? ' large' : ''}`;
const queueOf = <S>({ run, slices }: RunningAnswer<S>): string => queueName(run.group, slices > shortSlicesMax);

function moveToEnd<K, V>(map: Map<K, V>, key: K, value: V): void {
  map.delete(key);
  map.set(key, value);
}

function restart<S>(answer: RunningAnswer<S>): void {
  if (answer.run.reset === undefined) answer.run = answer.start() as RunningQuery;
  else answer.run.reset();
}

/**
 * Queries that need more than one slice. Each group has a queue for short queries and one for large ones. Queues get equal
 * shares of the slices, however long they are, and so do the callers in a queue.
 */
export class RunningAnswers<S> {
  size = 0;
  /** In round-robin order. */
  private readonly queues = new Map<string, Queue<S>>();
  private readonly byClient = new Map<ClientId, Map<number, RunningAnswer<S>>>();
  private readonly groupSizes = new Map<number, number>();

  clients(): Iterable<ClientId> {
    return this.byClient.keys();
  }

  /** A client's queries by number. */
  of(client: ClientId): ReadonlyMap<number, RunningAnswer<S>> | undefined {
    return this.byClient.get(client);
  }

  all(): RunningAnswer<S>[] {
    return [...this.queues.values()].flatMap((queue) => [...queue.values()].flat());
  }

  /** The queries that take turns. */
  *active(): Generator<RunningAnswer<S>, undefined> {
    for (const queue of this.queues.values()) for (const own of queue.values()) yield* own.slice(0, activePerCallerMax);
  }

  /** A group may take half of the capacity. The last eighth of that is kept for callers with few queries. */
  hasCapacityFor(group: number, caller: string): boolean {
    const own = (isLarge: boolean): number => this.queues.get(queueName(group, isLarge))?.get(caller)?.length ?? 0;
    const share = own(false) + own(true) < activePerCallerMax ? 1 / 2 : 7 / 16;
    return this.size < queryQueueMax && (this.groupSizes.get(group) ?? 0) < share * queryQueueMax;
  }

  add(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const queue: Queue<S> = this.queues.get(queueOf(answer)) ?? new Map();
    const own = queue.get(answer.caller) ?? [];
    // A query that has to wait starts afresh, so that it holds no memory meanwhile. That can throw, so it comes first.
    if (own.length >= activePerCallerMax) restart(answer);
    this.count(answer, 1);
    this.byClient.set(client, (this.byClient.get(client) ?? new Map()).set(query, answer));
    own.push(answer);
    this.queues.set(queueOf(answer), queue.set(answer.caller, own));
  }

  remove(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const queue = this.queues.get(queueOf(answer));
    const own = queue?.get(answer.caller) ?? [];
    const ofClient = this.byClient.get(client);
    this.count(answer, -1);
    own.splice(own.indexOf(answer), 1);
    ofClient?.delete(query);
    if (own.length === 0) queue?.delete(answer.caller);
    if (queue?.size === 0) this.queues.delete(queueOf(answer));
    if (ofClient?.size === 0) this.byClient.delete(client);
  }

  private count({ run: { group } }: RunningAnswer<S>, by: number): void {
    const size = (this.groupSizes.get(group) ?? 0) + by;
    this.size += by;
    if (size === 0) this.groupSizes.delete(group);
    else this.groupSizes.set(group, size);
  }

  /** Counts a slice after which the query is still unfinished. */
  noteSlice(answer: RunningAnswer<S>): void {
    const isMoving = answer.slices === shortSlicesMax;
    if (isMoving) this.remove(answer);
    answer.slices += 1;
    if (isMoving) this.add(answer);
  }

  /** The query whose slice is next, among those that `isReady` accepts. */
  next(isReady: (answer: RunningAnswer<S>) => boolean = () => true): RunningAnswer<S> | undefined {
    const { largest, bytes } = this.memory();
    // Many callers' small queries add up too.
    const smallBytes = bytes > 2 * sharedMemoryBytes ? 1 : smallMemoryBytes;
    const mayAdvance = (answer: RunningAnswer<S>): boolean =>
      (bytes <= sharedMemoryBytes || answer === largest || answer.run.memoryBytes < smallBytes) && isReady(answer);
    for (const [name, queue] of this.queues) {
      for (const [caller, own] of queue) {
        const active = own.slice(0, activePerCallerMax);
        const index = active.findIndex(mayAdvance);
        const answer = active[index];
        if (answer === undefined) continue;
        own.copyWithin(index, index + 1, active.length)[active.length - 1] = answer;
        moveToEnd(queue, caller, own);
        moveToEnd(this.queues, name, queue);
        return answer;
      }
    }
    return undefined;
  }

  private memory(): { readonly largest: RunningAnswer<S> | undefined; readonly bytes: number } {
    let largest: RunningAnswer<S> | undefined;
    let largestBytes = 0;
    let bytes = 0;
    for (const queue of this.queues.values()) {
      for (const own of queue.values()) {
        for (let i = 0; i < Math.min(own.length, activePerCallerMax); i++) {
          const { memoryBytes } = (own[i] as RunningAnswer<S>).run;
          bytes += memoryBytes;
          if (memoryBytes > largestBytes) [largest, largestBytes] = [own[i], memoryBytes];
        }
      }
    }
    return { largest, bytes };
  }
}
