import type { Checksum } from '@kimberlite/base';

/** An immutable value with an estimate of its memory. */
export interface Sized<T> {
  readonly value: T;
  readonly bytes: number;
}

/**
 * Keeps recently used values, so that their segments need not be decoded again. They are in two generations, and the
 * older is dropped when the newer reaches half of the limit. For example, with a limit of 8 MiB a value stays if it is
 * used once for every 4 MiB of other values.
 *
 * A value's memory is never reused, so a reader may keep it, and a handler may be terminated anywhere in here.
 */
export class DecodedCache {
  private readonly limitBytes: number;
  private newer = new Map<Checksum, Sized<unknown>>();
  private older = new Map<Checksum, Sized<unknown>>();
  private newerBytes = 0;
  private olderBytes = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  get bytes(): number {
    return this.newerBytes + this.olderBytes;
  }

  /** Returns a value without marking it as recently used. */
  peek(name: Checksum): Sized<unknown> | undefined {
    return this.newer.get(name) ?? this.older.get(name);
  }

  /** Adds a value, or marks it as used. */
  use(name: Checksum, entry: Sized<unknown>): void {
    if (this.newer.has(name)) return;
    if (2 * (this.newerBytes + entry.bytes) > this.limitBytes) this.age();
    this.newerBytes += entry.bytes;
    this.newer.set(name, entry);
  }

  /**
   * Drops values until the cache is within its limit. `use` keeps even an oversized value until this is called, so that
   * its reader can finish.
   */
  trim(): void {
    while (this.bytes > this.limitBytes) this.age();
  }

  private age(): void {
    const empty = new Map<Checksum, Sized<unknown>>();
    this.older = this.newer;
    this.olderBytes = this.newerBytes;
    this.newer = empty;
    this.newerBytes = 0;
  }
}
