import { backoffMs } from '@kimberlite/base';
import type { ClientTiming } from './limits.ts';

/** False alarms are forgotten after this long without a sign of failure. */
const keptMs = 60_000;

/**
 * Slows the search for another primary while the current one keeps proving to be only slow. A TLS handshake costs far more than a
 * call, so the searches of many clients would keep a busy cluster overloaded.
 */
export class FalseAlarms {
  readonly #timing: ClientTiming;
  #count = 0;
  /** When the current alarm began; null without one. */
  #sinceMs: number | null = null;
  #endedMs = 0;

  constructor(timing: ClientTiming) {
    this.#timing = timing;
  }

  /** Ends any alarm. It was justified if the primary or its connection has changed. */
  end(nowMs: number, wasJustified: boolean): void {
    if (this.#sinceMs !== null) {
      this.#count += 1;
      this.#endedMs = nowMs;
    }
    if (wasJustified) this.#count = 0;
    this.#sinceMs = null;
  }

  /** The primary seems to be failing. Returns whether to dial another node yet. One false alarm may have been a stall. */
  raise(nowMs: number): boolean {
    if (nowMs - this.#endedMs > keptMs) this.#count = 0;
    this.#sinceMs ??= nowMs;
    return this.#count < 2 || nowMs - this.#sinceMs >= this.#timing.deadLinkMs / 2;
  }

  /** How long a backup gets to report a new primary before the next node is dialled. */
  get dwellMs(): number {
    return backoffMs(this.#timing.dwellMs, this.#sinceMs === null ? 0 : this.#count, { doublingsMax: 2 });
  }
}
