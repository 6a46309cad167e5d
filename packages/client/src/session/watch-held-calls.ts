import type { CallId } from './session-types.ts';
import type { LiveSets } from './watch-live-sets.ts';
import type { WatchInput, WatchOutput, Written } from './watch-types.ts';

/** The longest that a committed write waits for the client's live queries, also if it has no timeout. */
const waitMsMax = 30_000;
/** Live queries count as stuck if a write has waited in vain for at least this long. */
const stuckMs = 2_000;

interface HeldCall {
  readonly call: CallId;
  readonly tenantId: number | undefined;
  readonly written: Written | undefined;
  readonly untilMs: number;
  /**
   * Whether the call may wait for at least `stuckMs`. Only then does the end of its wait show that the live queries are
   * stuck.
   */
  readonly isPatient: boolean;
}

/** The settled calls that wait, in order, until the client's live queries include their writes. */
export class HeldCalls {
  /** Milliseconds from the last `settle` until a wait may end. */
  dueInMs = Infinity;
  readonly #live: LiveSets;
  readonly #emit: (output: WatchOutput) => void;
  readonly #calls = new Map<CallId, HeldCall>();
  /** A lower bound on the time at which any wait ends. */
  #dueMs = Infinity;

  constructor(live: LiveSets, emit: (output: WatchOutput) => void) {
    this.#live = live;
    this.#emit = emit;
  }

  get hasAny(): boolean {
    return this.#calls.size > 0;
  }

  add({ call, tenantId, written, waitMs }: Extract<WatchInput, { type: 'hold' }>, nowMs: number): void {
    const untilMs = nowMs + Math.min(waitMs, waitMsMax);
    this.#calls.set(call, { call, tenantId, written, untilMs, isPatient: waitMs >= stuckMs });
    this.#dueMs = Math.min(this.#dueMs, untilMs);
    if (written !== undefined) this.#live.expect(written);
  }

  handOver(tenantId: number, to: HeldCalls): void {
    for (const [call, held] of this.#calls) {
      if (held.tenantId === tenantId && this.#calls.delete(call)) to.#calls.set(call, held);
    }
    to.#dueMs = Math.min(to.#dueMs, this.#dueMs);
  }

  /** Releases a call, and those before it to keep the order. */
  releaseThrough(call: CallId): void {
    for (const held of this.#calls.values()) {
      if (!this.#calls.has(call)) return;
      this.#release(held);
    }
  }

  /** Releases the calls that need not or may not wait any longer. */
  settle(nowMs: number): void {
    if (this.#dueMs <= nowMs) this.#expire(nowMs);
    for (const held of this.#calls.values()) {
      const { written } = held;
      if (written !== undefined && this.#live.lacks(written) && this.#live.isKeepingUp(written)) break;
      this.#release(held);
    }
    if (!this.hasAny) this.#dueMs = Infinity;
    this.dueInMs = this.#dueMs - nowMs;
  }

  #expire(nowMs: number): void {
    this.#dueMs = Infinity;
    for (const { call, written, untilMs, isPatient } of this.#calls.values()) {
      if (untilMs > nowMs) {
        this.#dueMs = Math.min(this.#dueMs, untilMs);
        continue;
      }
      if (isPatient && written !== undefined) this.#live.giveUp(written);
      this.releaseThrough(call);
    }
  }

  #release({ call, written }: HeldCall): void {
    this.#calls.delete(call);
    this.#emit({ type: 'released', call, isLate: written !== undefined && this.#live.lacks(written) });
  }
}
