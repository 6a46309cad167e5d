// Bounds the memory of a zod 3 validation by patching two internal methods, one of which runs before each issue is
// added. Getters in the input, as in memory-budget.ts, would not work, because zod 3 copies a list before it validates
// the items. Patching is safe because zod 3's internals no longer change.
import { withinMemory } from './memory-budget.ts';

const methods = ['_getOrReturnCtx', '_processInputParams'] as const;

type Method = (
  input: { readonly parent: { readonly common: { readonly issues: unknown[] } } },
  context: unknown,
) => unknown;

/**
 * Memory is checked only beyond this many issues. Even a valid input has a few in the branches of its unions, and must
 * not be refused for its size.
 */
const harmlessIssuesMax = 16;
const callsPerCheck = 256;

export const isZod3 = (schema: object): boolean => methods.every((name) => name in schema);

/** Runs `validate`, which uses `schema`. Returns null if its issues took too much memory. */
export function zod3WithinMemory<T>(schema: object, validate: () => T): T | null {
  let base = schema as Record<(typeof methods)[number], Method>;
  while (!Object.hasOwn(base, methods[0])) base = Object.getPrototypeOf(base);
  const originals = methods.map((name) => [name, base[name]] as const);
  let calls = 0;
  try {
    return withinMemory(undefined, (check) => {
      for (const [name, original] of originals) {
        base[name] = function (input, context) {
          if (input.parent.common.issues.length > harmlessIssuesMax && calls++ % callsPerCheck === 0) check();
          return original.call(this, input, context);
        };
      }
      return validate();
    });
  } finally {
    for (const [name, original] of originals) base[name] = original;
  }
}
