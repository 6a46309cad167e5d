// The builds that a benchmark compares.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildCommit } from '../compat/release/build-commit.mjs';
import { refuse } from './refuse.mjs';

const repository = fileURLToPath(new URL('../..', import.meta.url));
const releases = readFileSync(join(repository, 'test/compat/release/releases.ts'), 'utf8').match(/\b[\da-f]{40}\b/g);

export const thisBuild = { name: 'this build', checkout: repository };
export const newestRelease = releases.at(-1);

/** @type {(against: string) => { name: string, checkout: string }} */
export function otherBuild(against) {
  if (existsSync(join(against, 'packages/cli/dist'))) return { name: against, checkout: resolve(against) };
  const found = spawnSync('git', ['rev-parse', '--verify', `${against}^{commit}`], {
    cwd: repository,
    encoding: 'utf8',
  });
  if (found.status !== 0)
    refuse(`${against} is neither a built checkout nor a commit; in a shallow clone, run \`git fetch --unshallow\``);
  const kept = process.env.RELEASE_BUILDS;
  const directory = kept ?? mkdtempSync(join(tmpdir(), 'kimberlite-releases-'));
  if (kept === undefined) process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  const name = found.stdout.slice(0, 7);
  return { name, checkout: buildCommit(found.stdout.trim(), resolve(directory, name)) };
}
