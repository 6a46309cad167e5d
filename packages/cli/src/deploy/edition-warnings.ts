// Warns of nodes that ignore a module's `edition`. A node of release 0.5.0 runs the module with its own
// `defineFunctions`, which ignores that option without an error.

/** By replica: the edition that it found in a release, null for none, and undefined if it does not know of editions. */
export type NodeEditions = ReadonlyMap<number, string | null | undefined>;

/** Guesses the edition from a module's own files. The CLI does not run them, because it may lack their secrets. */
export const editionInSources = (sources: readonly string[]): string | undefined =>
  /\bedition['"]?\s*[:=]\s*['"`](0\.\d+)['"`]/i.exec(sources.join('\n'))?.[1];

/**
 * Warns about each node that reports no edition although the module has one. `guessed` is used only if no node reports
 * one.
 */
export function editionWarnings(found: NodeEditions, guessed: string | undefined): string[] {
  const edition = [...found.values(), guessed].find((each) => each !== undefined) ?? null;
  if (edition === null) return [];
  return [...found.keys()]
    .filter((replica) => found.get(replica) === undefined)
    .map(
      (replica) => `warning: node ${replica} is too old for the edition ${edition}, and ignores it. Upgrade the node.`,
    );
}
