import { readFileSync } from 'node:fs';
import type { Build } from '../release/build.ts';
import { Fixtures, sectionsOf } from '../release/fixtures.ts';
import { type Release, releases } from '../release/releases.ts';
import { compile } from './compiler.ts';

// A program is one line of a module, and starts with its label in a comment.

export const labelOf = (line: string): string => /^\/\* (.*?) \*\//.exec(line)?.[1] ?? line;

/** The generated modules of a release, by entry point. */
const generated = (release: Release): ReadonlyMap<string, string> =>
  sectionsOf(new Fixtures(release).text('types.txt'));

/** Programs that combine several types or have type parameters, by the first release that compiles them. */
const combined = sectionsOf(readFileSync(new URL('programs.txt', import.meta.url), 'utf8'));

/** The programs that the releases before `release` have recorded for an entry point. */
export const programsBefore = (release: Release, entry: string): ReadonlySet<string> =>
  new Set(
    releases
      .filter(({ protocol }) => protocol < release.protocol)
      .flatMap((earlier) => generated(earlier).get(entry)?.split('\n') ?? []),
  );

/** The compiler's message for each program of these releases that `build` refuses, by a name such as `0.3.0 switch ErrorCode`. */
export async function refusedPrograms(build: Build, of: readonly Release[]): Promise<Record<string, string>> {
  const modules = of.flatMap((release) =>
    [...generated(release).values(), combined.get(release.name) ?? ''].map((text) => ({ release, text })),
  );
  await using compilation = await compile(
    build,
    modules.map(({ text }) => text),
  );
  const refused: Record<string, string> = {};
  for (const [file, { release }] of modules.entries())
    for (const { line, message } of await compilation.failures(file))
      refused[`${release.name} ${labelOf(line)}`] = message;
  return refused;
}
