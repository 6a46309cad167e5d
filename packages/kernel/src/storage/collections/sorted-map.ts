/** A position in a map, used as `for (const at = map.ascend(); at.key !== undefined; at.next())`. */
export interface Cursor<V> {
  /** Undefined past the end. */
  readonly key: string | undefined;
  readonly value: V;
  next(): void;
}

/** A readable map from byte strings to values, in key order. */
export interface SortedMap<V> {
  readonly size: number;
  get(key: string): V | undefined;
  /** A cursor on the first key at or above `from`. Passing `until`, where the caller will stop, can save work. */
  ascend(from?: string, until?: string): Cursor<V>;
  /** A cursor on the last key below `before`, going down. */
  descend(before?: string, until?: string): Cursor<V>;
}
