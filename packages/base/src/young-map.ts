/** A `YoungMap` copies its entries to a new `Map` at most once in this many calls of `set`. */
const setsMin = 128;

/**
 * A long-lived map whose entries live for one call. Once the table of a `Map` is in V8's old generation, so are all its
 * later tables, and each discarded one keeps its entries alive until a full collection. This map moves to a new `Map`
 * now and then, so that its entries die young. An iterator may miss the changes that follow a `set`.
 */
export class YoungMap<Key, Value> {
  private map = new Map<Key, Value>();
  private sets = 0;

  get size(): number {
    return this.map.size;
  }

  has(key: Key): boolean {
    return this.map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.map.get(key);
  }

  set(key: Key, value: Value): this {
    if (++this.sets > setsMin + 4 * this.map.size) {
      this.map = new Map(this.map);
      this.sets = 0;
    }
    this.map.set(key, value);
    return this;
  }

  delete(key: Key): boolean {
    return this.map.delete(key);
  }

  keys(): IterableIterator<Key> {
    return this.map.keys();
  }

  values(): IterableIterator<Value> {
    return this.map.values();
  }

  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.map.entries();
  }
}
