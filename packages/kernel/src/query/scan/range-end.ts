import { compareKey, keyLengthAt, keyOffset } from '@kimberlite/language/packed';
import type { KeyRange } from '../plan/key-ranges.ts';

/**
 * Where a scan of a range stops. Most of its keys share a long start with that bound, so it compares four bytes at a
 * time.
 */
export class RangeEnd {
  /** Undefined if the range reaches the end of its map. */
  readonly key: string | undefined;
  private readonly descending: boolean;
  private readonly words: number[] = [];

  constructor({ low, high }: KeyRange, descending: boolean) {
    const key = descending ? (low === '' ? undefined : low) : high;
    this.key = key;
    this.descending = descending;
    for (let i = 0; key !== undefined && i + 4 <= key.length; i += 4) {
      this.words.push(
        (key.charCodeAt(i) << 24) |
          (key.charCodeAt(i + 1) << 16) |
          (key.charCodeAt(i + 2) << 8) |
          key.charCodeAt(i + 3),
      );
    }
  }

  /** Whether the record at `at` lies beyond the range. */
  excludes(data: DataView, at: number): boolean {
    const { key, words, descending } = this;
    if (key === undefined) return false;
    const count = Math.min(words.length, keyLengthAt(data, at) >> 2);
    for (let i = 0; i < count; i++) {
      const word = data.getInt32(at + keyOffset + 4 * i);
      const bound = words[i] as number;
      if (word !== bound) return (word ^ 0x80000000) < (bound ^ 0x80000000) === descending;
    }
    return compareKey(data, at, key, 4 * count) < 0 === descending;
  }
}
