/** A stranger that comes again and again for the same reason is one line in this time, or it fills the disk. */
const repeatAfterMs = 60_000;
/** Different lines that are remembered. */
const linesMax = 100;

/** Which lines about strangers have been written lately. */
export class LogThrottle {
  private readonly atMs = new Map<string, number>();

  /** True: it is to be written, and counts as written now. */
  shouldLog(text: string): boolean {
    const now = performance.now();
    if (now - (this.atMs.get(text) ?? -repeatAfterMs) < repeatAfterMs) return false;
    if (this.atMs.size >= linesMax) this.atMs.clear();
    this.atMs.set(text, now);
    return true;
  }
}
