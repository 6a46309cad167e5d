// An application's code can leave timers behind, whose callbacks run later on the replica's thread. Many short ones
// could starve the replica. Their time is therefore counted as a debt, which shrinks by a quarter of the time that
// passes, and callbacks wait while it is too high.
//
// For example, a callback of 45 ms exceeds the allowed debt by 20 ms, so the next one waits for 80 ms.

/** Late callbacks together may use this share of the node's time. */
const timeShare = 0.25;
/** How far the callbacks' time may exceed `timeShare` before further ones must wait. It bounds a burst of timers. */
const debtMsMax = 25;
/** The highest debt, so that one long callback that could not be interrupted does not hold the others back for long. */
const chargeMsMax = 1_000;
/** Callbacks that may wait. Each holds a closure and a timer, so they take some tens of megabytes. */
export const waitingMax = 100_000;

/** Delays the application's timers while its late callbacks have used more than their share of the time. */
export class LateBudget {
  private debtMs = 0;
  private paidAtMs = 0;
  /** Oldest first, from index `next`. */
  private waiting: (() => void)[] = [];
  private next = 0;

  charge(usedMs: number): void {
    this.debtMs = Math.min(chargeMsMax, this.currentDebtMs() + usedMs);
  }

  /** Whether a callback may run now, without overtaking any. */
  get isOpen(): boolean {
    return this.waiting.length === 0 && this.currentDebtMs() < debtMsMax;
  }

  /**
   * Queues `start` until the budget allows another callback. `start` must run that callback in the next tick. Call
   * this inside `runAs(null, …)`, so that its timer is not attributed to the application.
   * @returns False if too many are waiting.
   */
  postpone(start: () => void): boolean {
    if (this.waiting.length - this.next >= waitingMax) return false;
    if (this.waiting.push(start) === 1) this.wait();
    return true;
  }

  private currentDebtMs(): number {
    const nowMs = performance.now();
    this.debtMs = Math.max(0, this.debtMs - (nowMs - this.paidAtMs) * timeShare);
    this.paidAtMs = nowMs;
    return this.debtMs;
  }

  private wait(): void {
    setTimeout(() => this.drain(), Math.max(1, (this.currentDebtMs() - debtMsMax) / timeShare));
  }

  private drain(): void {
    const start = this.waiting[this.next];
    if (start === undefined || this.currentDebtMs() >= debtMsMax) {
      this.waiting = this.waiting.slice(this.next);
      this.next = 0;
      if (start !== undefined) this.wait();
      return;
    }
    this.next += 1;
    start();
    // Continue in the next tick, when the callback has run and has been charged.
    process.nextTick(() => this.drain());
  }
}
