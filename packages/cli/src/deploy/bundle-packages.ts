import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import type { Bundler } from './bundler.ts';
import type { HostPackages } from './host-packages.ts';
import type { Import } from './trace-module.ts';

/**
 * Bundles packages into one file, which exports a function to load each under its key in `members`. It is CommonJS, which a node
 * runs without compiling it first, and can forget after the next deploy.
 */
export function bundlePackages(
  bundle: Bundler,
  directory: string,
  members: ReadonlyMap<string, Import>,
  onHosts: HostPackages,
): Promise<Uint8Array> {
  const lines = [...members].map(
    ([name, { kind, file }]) => `export const ${name} = () => ${kind}(${JSON.stringify(file)});`,
  );
  const setup: Plugin['setup'] = (build) => {
    // For a file with this ending, esbuild gives CommonJS packages the default export that Node gives them.
    build.onResolve({ filter: /^kimberlite-packages$/ }, () => ({ path: join(directory, 'kimberlite-packages.mjs') }));
    build.onLoad({ filter: /kimberlite-packages\.mjs$/ }, () => ({ contents: lines.join('\n') }));
    build.onResolve({ filter: /^[^./#]/ }, async ({ path, pluginData, importer, resolveDir, kind }) => {
      if (pluginData === onHosts || isBuiltin(path)) return undefined;
      const found = await build.resolve(path, { importer, resolveDir, kind, pluginData: onHosts });
      // A missing package is usually optional. If it is not, the trial fails.
      return onHosts.takes(path, found.path) || found.errors.length > 0 ? { external: true } : undefined;
    });
  };
  const meta = "{ url: require('node:url').pathToFileURL(__filename).href, filename: __filename, dirname: __dirname }";
  return bundle({
    entryPoints: ['kimberlite-packages'],
    format: 'cjs',
    target: 'node20.19',
    conditions: ['module-sync'],
    keepNames: true,
    define: { 'import.meta': '__importMeta' },
    banner: { js: `const __importMeta = ${meta};` },
    plugins: [{ name: 'packages', setup }],
  });
}
