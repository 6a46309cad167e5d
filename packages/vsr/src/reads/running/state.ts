import { type ClientId, queryQueueMax } from '@kimberlite/base';
import type { RunningQuery } from '../../protocol/state-machine.ts';
import type { DueAnswer } from '../state.ts';

/** Queries of one queue that take turns. Later ones wait, which bounds the memory that a burst of them needs. */
const activePerQueueMax = 8;
/** After this many slices, enough for the largest page of rows, a query moves to its group's queue of large queries. */
const shortSlicesMax = 64;
/** One group may take half of the capacity. */
const runningPerGroupMax = queryQueueMax / 2;
/** While all running queries together hold more bytes than this, only the largest and the small ones advance. */
const sharedMemoryBytes = 134_217_728;
const smallMemoryBytes = 1_048_576;

export interface RunningAnswer<S> {
  readonly due: DueAnswer<S>;
  /** Returns the same query without any progress. */
  readonly restart: () => RunningQuery;
  run: RunningQuery;
  slices: number;
}

const queueName = (group: number, isLarge: boolean): string => `${group}${isLarge ? ' large' : ''}`;
const queueOf = <S>({ run, slices }: RunningAnswer<S>): string => queueName(run.group, slices > shortSlicesMax);

/**
 * Queries that need more than one slice. Each group has a queue for short queries and one for large ones. Queues get equal
 * shares of the slices, however long they are.
 */
export class RunningAnswers<S> {
  size = 0;
  /** In round-robin order, as are the active queries at the start of each. */
  private readonly queues = new Map<string, RunningAnswer<S>[]>();
  private readonly byClient = new Map<ClientId, Map<number, RunningAnswer<S>>>();

  clients(): Iterable<ClientId> {
    return this.byClient.keys();
  }

  /** A client's queries by number. */
  of(client: ClientId): ReadonlyMap<number, RunningAnswer<S>> | undefined {
    return this.byClient.get(client);
  }

  all(): RunningAnswer<S>[] {
    return [...this.queues.values()].flat();
  }

  hasCapacityFor(group: number): boolean {
    const length = (isLarge: boolean): number => this.queues.get(queueName(group, isLarge))?.length ?? 0;
    return this.size < queryQueueMax && length(false) + length(true) < runningPerGroupMax;
  }

  add(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    this.size += 1;
    this.byClient.set(client, (this.byClient.get(client) ?? new Map()).set(query, answer));
    const queue = this.queues.get(queueOf(answer)) ?? [];
    // A query that has to wait starts afresh, so that it holds no memory meanwhile.
    if (queue.length >= activePerQueueMax) answer.run = answer.restart();
    queue.push(answer);
    this.queues.set(queueOf(answer), queue);
  }

  remove(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const queue = this.queues.get(queueOf(answer)) ?? [];
    const ofClient = this.byClient.get(client);
    this.size -= 1;
    queue.splice(queue.indexOf(answer), 1);
    ofClient?.delete(query);
    if (queue.length === 0) this.queues.delete(queueOf(answer));
    if (ofClient?.size === 0) this.byClient.delete(client);
  }

  /** Counts a slice after which the query is still unfinished. */
  noteSlice(answer: RunningAnswer<S>): void {
    const isMoving = answer.slices === shortSlicesMax;
    if (isMoving) this.remove(answer);
    answer.slices += 1;
    if (isMoving) this.add(answer);
  }

  /** The query whose slice is next. Undefined only if there is none. */
  next(): RunningAnswer<S> | undefined {
    const largest = this.largestIfShortOfMemory();
    const mayAdvance = (answer: RunningAnswer<S>): boolean =>
      largest === undefined || answer === largest || answer.run.memoryBytes < smallMemoryBytes;
    for (const [name, queue] of this.queues) {
      const active = queue.slice(0, activePerQueueMax);
      const index = active.findIndex(mayAdvance);
      const answer = active[index];
      if (answer === undefined) continue;
      queue.copyWithin(index, index + 1, active.length)[active.length - 1] = answer;
      this.queues.delete(name);
      this.queues.set(name, queue);
      return answer;
    }
    return undefined;
  }

  private largestIfShortOfMemory(): RunningAnswer<S> | undefined {
    let largest: RunningAnswer<S> | undefined;
    let bytes = 0;
    for (const queue of this.queues.values()) {
      for (const answer of queue.slice(0, activePerQueueMax)) {
        bytes += answer.run.memoryBytes;
        if (answer.run.memoryBytes > (largest?.run.memoryBytes ?? 0)) largest = answer;
      }
    }
    return bytes > sharedMemoryBytes ? largest : undefined;
  }
}
