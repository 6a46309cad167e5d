/** A repeated message is logged once in this time, so that an untrusted caller cannot fill the disk. */
const repeatAfterMs = 60_000;
/** Distinct messages that are remembered. */
const linesMax = 100;

/** Limits how often untrusted callers can cause the same log message. */
export class LogThrottle {
  private readonly atMs = new Map<string, number>();

  /** Returns whether to log the message now, and if so records it as logged. */
  shouldLog(text: string): boolean {
    const now = performance.now();
    if (now - (this.atMs.get(text) ?? -repeatAfterMs) < repeatAfterMs) return false;
    if (this.atMs.size >= linesMax) this.atMs.clear();
    this.atMs.set(text, now);
    return true;
  }
}
