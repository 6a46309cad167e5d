// Validating bad input can exhaust the heap. For example, a list of a megabyte of `{},` yields an issue for every
// missing field of every item, and Standard Schema has no way to limit them. So the input itself ends the validation:
// some of its members become getters, which throw once the heap has grown too far.

/** How far the heap may grow during a validation: about twice what a copy of the most object-heavy input takes. */
const growthBytesMax = 48 * 1_048_576;
/** The heap is checked once per this many values that the validator reads from a collection. */
const valuesPerCheck = 256;

/**
 * Loaded at run time, because an import would stop web pages from bundling `kimberlite/functions`, which reaches this
 * file.
 */
const v8 = globalThis.process?.getBuiltinModule?.('node:v8');

/** The heap bytes in use, without the young generation, which is mostly garbage. */
const retainedBytes = (): number =>
  (v8?.getHeapSpaceStatistics() ?? []).reduce(
    (sum, each) => sum + (each.space_name.startsWith('new_') ? 0 : each.space_used_size),
    0,
  );

const setMember = (parent: object, name: PropertyKey, value: unknown): boolean =>
  Reflect.defineProperty(parent, name, { value, writable: true });

/** Makes reads of the value's parts call `check`, and returns how many parts it has. */
function watch(value: unknown, check: () => void, undo: (() => void)[]): number {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return 1;
  const isIterated = value instanceof Map || value instanceof Set;
  const parent = (isIterated ? [...value] : value) as Record<PropertyKey, unknown>;
  let [count, checked] = [1, 0];
  for (const name of Array.isArray(parent) ? parent.keys() : Object.keys(parent)) {
    const member = parent[name];
    count += watch(member, check, undo);
    if (count - checked < valuesPerCheck) continue;
    checked = count;
    Reflect.defineProperty(parent, name, {
      get() {
        check();
        return member;
      },
      set(this: object, next: unknown) {
        setMember(this, name, next);
      },
    });
    undo.push(() => Object.hasOwn(parent, name) && setMember(parent, name, parent[name]));
  }
  if (isIterated && checked > 0 && Array.isArray(parent)) {
    Reflect.defineProperty(value, Symbol.iterator, { value: () => parent.values(), configurable: true });
    undo.push(() => Reflect.deleteProperty(value, Symbol.iterator));
  }
  return count;
}

/** Runs `validate`, which reads `input` or calls `check`. Returns null if that took too much memory. */
export function withinMemory<T>(input: unknown, validate: (check: () => void) => T): T | null {
  const undo: (() => void)[] = [];
  let [leastBytes, isExceeded, isDone] = [Infinity, false, false];
  const check = (): void => {
    if (isDone) return;
    const bytes = retainedBytes();
    leastBytes = Math.min(leastBytes, bytes);
    isExceeded ||= bytes - leastBytes > growthBytesMax;
    if (isExceeded) throw new RangeError('the validation takes too much memory');
  };
  try {
    watch(input, check, undo);
    const result = validate(check);
    return isExceeded ? null : result;
  } catch (error) {
    if (isExceeded) return null;
    throw error;
  } finally {
    isDone = true;
    for (const each of undo) each();
  }
}
