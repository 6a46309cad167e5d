class Entry<T> {
  declare readonly key: number;
  declare readonly value: T;
  /** The next entry in the same bucket. */
  chained: Entry<T> | null = null;
  declare older: Entry<T> | null;
  newer: Entry<T> | null = null;

  constructor(key: number, value: T, older: Entry<T> | null) {
    this.key = key;
    this.value = value;
    this.older = older;
  }
}

const initialBucketBits = 4;

/**
 * A map for entries that come and go by the thousand, in insertion order.
 *
 * A built-in Map replaces its table as entries turn over, and each discarded table points to the next and keeps its
 * values. Once one is in the old generation, every later value survives until a full collection. This map reuses one
 * table.
 */
export class NumberMap<T> {
  size = 0;
  #buckets = new Array<Entry<T> | null>(1 << initialBucketBits).fill(null);
  #shift = 32 - initialBucketBits;
  #oldest: Entry<T> | null = null;
  #newest: Entry<T> | null = null;

  /** Fibonacci hashing, which spreads keys of any stride. */
  #bucketOf(key: number): number {
    return Math.imul(key, 0x9e37_79b1) >>> this.#shift;
  }

  get(key: number): T | undefined {
    let entry = this.#buckets[this.#bucketOf(key)] ?? null;
    while (entry !== null && entry.key !== key) entry = entry.chained;
    return entry?.value;
  }

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  /** Adds an entry. The map must not have the key yet. */
  add(key: number, value: T): void {
    if (this.size === this.#buckets.length) this.#grow();
    const entry = new Entry(key, value, this.#newest);
    if (this.#newest === null) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    this.#chain(entry);
    this.size++;
  }

  /** Removes an entry and returns its value, if there is one. */
  take(key: number): T | undefined {
    const bucket = this.#bucketOf(key);
    let before: Entry<T> | null = null;
    let entry = this.#buckets[bucket] ?? null;
    for (; entry !== null && entry.key !== key; entry = entry.chained) before = entry;
    if (entry === null) return undefined;
    const { chained, older, newer } = entry;
    if (before === null) this.#buckets[bucket] = chained;
    else before.chained = chained;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    // Clear the pointers, so that a removed entry in V8's old generation does not keep newer ones alive.
    entry.chained = entry.older = entry.newer = null;
    this.size--;
    return entry.value;
  }

  first(): T | undefined {
    return this.#oldest?.value;
  }

  /** A snapshot, oldest first. */
  values(): readonly T[] {
    const values: T[] = [];
    for (let entry = this.#oldest; entry !== null; entry = entry.newer) values.push(entry.value);
    return values;
  }

  clear(): void {
    while (this.#oldest !== null) this.take(this.#oldest.key);
  }

  #chain(entry: Entry<T>): void {
    const bucket = this.#bucketOf(entry.key);
    entry.chained = this.#buckets[bucket] ?? null;
    this.#buckets[bucket] = entry;
  }

  #grow(): void {
    this.#buckets = new Array<Entry<T> | null>(2 * this.#buckets.length).fill(null);
    this.#shift--;
    for (let entry = this.#oldest; entry !== null; entry = entry.newer) this.#chain(entry);
  }
}
