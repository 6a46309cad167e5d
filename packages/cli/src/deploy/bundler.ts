import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';
import type * as Esbuild from 'esbuild';

/** Runs esbuild without writing anything, and returns its first output. */
export type Bundler = (options: Esbuild.BuildOptions) => Promise<Uint8Array>;

/** Loads an installed esbuild. It is not bundled, because the tarball cannot carry its native binary. */
function findEsbuild(places: readonly string[]): typeof Esbuild {
  for (const place of places) {
    try {
      return createRequire(place)('esbuild');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error;
    }
  }
  throw fail('BundlerMissing', 'Deploying needs esbuild in the project.', 'Run `npm install --save-dev esbuild`.');
}

export function bundlerFor(directory: string, module: string): Bundler {
  const { build } = findEsbuild([module, join(directory, 'package.json'), import.meta.url]);
  const common = { absWorkingDir: directory, outdir: 'out', bundle: true, platform: 'node', tsconfigRaw: {} } as const;
  return async (options) => {
    try {
      const { outputFiles } = await build({ ...common, ...options, logLevel: 'silent', write: false });
      return outputFiles[0]?.contents ?? new Uint8Array();
    } catch (error) {
      const [first] = (error as Partial<Esbuild.BuildFailure>).errors ?? [];
      if (first === undefined) throw error;
      const place = first.location === null ? '' : ` (${first.location.file}:${first.location.line})`;
      const fix = place.includes('node_modules')
        ? 'Install that package on the hosts, and name it in --external.'
        : undefined;
      throw fail('FunctionsInvalid', `The module cannot be bundled: ${first.text}${place}`, fix);
    }
  };
}
