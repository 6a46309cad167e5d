import type { Checksum } from '@kimberlite/base';
import type { DecodedCache, Sized } from '../storage/segments/decoded-cache.ts';

/** Reads one kind of value from the segments of one replica. */
export interface Loader<T> {
  readonly cache: DecodedCache;
  load(name: Checksum): T;
  /** An estimate of the value's memory. */
  bytesOf(value: T): number;
}

const sized = <T>(value: T, loader: Loader<T>): Sized<T> => ({ value, bytes: loader.bytesOf(value) });

/**
 * An immutable part of a change log, held in memory or loaded from its segment on demand. All states that contain the
 * part share this object, so one `release` frees it for all of them.
 */
export class Pageable<T extends object> {
  private value: T | null;
  private stored: { readonly name: Checksum; readonly loader: Loader<T> } | null = null;

  private constructor(value: T | null) {
    this.value = value;
  }

  static of<T extends object>(value: T): Pageable<T> {
    return new Pageable(value);
  }

  static stored<T extends object>(name: Checksum, loader: Loader<T>): Pageable<T> {
    const part = new Pageable<T>(null);
    part.release(name, loader);
    return part;
  }

  /** Throws `SegmentUnavailable`. */
  get(): T {
    if (this.stored === null) return this.value as T;
    const { name, loader } = this.stored;
    const entry = loader.cache.peek(name) ?? sized(loader.load(name), loader);
    loader.cache.use(name, entry);
    return entry.value as T;
  }

  /** The value if it is in memory. */
  peek(): T | undefined {
    const { stored } = this;
    return (stored === null ? this.value : stored.loader.cache.peek(stored.name)?.value) as T | undefined;
  }

  /** The name of the value's segment, if it is known to be stored where this loader reads. */
  nameIn(loader: Loader<T>): Checksum | undefined {
    return this.stored?.loader === loader ? this.stored.name : undefined;
  }

  /** Moves the value to the cache. Once that drops it, it is read from this segment. */
  release(name: Checksum, loader: Loader<T>): void {
    if (this.value !== null) loader.cache.use(name, sized(this.value, loader));
    this.stored = { name, loader };
    this.value = null;
  }
}
