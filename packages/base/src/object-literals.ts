/** Makes a plain object from one value for each of its names. */
export type MakeObject = (values: readonly unknown[]) => object;

/**
 * An object literal is several times faster than adding members by name, but only generated code can have one for a
 * table's columns. Pure packages generate no code, so a process may set a compiler here. If `compile` returns null, the
 * caller adds the members by name.
 */
export const objectLiterals = {
  compile: (_names: readonly string[]): MakeObject | null => null,
};
