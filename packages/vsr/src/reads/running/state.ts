import { type ClientId, queryQueueMax } from '@kimberlite/base';
import { type Account, FairQueue, queryMemory, Share } from '@kimberlite/base/internal';
import type { RunningQuery } from '../../protocol/state-machine.ts';
import type { DueAnswer } from '../state.ts';

/**
 * The most queries of one caller that get slices in a queue. The caller's later queries wait, which bounds the memory
 * that a burst needs.
 */
const activePerCallerMax = 8;
/**
 * After this many slices, enough for the largest page of rows, a query moves to its tenant's queue of large queries.
 */
const shortSlicesMax = 64;

export interface RunningAnswer<S> {
  readonly due: DueAnswer<S>;
  /** The `senderKey` of the query. */
  readonly caller: string;
  /**
   * Starts the query again from the beginning. The closure must not refer to `run`, because a restart is meant to free
   * the memory of `run`.
   */
  readonly start: () => Uint8Array | RunningQuery;
  run: RunningQuery;
  slices: number;
}

/**
 * The account under which a query takes turns. A tenant's large queries are queued as if they were another tenant's.
 */
const queuedAs = <S>({ run, slices, caller }: RunningAnswer<S>): Account => ({
  tenant: slices > shortSlicesMax ? `${run.group} large` : run.group,
  caller,
});

function restart<S>(answer: RunningAnswer<S>): void {
  if (answer.run.reset === undefined) answer.run = answer.start() as RunningQuery;
  else answer.run.reset();
}

/**
 * Queries that need more than one slice. Each tenant has a queue for short queries and one for large ones. Queues get
 * equal shares of the slices, however long they are, and so do the callers in a queue.
 */
export class RunningAnswers<S> {
  /**
   * The queries in one list per caller. The first `activePerCallerMax` of each list get slices, in round-robin order.
   */
  private readonly queue = new FairQueue<RunningAnswer<S>[]>(() => []);
  private readonly byClient = new Map<ClientId, Map<number, RunningAnswer<S>>>();
  private readonly places = new Share(queryQueueMax);

  get size(): number {
    return this.places.used;
  }

  clients(): Iterable<ClientId> {
    return this.byClient.keys();
  }

  /** A client's queries by number. */
  of(client: ClientId): ReadonlyMap<number, RunningAnswer<S>> | undefined {
    return this.byClient.get(client);
  }

  all(): RunningAnswer<S>[] {
    return this.queue.ready().flatMap(({ work }) => work);
  }

  /** The queries that currently get slices: the first `activePerCallerMax` of each caller. */
  *active(): Generator<RunningAnswer<S>, undefined> {
    for (const { work } of this.queue.ready()) yield* work.slice(0, activePerCallerMax);
  }

  /** A tenant may take half of the capacity. The last eighth of that is kept for callers with few queries. */
  hasCapacityFor(tenant: number, caller: string): boolean {
    const share = this.places.ofCaller({ tenant, caller }) < activePerCallerMax ? 1 / 2 : 7 / 16;
    return this.places.free > 0 && this.places.ofTenant(tenant) < share * queryQueueMax;
  }

  add(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const own = this.queue.open(queuedAs(answer)).work;
    // Restart a query that has to wait, so that it holds no memory meanwhile. Do so before recording the query, because
    // a restart can throw.
    if (own.length >= activePerCallerMax) restart(answer);
    this.places.add({ tenant: answer.run.group, caller: answer.caller }, 1);
    this.byClient.set(client, (this.byClient.get(client) ?? new Map()).set(query, answer));
    own.push(answer);
  }

  remove(answer: RunningAnswer<S>): void {
    const { client, query } = answer.due.query;
    const lane = this.queue.get(queuedAs(answer));
    const ofClient = this.byClient.get(client);
    this.places.add({ tenant: answer.run.group, caller: answer.caller }, -1);
    lane?.work.splice(lane.work.indexOf(answer), 1);
    ofClient?.delete(query);
    if (lane?.work.length === 0) this.queue.close(lane);
    if (ofClient?.size === 0) this.byClient.delete(client);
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
    // Small queries normally advance despite the memory limit. Their memory adds up over many callers, so above twice
    // the limit a query counts as small only if it holds no memory.
    const smallBytes = bytes > 2 * queryMemory.sharedBytes ? 1 : queryMemory.smallBytes;
    const mayAdvance = (answer: RunningAnswer<S>): boolean =>
      (bytes <= queryMemory.sharedBytes || answer === largest || answer.run.memoryBytes < smallBytes) &&
      isReady(answer);
    let index = -1;
    const lane = this.queue.find(({ work }) => (index = work.slice(0, activePerCallerMax).findIndex(mayAdvance)) >= 0);
    if (lane === undefined) return undefined;
    const answer = lane.work[index] as RunningAnswer<S>;
    const active = Math.min(lane.work.length, activePerCallerMax);
    lane.work.copyWithin(index, index + 1, active)[active - 1] = answer;
    this.queue.endTurn(lane);
    return answer;
  }

  private memory(): { readonly largest: RunningAnswer<S> | undefined; readonly bytes: number } {
    let largest: RunningAnswer<S> | undefined;
    let largestBytes = 0;
    let bytes = 0;
    for (const { work: own } of this.queue.ready()) {
      for (let i = 0; i < Math.min(own.length, activePerCallerMax); i++) {
        const { memoryBytes } = (own[i] as RunningAnswer<S>).run;
        bytes += memoryBytes;
        if (memoryBytes > largestBytes) [largest, largestBytes] = [own[i], memoryBytes];
      }
    }
    return { largest, bytes };
  }
}
