import { createHash } from 'node:crypto';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { bundleName } from '@kimberlite/node';
import type { Plugin } from 'esbuild';
import type { Bundler } from './bundler.ts';
import { declareLocations, findReaders, type Reader } from './file-locations.ts';
import { copiesDirectory, type CopyOptions, PackageCopies } from './package-copies.ts';
import type { Import } from './trace-module.ts';

/** The application's npm packages, bundled. Paths are relative to the code directory within the release. */
export interface BundledPackages {
  readonly bundle: string;
  /** The bundle, and the files that its packages read. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  readonly warnings: readonly string[];
}

/**
 * The bytes of the release's size limit to reserve for each generated line of the bundle, which holds a file's
 * location. It exceeds the longest path.
 */
const lineBytesMax = 8192;

function withCopies(code: Uint8Array, readers: readonly Reader[], options: CopyOptions): BundledPackages {
  const bytes = options.space.bytes - code.length - (readers.length + 1) * lineBytesMax;
  const copies = new PackageCopies(readers, { ...options, space: { bytes, files: options.space.files - 1 } });
  const hasCopies = copies.files.size > 0;
  const bundle = hasCopies ? `${copiesDirectory}/${bundleName}` : bundleName;
  const locations = new Map([['__importMeta', bundleName]]);
  for (const reader of readers)
    if (reader.variable !== undefined) locations.set(reader.variable, copies.pathOf(reader) ?? bundleName);
  // Put a hash of the copied files into the bundle. A node reuses an identical bundle of an earlier release, so the
  // bundle must change whenever they do.
  const hash = createHash('sha256');
  for (const [path, data] of copies.files) hash.update(`${path}\0${data.length}\0`).update(data);
  const end = hasCopies ? `module.exports.copiesHash = '${hash.digest('hex')}';\n` : '';
  const text = Buffer.concat([Buffer.from(declareLocations(bundle, locations)), code, Buffer.from(end)]);
  return { bundle, files: new Map(copies.files).set(bundle, text), warnings: [...copies.warnings] };
}

/**
 * Bundles packages into one file, which exports a function to load each under its key in `members`. The file is
 * CommonJS, so a node need not transform it, and can unload it after the next deploy.
 */
export async function bundlePackages(
  bundle: Bundler,
  members: ReadonlyMap<string, Import>,
  options: CopyOptions,
): Promise<BundledPackages> {
  const { directory, onHosts } = options;
  const readers: Reader[] = [];
  const lines = [...members].map(
    ([name, { kind, file }]) => `export const ${name} = () => ${kind}(${JSON.stringify(file)});`,
  );
  const setup: Plugin['setup'] = (build) => {
    // Give the entry file the ending .mjs, so that esbuild gives CommonJS packages the same default export as Node
    // does.
    build.onResolve({ filter: /^kimberlite-packages$/ }, () => ({ path: join(directory, 'kimberlite-packages.mjs') }));
    build.onLoad({ filter: /kimberlite-packages\.mjs$/ }, () => ({ contents: lines.join('\n') }));
    findReaders(build, directory, readers);
    build.onResolve({ filter: /^[^./#]/ }, async ({ path, pluginData, importer, resolveDir, kind }) => {
      if (pluginData === onHosts || isBuiltin(path)) return undefined;
      const found = await build.resolve(path, { importer, resolveDir, kind, pluginData: onHosts });
      // Leave a missing package out of the bundle, because it is usually optional. If it is required, the nodes' trial
      // load of the release fails.
      return onHosts.takes(path, found.path) || found.errors.length > 0 ? { external: true } : undefined;
    });
  };
  const code = await bundle({
    entryPoints: ['kimberlite-packages'],
    format: 'cjs',
    target: 'node26',
    conditions: ['module-sync'],
    keepNames: true,
    define: { 'import.meta': '__importMeta' },
    plugins: [{ name: 'packages', setup }],
  });
  // Sort the files, because esbuild loads them in any order, and the same project must always give the same release.
  readers.sort((a, b) => (a.file < b.file ? -1 : 1));
  return withCopies(code, readers, options);
}
