import type { MakeObject } from '@kimberlite/base/internal';

/**
 * The total source length, in characters, of the cached functions. The cache lets tables with equal columns share one
 * optimized function.
 */
const keptLengthMax = 131_072;

const compiled = new Map<string, MakeObject>();
let keptLength = 0;

/**
 * Generates a function that builds an object with these property names from an array of values. Returns null if the
 * process forbids generated code. The names enter the code only as JSON strings, so they cannot inject any.
 */
export function compileLiteral(names: readonly string[]): MakeObject | null {
  const source = `return {${names.map((name, i) => `${JSON.stringify(name)}: values[${i}]`).join()}};`;
  const known = compiled.get(source);
  if (known !== undefined) return known;
  if (keptLength > keptLengthMax) {
    compiled.clear();
    keptLength = 0;
  }
  try {
    const make = new Function('values', source) as MakeObject;
    keptLength += source.length;
    compiled.set(source, make);
    return make;
  } catch (error) {
    if (error instanceof EvalError) return null;
    throw error;
  }
}
