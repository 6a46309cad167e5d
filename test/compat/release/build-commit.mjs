import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Builds a commit of this repository in `root`, unless that already holds a finished build. All output goes to stderr.
 * @param {string} commit
 * @param {string} root An absolute path.
 * @returns {string} `root`
 */
export function buildCommit(commit, root) {
  const unfinished = `${root}.tar`;
  if (existsSync(join(root, 'packages/cli/dist')) && !existsSync(unfinished)) return root;
  mkdirSync(root, { recursive: true });
  try {
    execFileSync('git', ['archive', '--output', unfinished, commit], { cwd: new URL('../../..', import.meta.url) });
  } catch (cause) {
    throw new Error(`cannot read commit ${commit}; in a shallow clone, run \`git fetch --unshallow\``, { cause });
  }
  execFileSync('tar', ['-xf', unfinished, '-C', root]);
  const env = { ...process.env, NODE_PATH: undefined };
  if (env.INSTALL_CA_CERTS) env.NODE_EXTRA_CA_CERTS = env.INSTALL_CA_CERTS;
  execFileSync('npm', ['run', 'build'], { cwd: root, env, stdio: ['ignore', 2, 2] });
  rmSync(unfinished);
  return root;
}
