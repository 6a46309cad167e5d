import type { Platform } from './socket.ts';

/**
 * Tells a session the time. A tick that is due comes only after the sockets have been read once more: after a pause of
 * the process the welcomes that arrived meanwhile count before the patience that missed them does (pitfall 28).
 */
export class Ticker {
  private readonly defer: Platform['defer'];
  private readonly tick: () => void;
  private timer: ReturnType<typeof setTimeout> | null = null;
  /** Of that timer; 0: its tick is due. */
  private delayMs = 0;
  private isStopped = false;

  constructor(defer: Platform['defer'], tick: () => void) {
    this.defer = defer;
    this.tick = tick;
  }

  /** One tick at a time: while one is awaited, it can only be had sooner. Null: none is wanted. */
  set(delayMs: number | null): void {
    if (delayMs === null || this.isStopped) return;
    if (this.timer !== null) {
      if (delayMs >= this.delayMs) return;
      clearTimeout(this.timer);
    }
    this.delayMs = delayMs;
    const inTurn = (): void => {
      if (this.isStopped) return;
      this.timer = null;
      this.tick();
    };
    this.timer = setTimeout(() => {
      this.delayMs = 0;
      this.defer(inTurn);
    }, delayMs);
  }

  stop(): void {
    this.isStopped = true;
    if (this.timer !== null) clearTimeout(this.timer);
  }
}
