import * as fs from 'node:fs';

/**
 * Descriptors for synchronous reads. They are apart from those for asynchronous calls, so they need no use counts and
 * never evict the log's. If V8 terminates the caller, one descriptor may leak, but a closed one is never used again.
 */
export class ReadDescriptors {
  private readonly open = new Map<string, number>();
  private readonly pathOf: (file: string) => string;
  /**
   * The most descriptors that are kept open. With more pack files than this, a read may have to open its file first.
   */
  private readonly countMax: number;

  constructor(pathOf: (file: string) => string, countMax: number) {
    this.countMax = countMax;
    this.pathOf = pathOf;
  }

  /** Throws if the file cannot be opened. */
  get(file: string): number {
    const known = this.open.get(file);
    if (known !== undefined) return known;
    if (this.open.size >= this.countMax) this.closeOldest();
    for (;;) {
      try {
        const fd = fs.openSync(this.pathOf(file), 'r');
        this.open.set(file, fd);
        return fd;
      } catch (cause) {
        const { code } = cause as NodeJS.ErrnoException;
        if ((code !== 'EMFILE' && code !== 'ENFILE') || !this.closeOldest()) throw cause;
      }
    }
  }

  /**
   * Drops a file's descriptor. It closes asynchronously, because the last close of a deleted file frees its blocks,
   * which can be slow.
   */
  forget(file: string): void {
    const fd = this.open.get(file);
    this.open.delete(file);
    if (fd !== undefined) fs.close(fd, () => {});
  }

  /** Removes and returns all descriptors. The caller must close them. */
  takeAll(): number[] {
    const fds = [...this.open.values()];
    this.open.clear();
    return fds;
  }

  private closeOldest(): boolean {
    const [oldest] = this.open;
    if (oldest === undefined) return false;
    this.open.delete(oldest[0]);
    fs.closeSync(oldest[1]);
    return true;
  }
}
