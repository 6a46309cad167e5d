import { replicaFields, type Subject } from './replica-fields.ts';

const sameMap = (a: ReadonlyMap<unknown, unknown>, b: ReadonlyMap<unknown, unknown>): boolean => {
  if (a.size !== b.size) return false;
  for (const [key, value] of a) if (b.get(key) !== value || (value === undefined && !b.has(key))) return false;
  return true;
};

const sameSet = (a: ReadonlySet<unknown>, b: ReadonlySet<unknown>): boolean => {
  if (a.size !== b.size) return false;
  for (const item of a) if (!b.has(item)) return false;
  return true;
};

const sameList = (a: readonly unknown[], b: readonly unknown[]): boolean =>
  a.length === b.length && a.every((item, i) => item === b[i]);

function same(a: unknown, b: unknown): boolean {
  if (a instanceof Map) return b instanceof Map && sameMap(a, b);
  if (a instanceof Set) return b instanceof Set && sameSet(a, b);
  return Array.isArray(a) && Array.isArray(b) && sameList(a, b);
}

/**
 * Saves memory by sharing unchanged maps, sets and lists with the previous state of the replica. Both states are
 * immutable from here on, and tens of thousands of them are kept.
 */
export function shareUnchanged(replica: Subject, before: Subject): void {
  for (const { get, set } of replicaFields) {
    const value = get(replica);
    const old = get(before);
    if (value !== old && typeof value === 'object' && same(value, old)) set(replica, old);
  }
}
