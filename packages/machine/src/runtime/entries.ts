import { Digest, OrderedMap } from '@kimberlite/kernel';
import { digestText } from './plain-data.ts';

/** The size that an entry counts for besides its characters: about its overhead on the heap. */
const entryOverhead = 64;

const sizeOf = (key: string, value: string): number => key.length + value.length + entryOverhead;

/** A persistent ordered map from ASCII keys to texts, with its hash and size. */
export class Entries {
  private readonly map: OrderedMap<string>;
  private readonly digest: Digest;
  readonly size: number;

  private constructor(map: OrderedMap<string>, digest: Digest, size: number) {
    this.map = map;
    this.digest = digest;
    this.size = size;
  }

  static empty(): Entries {
    return new Entries(OrderedMap.empty(), new Digest(), 0);
  }

  get(key: string): string | undefined {
    return this.map.get(key);
  }

  /** The key must be new. */
  add(key: string, value: string): Entries {
    const digest = digestText(`${key}\n${value}`);
    digest.add(this.digest);
    return new Entries(this.map.set(key, value), digest, this.size + sizeOf(key, value));
  }

  delete(key: string): Entries {
    const value = this.map.get(key);
    if (value === undefined) return this;
    const digest = this.digest.copy();
    digest.subtract(digestText(`${key}\n${value}`));
    return new Entries(this.map.delete(key), digest, this.size - sizeOf(key, value));
  }

  /** The entries whose keys have this prefix, from the key `prefix + from`. */
  *range(prefix: string, from = ''): Generator<readonly [key: string, value: string], undefined> {
    for (const cursor = this.map.ascend(prefix + from); cursor.key?.startsWith(prefix) === true; cursor.next()) {
      yield [cursor.key, cursor.value as string];
    }
    return undefined;
  }

  first(prefix: string): readonly [key: string, value: string] | undefined {
    return this.range(prefix).next().value;
  }

  hash(): string {
    return this.digest.hex();
  }
}

/** Digits of the largest safe integer. */
export const numberKeyLength = 16;

/** Sorts like the natural number. */
export const numberKey = (value: number): string => String(value).padStart(numberKeyLength, '0');

/** Encodes text as ASCII without a slash. The text must be well-formed. */
export const textKey = (text: string): string => encodeURIComponent(text);
