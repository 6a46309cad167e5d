import { type ClientId, queryQueueMax } from '@kimberlite/base';
import type { RunningQuery } from '../protocol/state-machine.ts';
import type { DueAnswer } from './state.ts';

/** Queries of one group that take turns. Later ones wait, which bounds the memory that a burst of them needs. */
const activePerGroupMax = 8;
/** One group may take half of the queue. */
const runningPerGroupMax = queryQueueMax / 2;
/** While all running queries together hold more bytes than this, only the largest and the small ones advance. */
const sharedMemoryBytes = 134_217_728;
const smallMemoryBytes = 1_048_576;

export interface RunningAnswer<S> {
  readonly due: DueAnswer<S>;
  readonly run: RunningQuery;
}

/** Queries that need more than one slice. Groups get equal shares of the slices, however many queries each has. */
export class RunningAnswers<S> {
  size = 0;
  /** In round-robin order, as are the active queries at the start of each list. */
  private readonly byGroup = new Map<number, RunningAnswer<S>[]>();
  private readonly byClient = new Map<ClientId, Map<number, RunningAnswer<S>>>();

  clients(): Iterable<ClientId> {
    return this.byClient.keys();
  }

  /** A client's queries by number. */
  of(client: ClientId): ReadonlyMap<number, RunningAnswer<S>> | undefined {
    return this.byClient.get(client);
  }

  all(): RunningAnswer<S>[] {
    return [...this.byGroup.values()].flat();
  }

  hasCapacityFor(group: number): boolean {
    return this.size < queryQueueMax && (this.byGroup.get(group)?.length ?? 0) < runningPerGroupMax;
  }

  /** Whether a query that is added now has to wait for others of its group to end. */
  isCrowded(group: number): boolean {
    return (this.byGroup.get(group)?.length ?? 0) >= activePerGroupMax;
  }

  add(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const { group } = answer.run;
    this.size += 1;
    this.byClient.set(client, (this.byClient.get(client) ?? new Map()).set(query, answer));
    const own = this.byGroup.get(group);
    if (own === undefined) this.byGroup.set(group, [answer]);
    else own.push(answer);
  }

  remove(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const ofGroup = this.byGroup.get(answer.run.group) ?? [];
    const ofClient = this.byClient.get(client);
    this.size -= 1;
    ofGroup.splice(ofGroup.indexOf(answer), 1);
    ofClient?.delete(query);
    if (ofGroup.length === 0) this.byGroup.delete(answer.run.group);
    if (ofClient?.size === 0) this.byClient.delete(client);
  }

  /** The query whose slice is next. Undefined only if there is none. */
  next(): RunningAnswer<S> | undefined {
    const largest = this.largestIfShortOfMemory();
    const mayAdvance = (answer: RunningAnswer<S>, i: number): boolean =>
      i < activePerGroupMax &&
      (largest === undefined || answer === largest || answer.run.memoryBytes < smallMemoryBytes);
    for (const [group, own] of this.byGroup) {
      const index = own.findIndex(mayAdvance);
      if (index < 0) continue;
      const answer = own[index] as RunningAnswer<S>;
      const last = Math.min(own.length, activePerGroupMax) - 1;
      own.copyWithin(index, index + 1, last + 1)[last] = answer;
      this.byGroup.delete(group);
      this.byGroup.set(group, own);
      return answer;
    }
    return undefined;
  }

  private largestIfShortOfMemory(): RunningAnswer<S> | undefined {
    let largest: RunningAnswer<S> | undefined;
    let bytes = 0;
    for (const own of this.byGroup.values()) {
      for (const answer of own.slice(0, activePerGroupMax)) {
        bytes += answer.run.memoryBytes;
        if (answer.run.memoryBytes > (largest?.run.memoryBytes ?? 0)) largest = answer;
      }
    }
    return bytes > sharedMemoryBytes ? largest : undefined;
  }
}
