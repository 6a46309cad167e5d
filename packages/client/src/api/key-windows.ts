import type { QueryInput, Row, Value, Where } from '@kimberlite/language';
import { encodeValue } from '../functions/values.ts';

// Divides a table into ranges of its primary key, so that a query of one range is short however few rows it matches.

/** The values of a primary key, in its order. */
export type Key = readonly Value[];

/** Keys that one range holds at most. Bounds the time of each query. */
const windowRowsMax = 4_096;

export interface KeyWindow {
  /** Selects the range, in a form that lets the planner scan little else. */
  readonly where: Where;
  readonly last: Key;
}

export const keyIn = (primaryKey: readonly string[], row: Row): Key => primaryKey.map((name) => row[name] as Value);

/** The first columns of a key, as a condition or as the key of a command. */
export const keyFields = (primaryKey: readonly string[], key: Key, count = key.length): Row =>
  Object.fromEntries(primaryKey.slice(0, count).map((name, i) => [name, key[i] as Value]));

/** The keys that agree with `key` before the column at `level`, and are greater in that one. */
const greaterAt = (primaryKey: readonly string[], key: Key, level: number): Where =>
  ({ ...keyFields(primaryKey, key, level), [primaryKey[level] as string]: { gt: key[level] } }) as Where;

export const after = (primaryKey: readonly string[], key: Key): Where => ({
  or: primaryKey.map((_, level) => greaterAt(primaryKey, key, level)),
});

const isSame = (a: Value | undefined, b: Value | undefined): boolean => a === b || encodeValue(a) === encodeValue(b);

/**
 * The window that covers `keys`, in the form that the planner can narrow a scan to: equal leading columns and one
 * range. With `hasMore`, the keys that share the range's last value are left to the next window, because many further
 * rows may share that value too.
 */
function windowOf(primaryKey: readonly string[], keys: readonly Key[], hasMore: boolean): KeyWindow {
  const [first, final] = [keys[0] as Key, keys.at(-1) as Key];
  const differing = first.findIndex((value, i) => !isSame(value, final[i]));
  const level = differing < 0 ? primaryKey.length - 1 : differing;
  const last = (hasMore && keys[keys.findIndex((key) => isSame(key[level], final[level])) - 1]) || final;
  const range = { [primaryKey[level] as string]: { gte: first[level], lte: last[level] } };
  const where = {
    and: [{ ...keyFields(primaryKey, first, level), ...range } as Where, { not: after(primaryKey, last) }],
  };
  return { where, last };
}

type Page = { readonly rows: readonly Row[]; readonly cursor?: string | undefined };

/**
 * Yields ranges in order that cover the rows after `start`. It ends when it has seen the last row, even if inserts
 * continue.
 */
export async function* keyWindows(
  read: (query: Pick<QueryInput, 'where' | 'select' | 'limit'>) => Promise<Page>,
  primaryKey: readonly string[],
  start: Key | null,
): AsyncGenerator<KeyWindow> {
  const deepest = primaryKey.length - 1;
  let passed = start;
  for (let level = passed === null ? 0 : deepest; level >= 0;) {
    const where = passed === null ? {} : greaterAt(primaryKey, passed, level);
    const { rows, cursor } = await read({ where, select: primaryKey, limit: windowRowsMax });
    level = cursor === undefined ? level - 1 : deepest;
    if (rows.length === 0) continue;
    const window = windowOf(
      primaryKey,
      rows.map((row) => keyIn(primaryKey, row)),
      cursor !== undefined,
    );
    passed = window.last;
    yield window;
  }
}
