import { MeasuredLink } from './measured-link.ts';

/**
 * Each answered ping multiplies the longest remembered delay by this, which halves it in about a quarter of a minute.
 */
const fading = 0.95;

/** A connection for watches and live queries. */
export class WatchLink extends MeasuredLink {
  /**
   * If set, the reason to drop this connection once the current frame has been handled. Dropping it at each ended watch
   * would take a reconnect per watch.
   */
  declare leaveFor?: string;
  /** The tenants whose watches were handed over from this connection. */
  readonly left = new Set<number>();
  /** How many other connections have been dialled since this one fell silent. */
  probes = 0;
  /** When it was pinged, or infinity if a frame has arrived since. */
  #pingedMs = Infinity;
  /** The longest recent wait after a ping. */
  #delayMs = 0;

  onFrame(nowMs: number): void {
    if (this.#pingedMs <= nowMs) this.#delayMs = Math.max(fading * this.#delayMs, nowMs - this.#pingedMs);
    this.#pingedMs = Infinity;
    this.receivedMs = nowMs;
    this.probes = 0;
  }

  /**
   * Sends a ping after half of `timeoutMs` without a frame. Returns true if the ping has gone unanswered for long
   * enough to dial another node: first after a quarter of `timeoutMs`, or longer on a slow network, and again each time
   * the wait has doubled.
   */
  ping(timeoutMs: number, nowMs: number): boolean {
    if (this.#pingedMs > nowMs && nowMs - this.receivedMs >= timeoutMs / 2) {
      this.#pingedMs = nowMs;
      this.send([{ type: 'status', isPing: true }]);
    }
    const allowedMs = Math.max(timeoutMs / 4, 2 * this.#delayMs, 4 * this.roundTripMs);
    return nowMs - this.#pingedMs >= allowedMs * (1 << this.probes);
  }
}
