import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { repository } from '../support/files.ts';
import { packageDirectory, type SourceFile, sourceFilesOf } from '../support/source-files.ts';

/**
 * How many dependencies of one folder on another are part of a circle, in each package. A count may only be lowered.
 */
const counts: Record<string, number> = {
  adapter: 2,
  'app-runtime': 0,
  auth: 0,
  backup: 0,
  base: 0,
  'better-auth': 0,
  cli: 15,
  client: 0,
  dashboard: 2,
  drill: 13,
  functions: 0,
  host: 0,
  'import-export': 2,
  kernel: 0,
  language: 0,
  log: 30,
  machine: 0,
  node: 0,
  'node-base': 0,
  operations: 0,
  packaging: 0,
  replay: 0,
  testing: 0,
  tooling: 0,
  vsr: 217,
  wire: 16,
  sim: 49,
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

it('has a count for every package', () => {
  const names = [...readdirSync(join(repository, 'packages')), 'sim'];
  const packages = names.filter((name) => existsSync(join(packageDirectory(name), 'src')));
  expect(Object.keys(counts).sort()).toEqual(packages.sort());
});

describe.each(Object.entries(counts))('%s', (name, circular) => {
  const files = sourceFilesOf(name);

  it('has only the listed number of circular dependencies between folders', () => {
    const found = circularDependencies(files);
    const fix = found.length < circular ? 'lower the count' : `remove the new one of:\n${found.join('\n')}\n`;
    expect(found.length, fix).toBe(circular);
  });
});
