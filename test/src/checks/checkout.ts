// The files and the git state of the checkout that is being checked.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

export const readText = (path: string): string => readFileSync(join(root, path), 'utf8');

export const git = (...args: readonly string[]): string =>
  execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 }).trimEnd();

/** Paths relative to the root, in one order on every file system. A downloaded checkout has no git to list them. */
export function filesUnder(directory: string): string[] {
  return readdirSync(join(root, directory), { withFileTypes: true })
    .filter(({ name }) => name !== 'node_modules' && name !== 'dist' && !name.startsWith('.'))
    .flatMap((entry) => (entry.isDirectory() ? filesUnder(`${directory}/${entry.name}`) : `${directory}/${entry.name}`))
    .sort();
}

/** This file records a release's fixtures, and checks nothing. */
const recorder = 'test/compat/release/make-fixtures.run.ts';

export const testFiles = (): string[] =>
  ['packages', 'sim', 'test'].flatMap(filesUnder).filter((path) => /\.(test|run)\.ts$/.test(path) && path !== recorder);
