import { readFileSync, rmSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { build, type Plugin } from 'esbuild';

/** Keeps `import.meta.url` pointing at each module's own file. The packages are siblings in a checkout and in the tarball. */
const originalUrls = (repository: string, outdir: string): Plugin => ({
  name: 'original-urls',
  setup(bundler) {
    bundler.onLoad({ filter: /\.js$/ }, ({ path }) => {
      if (!path.startsWith(join(repository, 'packages'))) return undefined;
      const url = `new URL(${JSON.stringify(relative(outdir, path).replaceAll(sep, '/'))}, import.meta.url).href`;
      return { contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', url) };
    });
  },
});

/** Joins the CLI's modules into a few files. Loading hundreds of them would be most of a command's or a node's start. */
export async function bundleCli(repository: string): Promise<void> {
  const outdir = join(repository, 'packages/cli/dist/bundle');
  rmSync(outdir, { recursive: true, force: true });
  await build({
    absWorkingDir: repository,
    entryPoints: ['packages/cli/dist/index.js'],
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // Optional native add-ons of ws.
    external: ['bufferutil', 'utf-8-validate'],
    // For the CommonJS libraries.
    banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
    plugins: [originalUrls(repository, outdir)],
  });
}
