import { assert, requestBodyBytesMax } from '@kimberlite/base';
import { batchOverheadBytes } from '@kimberlite/wire/client';
import { CallQueue } from './call-queue.ts';
import { Call, type QueryInFlight, type Request } from './call-records.ts';
import type { Dialect } from './dialect.ts';
import { type CallFailure, failure } from './failure.ts';
import { pendingBytesMax, pendingCallsMax } from './limits.ts';
import { NumberMap } from './number-map.ts';
import type { ReturnedSizes } from './returned-sizes.ts';
import type { CallId, CallResult, SessionInput, SessionOutput } from './session-types.ts';

/** The unsettled calls, with their deadlines and total size. Each is settled exactly once. */
export class PendingCalls {
  readonly queue: CallQueue;
  /** Queries that wait in the queue. */
  queuedQueries = 0;
  /** The queued queries that any replica may answer. */
  queuedWeak = 0;
  /** A lower bound on the deadlines of all calls. */
  nextDeadlineMs = Infinity;
  /** Sees each result first, and returns true to withhold it. `isOldest` means that no earlier call is pending. */
  intercept: ((call: Call, result: CallResult, isOldest: boolean) => boolean) | undefined;
  readonly #live = new NumberMap<Call>();
  #bytes = 0;
  readonly #emit: (output: SessionOutput) => void;

  constructor(emit: (output: SessionOutput) => void, sizes?: ReturnedSizes, compactBytes?: Dialect['compactBytes']) {
    this.queue = new CallQueue(sizes, compactBytes);
    this.#emit = emit;
  }

  get size(): number {
    return this.#live.size;
  }
  values(): readonly Call[] {
    return this.#live.values();
  }
  find(id: CallId): Call | undefined {
    return this.#live.get(id);
  }

  /** Queues a call, or fails it at once if it exceeds a limit. */
  take(input: Extract<SessionInput, { type: 'command' | 'query' }>, deadlineMs: number): void {
    assert(!this.#live.has(input.call), 'a call id is used once');
    const problem = this.#whyNot(input.packed);
    if (problem !== null) {
      return this.#emit({ type: 'settled', call: input.call, result: { type: 'failure', failure: problem } });
    }
    this.add(new Call(input, deadlineMs));
  }

  /** Queues a call whatever the limits. */
  add(call: Call): void {
    this.#live.add(call.id, call);
    this.#bytes += call.packed.length;
    this.nextDeadlineMs = Math.min(this.nextDeadlineMs, call.deadlineMs);
    this.#count(call, 1);
    this.queue.push(call);
  }

  /**
   * Lets a function call be sent, now that its kind is known. With `query`, it is sent as that linearizable query
   * instead of as a command.
   */
  decide(id: CallId, query: Uint8Array | undefined): void {
    const call = this.#live.get(id);
    if (call?.isUndecided !== true) return;
    call.isUndecided = false;
    if (query === undefined) return;
    this.#bytes += query.length - call.packed.length;
    call.type = 'query';
    call.packed = query;
    this.#count(call, 1);
  }

  #count(call: Call, by: number): void {
    if (call.type !== 'query') return;
    this.queuedQueries += by;
    if (call.level.type !== 'linearizable') this.queuedWeak += by;
  }

  settle(call: Call, result: CallResult): void {
    if (call.settled) return;
    const isOldest = this.#live.first() === call;
    this.remove(call);
    if (!this.intercept?.(call, result, isOldest)) this.#emit({ type: 'settled', call: call.id, result });
  }

  /** Ends a call here without a result. */
  remove(call: Call): void {
    call.settled = true;
    const pending = this.#live.take(call.id);
    assert(pending === call, 'the call is pending');
    if (call.at === null) this.#count(call, -1);
    this.#bytes -= call.packed.length;
  }

  fail(call: Call, problem: CallFailure): void {
    this.settle(call, { type: 'failure', failure: problem });
  }

  /** Records that a queued call is sent in this request or query. */
  place(call: Call, at: Request | QueryInFlight): void {
    assert(!call.settled && call.at === null, 'only a queued call is sent');
    call.at = at;
    this.#count(call, -1);
  }

  /** Returns calls that certainly had no effect to the front of the queue, in the order issued. */
  requeue(calls: readonly Call[]): void {
    const waiting = calls.filter((call) => !call.settled).sort((a, b) => a.id - b.id);
    for (const call of waiting) {
      call.at = null;
      this.#count(call, 1);
    }
    this.queue.unshift(waiting);
  }

  /** The queued calls whose deadline has passed. With `sent`, also those in flight. */
  late(nowMs: number, sent: boolean): readonly Call[] {
    if (nowMs < this.nextDeadlineMs) return [];
    const late: Call[] = [];
    this.nextDeadlineMs = Infinity;
    for (const call of this.#live.values()) {
      if (call.deadlineMs <= nowMs && (sent || call.at === null)) late.push(call);
      else this.nextDeadlineMs = Math.min(this.nextDeadlineMs, call.deadlineMs);
    }
    return late;
  }

  #whyNot(packed: Uint8Array): CallFailure | null {
    const bytesMax = requestBodyBytesMax - batchOverheadBytes;
    if (packed.length > bytesMax) {
      const text = `The command or query has ${packed.length} bytes, but the limit is ${bytesMax}. Split it into smaller ones.`;
      return failure('RequestTooLarge', 'not-applied', text);
    }
    if (this.#live.size < pendingCallsMax && this.#bytes + packed.length <= pendingBytesMax) return null;
    const text = `${this.#live.size} calls (${this.#bytes} bytes) are pending in this client; await some before issuing more.`;
    return failure('Overloaded', 'not-applied', text);
  }
}
