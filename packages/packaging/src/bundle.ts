import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { entryPoints } from './entry-points.ts';
import { inFunctionScope } from './function-scope.ts';

/**
 * Keeps `import.meta.url` pointing at each module's own file. The packages are siblings in a checkout and in the
 * tarball. `edit` makes further changes to the text of the packages' modules.
 */
export const originalUrls = (repository: string, outdir: string, edit = (text: string) => text): Plugin => ({
  name: 'original-urls',
  setup(bundler) {
    bundler.onLoad({ filter: /\.js$/ }, ({ path }) => {
      if (!path.startsWith(join(repository, 'packages'))) return undefined;
      const url = `new URL(${JSON.stringify(relative(outdir, path).replaceAll(sep, '/'))}, import.meta.url).href`;
      return { contents: edit(readFileSync(path, 'utf8')).replaceAll('import.meta.url', url) };
    });
  },
});

/**
 * Loads `node:http` with `require`. An `import` would read all its exports, including `WebSocket`, which loads undici
 * and so slows a node's start.
 */
const requiredHttp: Plugin = {
  name: 'required-http',
  setup(bundler) {
    const namespace = 'required';
    bundler.onResolve({ filter: /^node:http$/ }, ({ kind }) =>
      kind === 'import-statement' ? { path: 'http', namespace } : undefined,
    );
    bundler.onLoad({ filter: /^/, namespace }, () => ({ contents: "module.exports = require('node:http');" }));
  },
};

/**
 * Defines `require` for the bundled CommonJS libraries. It avoids `import.meta`, so that an application can still
 * bundle the SDK as CommonJS.
 */
const requireBuiltin = `const require = (id) => {
  const builtin = process.getBuiltinModule(id);
  if (builtin === undefined) throw new Error(id + ' is not part of the bundle');
  return builtin;
};`;

/** The packages in which a busy node spends its time. */
const hotModule = /^packages\/(adapter|app-runtime|base|functions|host|kernel|language|log|node|node-base|vsr|wire)\//;

/**
 * Bundles all code that runs under Node.js into a few files, because loading hundreds of modules would dominate the
 * startup time. Each module is in exactly one file, so the CLI and the entry points share their classes.
 */
export async function bundle(repository: string): Promise<void> {
  const outdir = join(repository, 'packages/cli/dist/bundle');
  rmSync(outdir, { recursive: true, force: true });
  const { metafile } = await build({
    absWorkingDir: repository,
    entryPoints: {
      index: 'packages/cli/dist/index.js',
      'sim-worker': 'sim/dist/front-end/worker.js',
      'action-process': 'packages/app-runtime/dist/actions/child/main.js',
      'acme-worker': 'packages/node/dist/https/acme-worker.js',
      'workload-process': 'packages/drill/dist/application/child/main.js',
      ...entryPoints,
    },
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // Optional native add-ons, which ws does without, and the application's own React.
    external: ['bufferutil', 'utf-8-validate', 'react'],
    banner: { js: requireBuiltin },
    plugins: [originalUrls(repository, outdir), requiredHttp],
    metafile: true,
  });
  for (const [file, { inputs, imports }] of Object.entries(metafile.outputs)) {
    if (!Object.keys(inputs).some((path) => hotModule.test(path))) continue;
    const statements = imports.filter(({ kind }) => kind === 'import-statement');
    const path = join(repository, file);
    writeFileSync(path, await inFunctionScope(readFileSync(path, 'utf8'), statements.length));
  }
  // Build a second copy of the channel between a node and its action process, as CommonJS. The script that a drill
  // preloads needs the channel before any ES module has loaded.
  await build({
    absWorkingDir: repository,
    entryPoints: ['packages/app-runtime/dist/actions/protocol/channel.js'],
    outfile: join(outdir, 'action-channel.cjs'),
    bundle: true,
    platform: 'node',
  });
}

/**
 * Bundles `kimberlite/better-auth` separately from the main bundle; it uses only Kimberlite's public API. A deployed
 * application can then include it together with the better-auth package, which is not installed on the hosts.
 */
export async function bundleBetterAuth(repository: string): Promise<void> {
  await build({
    absWorkingDir: repository,
    entryPoints: ['packages/better-auth/dist/index.js'],
    outfile: 'dist/node/better-auth.js',
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    alias: { '@kimberlite/functions': 'kimberlite/functions' },
  });
}
