import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { inject } from 'vitest';
import { repository } from '../../support/files.ts';
import { buildCommit } from './build-commit.mjs';
import type { Release } from './releases.ts';

/** The modules that these tests load from a build, typed as they are in the working tree. */
interface Modules {
  'cli/program': typeof import('../../../packages/cli/src/program.ts');
  'backup/directory/directory': typeof import('../../../packages/backup/src/directory/directory.ts');
  'backup/directory/whole-log': typeof import('../../../packages/backup/src/directory/whole-log.ts');
  'client/index': typeof import('@kimberlite/client');
  'client/machine/index': typeof import('@kimberlite/client/machine');
  'functions/runtime/index': typeof import('../../../packages/functions/src/runtime/index.ts');
  'kernel/index': typeof import('@kimberlite/kernel');
  'node/index': typeof import('@kimberlite/node');
  'node/metrics/metrics': typeof import('../../../packages/node/src/metrics/metrics.ts');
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

/**
 * Builds a release in the directory of `builds-directory.ts`, unless its subdirectory there already holds a finished
 * build.
 */
export function buildRelease({ id, commit }: Release): Build {
  return buildAt(buildCommit(commit, resolve(inject('releaseBuilds'), id)));
}

/** Where earlier releases keep internal modules that have moved since. */
const releasedPaths: Partial<Record<keyof Modules, readonly string[]>> = {
  'backup/directory/directory': ['cli/offline/directory'],
  'backup/directory/whole-log': ['cli/offline/whole-log'],
  'node/metrics/metrics': ['node/admin/metrics', 'node/metrics'],
  'vsr/execution/apply': ['vsr/apply'],
};

function moduleIn(root: string, name: keyof Modules): string {
  const exists = (path: string): boolean => existsSync(join(root, 'packages', `${path.replace('/', '/src/')}.ts`));
  return [name, ...(releasedPaths[name] ?? [])].find(exists) ?? name;
}
