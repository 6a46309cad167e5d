const windowMs = 60_000;
/**
 * The most characters of distinct messages that are logged in one period. A message counts as at least `lineLengthMin`,
 * so at most 100 fit.
 */
const lengthMax = 25_600;
const lineLengthMin = 256;

/**
 * Bounds one kind of log line, so that an untrusted caller cannot fill the disk by repeating or by varying a message.
 */
export class LogThrottle {
  /** When each recent message was logged, oldest first. */
  private readonly atMs = new Map<string, number>();
  private length = 0;

  /** Returns whether to log the message now, and if so records it as logged. */
  shouldLog(text: string): boolean {
    const nowMs = performance.now();
    for (const [logged, atMs] of this.atMs) {
      if (nowMs - atMs < windowMs) break;
      this.atMs.delete(logged);
      this.length -= Math.max(lineLengthMin, logged.length);
    }
    if (this.length >= lengthMax || this.atMs.has(text)) return false;
    this.atMs.set(text, nowMs);
    this.length += Math.max(lineLengthMin, text.length);
    return true;
  }
}
