import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { repository } from '../support/dev-cluster.ts';

export const releaseCommit = '729117888ab7703437707a201983450337ff87d7';

/** The modules that these tests load from a build, typed as they are in the working tree. */
interface Modules {
  'cli/program': typeof import('../../packages/cli/src/program.ts');
  'cli/offline/directory': typeof import('../../packages/cli/src/offline/directory.ts');
  'cli/offline/whole-log': typeof import('../../packages/cli/src/offline/whole-log.ts');
  'client/index': typeof import('@kimberlite/client');
  'node/index': typeof import('@kimberlite/node');
  'node/admin/metrics': typeof import('../../packages/node/src/admin/metrics.ts');
  'vsr/index': typeof import('@kimberlite/vsr');
  'vsr/execution/apply': { applyOp: (replica: unknown, prepare: unknown) => void };
  'wire/index': typeof import('@kimberlite/wire');
}

/** A built checkout of this repository. */
export interface Build {
  readonly root: string;
  readonly bin: string;
  readonly load: <Name extends keyof Modules>(name: Name) => Modules[Name];
}

function buildAt(root: string): Build {
  // `require` bypasses Vitest's aliases, which would mix current packages into the release.
  const require = createRequire(import.meta.url);
  return {
    root,
    bin: join(root, 'packages/cli/bin/kimberlite.js'),
    load: (name) => require(join(root, 'packages', `${moduleIn(root, name).replace('/', '/dist/')}.js`)),
  };
}

export const currentBuild: Build = buildAt(repository);

/** Builds the released commit below `scratch`, unless RELEASE_BUILD names a checkout of it that is already built. */
export function buildRelease(scratch: string): Build {
  const given = process.env['RELEASE_BUILD'];
  if (given !== undefined) {
    if (existsSync(join(given, 'packages/cli/dist'))) return buildAt(resolve(given));
    throw new Error(`RELEASE_BUILD is not a built checkout: ${given}; run \`npm run build\` there, or unset it`);
  }
  const root = join(scratch, 'release');
  const archive = join(scratch, 'release.tar');
  mkdirSync(root);
  try {
    execFileSync('git', ['archive', '--output', archive, releaseCommit], { cwd: repository });
  } catch (cause) {
    throw new Error(`cannot read commit ${releaseCommit}; in a shallow clone, run \`git fetch --unshallow\``, {
      cause,
    });
  }
  execFileSync('tar', ['-xf', archive, '-C', root]);
  rmSync(archive);
  const env = { ...process.env, NODE_PATH: undefined };
  execFileSync('npm', ['run', 'build'], { cwd: root, env, stdio: 'inherit' });
  return buildAt(root);
}

/** Where the release keeps internal modules that have moved since. */
const releasedPaths = { 'node/admin/metrics': 'node/metrics', 'vsr/execution/apply': 'vsr/apply' };

function moduleIn(root, name) {
  return existsSync(join(root, 'packages', `${name.replace('/', '/src/')}.ts`)) ? name : releasedPaths[name];
}
