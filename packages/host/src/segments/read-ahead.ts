import type { Checksum } from '@kimberlite/base';
import type { SegmentReader } from '@kimberlite/log';

/** Reads in flight. More would delay the log's writes, which share the disk's threads. */
const readingMax = 8;
/** The most segments that may wait for a background read. Further requests are ignored. */
const queuedMax = 4_096;
/**
 * Bytes of segments that are kept for the writes that will need them. The system's page cache still holds the ones that
 * are dropped.
 */
const keptBytesMax = 67_108_864;

/**
 * Reads segments in the background before a command needs them, because a read during the command blocks the whole
 * replica. For example, if 100 segments are announced, eight are read at a time, and each is kept until newer ones
 * displace it.
 *
 * `add`, `take` and `keep` stay correct if the sandbox terminates their caller.
 */
export class ReadAhead {
  private readonly read: SegmentReader['read'];
  private readonly queued = new Set<Checksum>();
  private readonly reading = new Set<Checksum>();
  /** The segments that have been read and are kept in memory, oldest first. */
  private readonly kept = new Map<Checksum, Uint8Array>();
  private keptBytes = 0;
  /**
   * The segments whose background read failed. They are not waited for again, so the next use makes a blocking read,
   * which reports the loss.
   */
  private readonly failed = new Set<Checksum>();

  constructor(read: SegmentReader['read']) {
    this.read = read;
  }

  add(name: Checksum): void {
    if (this.queued.size < queuedMax && !this.reading.has(name) && !this.kept.has(name)) this.queued.add(name);
  }

  isPending(name: Checksum): boolean {
    return this.queued.has(name) || this.reading.has(name);
  }

  /**
   * Queues a background read. Returns false if none is pending to wait for: the segment is already in memory, its read
   * has failed, or the queue is full.
   */
  request(name: Checksum): boolean {
    if (!this.failed.has(name)) this.add(name);
    return this.isPending(name);
  }

  /** Makes a kept segment the last to be dropped. */
  renew(name: Checksum): void {
    const bytes = this.kept.get(name);
    if (bytes !== undefined && this.kept.delete(name)) this.kept.set(name, bytes);
  }

  clear(): void {
    this.kept.clear();
    this.failed.clear();
    this.keptBytes = 0;
  }

  /**
   * Returns the segment if it is in memory. It also removes the name from the queue, because the caller will otherwise
   * read the segment itself.
   */
  take(name: Checksum): Uint8Array | undefined {
    this.queued.delete(name);
    return this.kept.get(name);
  }

  start(): void {
    for (const name of this.queued) {
      if (this.reading.size >= readingMax) return;
      this.queued.delete(name);
      this.reading.add(name);
      this.read(name, (bytes) => {
        this.reading.delete(name);
        if (bytes !== null) this.keep(name, bytes);
        else if (this.failed.size < queuedMax) this.failed.add(name);
        this.start();
      });
    }
  }

  keep(name: Checksum, bytes: Uint8Array): void {
    if (this.kept.has(name)) return;
    this.kept.set(name, bytes);
    this.keptBytes += bytes.length;
    for (const [oldest, { length }] of this.kept) {
      if (this.keptBytes <= keptBytesMax) return;
      this.kept.delete(oldest);
      this.keptBytes -= length;
    }
  }
}
