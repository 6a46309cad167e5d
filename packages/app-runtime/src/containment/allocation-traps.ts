import { currentTask } from './application-code.ts';

// V8 cannot interrupt a built-in function, and ends the process if one needs too large an array. These traps turn the
// usual ways to ask for such an array into errors.

/**
 * The longest array that application code may create through the trapped methods. V8 stores a longer new array as a
 * dictionary, which takes many seconds and gigabytes to fill.
 */
export const elementsMax = 2 ** 25;

type Method = (this: unknown, ...args: unknown[]) => unknown;

const lengthOf = (value: unknown): number => {
  const length = (value as { readonly length?: unknown } | null | undefined)?.length;
  return typeof length === 'number' ? length : 0;
};

/**
 * Whether the running code has limits on its allocations. The commands of a custom state machine have none, because
 * they must have the same outcome in every process and release.
 */
function isLimited(): boolean {
  const owner = currentTask()?.owner;
  return owner !== undefined && (owner.module !== 'the machine' || owner.name !== undefined);
}

function refuse(what: string): never {
  throw new RangeError(`${what} could exhaust the node's memory; use an array of at most ${elementsMax} elements`);
}

/**
 * Patches built-in methods such as `Array.from` to throw instead of building a huge array. Call it before loading the
 * application's module.
 */
export function installAllocationTraps(): void {
  const { fill, keys } = Array.prototype as unknown as Record<'fill' | 'keys', Method>;
  const from = Array.from as Method;
  const split = String.prototype.split as Method;
  const check = (what: string, array: unknown): void => {
    if (lengthOf(array) > elementsMax && isLimited()) refuse(`${what} with ${lengthOf(array)} elements`);
  };
  const traps = {
    fill(this: unknown, value: unknown, start?: unknown, end?: unknown): unknown {
      check('fill()', this);
      return fill.call(this, value, start, end);
    },
    keys(this: unknown): unknown {
      check('keys()', this);
      return keys.call(this);
    },
    from(this: unknown, items: unknown, map?: unknown, self?: unknown): unknown {
      check('Array.from()', items);
      return from.call(this, items, map, self);
    },
    split(this: unknown, separator: unknown, limit: unknown): unknown {
      const isLarge = typeof this === 'string' && this.length > elementsMax && limit === undefined;
      if (!isLarge || !isLimited()) return split.call(this, separator, limit);
      const parts = separator === '' ? this : split.call(this, separator, elementsMax + 1);
      return lengthOf(parts) > elementsMax ? refuse(`split() of ${lengthOf(this)} characters`) : parts;
    },
  };
  Object.assign(Array.prototype, { fill: traps.fill, keys: traps.keys });
  Object.assign(Array, { from: traps.from });
  Object.assign(String.prototype, { split: traps.split });
}
