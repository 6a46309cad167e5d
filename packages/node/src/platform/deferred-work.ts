/** The longest time that work waits for a burst of connections to be accepted. */
const holdMsMax = 25;

/**
 * Runs callbacks in order, after the sockets have been read. Node accepts one connection per event-loop iteration, so a
 * busy node would take in only a few dozen a second, after their clients have given up. While connections are waiting,
 * the callbacks are therefore held back for up to half of the time.
 *
 * For example, after an iteration of 20 ms they wait for up to 20 ms. The iterations meanwhile are short, and each
 * accepts a connection.
 */
export class DeferredWork {
  private accepts = 0;
  private acceptedMs = 0;
  /** The time between the last two accepts. While connections are waiting, that is the length of an iteration. */
  private gapMs = 0;
  private readonly held: (() => void)[] = [];

  readonly add = (callback: () => void): void => {
    setImmediate(this.runOrHold, callback, this.accepts);
  };

  readonly noteAccepted = (): void => {
    const nowMs = performance.now();
    this.gapMs = nowMs - this.acceptedMs;
    this.acceptedMs = nowMs;
    this.accepts += 1;
  };

  private readonly runOrHold = (callback: () => void, acceptsBefore: number): void => {
    if (this.held.length === 0 && this.accepts === acceptsBefore) return callback();
    if (this.held.push(callback) > 1) return;
    setImmediate(this.release, this.accepts, performance.now() + Math.min(this.gapMs, holdMsMax));
  };

  private readonly release = (acceptsBefore: number, untilMs: number): void => {
    if (this.accepts > acceptsBefore && performance.now() < untilMs) setImmediate(this.release, this.accepts, untilMs);
    else for (const callback of this.held.splice(0)) callback();
  };
}
