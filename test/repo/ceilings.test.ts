import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { repository } from '../support/files.ts';
import { packageDirectory, type SourceFile, sourceFilesOf } from '../support/source-files.ts';

/**
 * `lines` is the most TypeScript that a package's `src` may have. Raise it only in a commit of its own that says why.
 * `circular` counts the dependencies of one folder on another that are part of a circle. It may only be lowered.
 */
const ceilings: Record<string, { readonly lines: number; readonly circular: number }> = {
  auth: { lines: 1_200, circular: 0 },
  backup: { lines: 8_400, circular: 0 },
  base: { lines: 2_200, circular: 0 },
  'better-auth': { lines: 700, circular: 0 },
  cli: { lines: 10_600, circular: 17 },
  client: { lines: 21_100, circular: 0 },
  dashboard: { lines: 3_200, circular: 12 },
  drill: { lines: 8_400, circular: 13 },
  functions: { lines: 5_600, circular: 0 },
  host: { lines: 8_300, circular: 0 },
  'import-export': { lines: 7_800, circular: 2 },
  kernel: { lines: 34_700, circular: 0 },
  language: { lines: 9_700, circular: 0 },
  log: { lines: 9_200, circular: 30 },
  machine: { lines: 2_300, circular: 0 },
  node: { lines: 24_700, circular: 0 },
  operations: { lines: 2_800, circular: 0 },
  packaging: { lines: 1_100, circular: 0 },
  replay: { lines: 300, circular: 0 },
  testing: { lines: 500, circular: 0 },
  tooling: { lines: 800, circular: 0 },
  vsr: { lines: 15_300, circular: 217 },
  wire: { lines: 8_300, circular: 18 },
  sim: { lines: 30_300, circular: 49 },
};

/** These re-export their whole package, which would put the top folder into a circle with every folder that uses it. */
const entryPoints = ['index.ts', 'internal.ts'];

function circularDependencies(files: readonly SourceFile[]): string[] {
  const uses = new Map<string, Set<string>>();
  for (const { path, imports } of files.filter((file) => !entryPoints.includes(file.path))) {
    const folder = dirname(path);
    uses.set(folder, new Set([...(uses.get(folder) ?? []), ...imports.map(dirname)]));
  }
  const reaches = (from: string, to: string): boolean => {
    const reached = new Set([from]);
    for (const folder of reached) for (const next of uses.get(folder) ?? []) reached.add(next);
    return reached.has(to);
  };
  return [...uses].flatMap(([folder, used]) =>
    [...used]
      .filter((other) => other !== folder && reaches(other, folder))
      .map((other) => `${folder} imports ${other}`),
  );
}

it('has ceilings for every package', () => {
  const names = [...readdirSync(join(repository, 'packages')), 'sim'];
  const packages = names.filter((name) => existsSync(join(packageDirectory(name), 'src')));
  expect(Object.keys(ceilings).sort()).toEqual(packages.sort());
});

describe.each(Object.entries(ceilings))('%s', (name, { lines, circular }) => {
  const files = sourceFilesOf(name);

  it('stays within its lines', () => {
    expect(files.reduce((sum, file) => sum + file.lines, 0)).toBeLessThanOrEqual(lines);
  });

  it('has only the listed number of circular dependencies between folders', () => {
    const found = circularDependencies(files);
    const fix = found.length < circular ? 'lower `circular`' : `remove the new one of:\n${found.join('\n')}\n`;
    expect(found.length, fix).toBe(circular);
  });
});
