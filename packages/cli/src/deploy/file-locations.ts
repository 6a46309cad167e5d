import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, posix, resolve } from 'node:path';
import { isFile } from '@kimberlite/node';
import type { PluginBuild } from 'esbuild';
import { manifestOf, nameOf, packageNameOf, rootOf } from './installed-packages.ts';
import { nameIn } from './release-paths.ts';

// All files of a bundle share one `__dirname` and one `import.meta`. A file that uses them is therefore rewritten to
// use a variable of its own, which points into the copy of its package.

/** A bundled file that looks for other files while it runs. */
export interface Reader {
  readonly file: string;
  readonly root: string;
  /**
   * The name of the generated variable that replaces the file's `__dirname` and `import.meta`. Undefined if the file
   * needs no location, and only imports packages by computed names.
   */
  readonly variable: string | undefined;
  /** The packages that it may load outside the bundle. */
  readonly dependencies: readonly string[];
}

const mayRead = /__dirname|__filename|import\.meta(?!\.env)|require\.resolve|\b(require|import)\((?!\s*['"])/;
const startsScripts = /\bWorker\(|\bfork\b|\bexecPath\b/;
// Patterns for an `import()` with a computed argument, and for imports with a literal one. Both assume code as esbuild
// formats it.
const computedImport = /\bimport\((?!["`])/;
const bundledImports = /(\bfrom |\bimport |(?<![\w$.])(require|import)\()"[^"\n]*"/g;

/** The strings that could be paths or packages. */
const stringsIn = (code: string): string[] =>
  [...code.matchAll(/["'`]([\w@./-]+)(?=["'`$])/g)].map(([, text = '']) => text);

/**
 * The package's declared dependencies whose names occur as strings in `code`. It also searches the package's other
 * scripts whose paths occur there.
 */
function dependenciesNamed(code: string, file: string, root: string): string[] {
  const { dependencies, optionalDependencies, peerDependencies } = manifestOf(root);
  const named = new Set(startsScripts.test(code) ? Object.keys(dependencies ?? {}) : []);
  const scripts = new Set([file]);
  for (const script of scripts) {
    for (const text of stringsIn(script === file ? code : readFileSync(script, 'utf8'))) {
      named.add(packageNameOf(text));
      if (!/^\.\.?\/.*\w|\.[cm]?js$/.test(text)) continue;
      const found = ['', '.js', '/index.js'].map((ending) => resolve(dirname(script), text + ending)).find(isFile);
      if (found !== undefined && /\.[cm]?js$/.test(found) && rootOf(found) === root) scripts.add(found);
    }
  }
  const declared = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
  return declared.filter((name) => named.has(name));
}

async function withLocation({ esbuild }: PluginBuild, source: string, variable: string): Promise<string> {
  const define = {
    __dirname: `${variable}.dirname`,
    __filename: `${variable}.filename`,
    'import.meta': variable,
    'import.meta.env': 'undefined',
    'require.resolve': `${variable}.requireResolve`,
    require: `${variable}_require`,
  };
  const { code } = await esbuild.transform(source, { define, platform: 'node', logLevel: 'silent' });
  // Restore `require` for literal arguments, which esbuild must see to bundle them, and redirect only computed ones. An
  // array argument is an AMD call, which does not run on Node.
  const literal = String.raw`\s*(/\*.*\*/\s*|//.*\n\s*)*([^?\n]*\? )?["\x60[]`;
  const computed = new RegExp(String.raw`${define.require}\((?!${literal})`, 'g');
  return code.replace(computed, `${variable}.require(`).replaceAll(define.require, 'require');
}

/**
 * Adds an esbuild hook that finds the files which locate other files at run time, as through `__dirname`. It rewrites
 * them to use their package's copy in the release, and adds them to `readers`.
 */
export function findReaders(build: PluginBuild, directory: string, readers: Reader[]): void {
  build.onLoad({ filter: /\.[cm]?js$/, namespace: 'file' }, async ({ path: file }) => {
    const source = readFileSync(file, 'utf8');
    if (!mayRead.test(source)) return undefined;
    const root = rootOf(file);
    // Skip Kimberlite's own packages, which read files only for the CLI's commands.
    if (/^kimberlite$|^@kimberlite\//.test(nameOf(root))) return undefined;
    const variable = `__location_${createHash('sha256').update(nameIn(directory, file)).digest('hex').slice(0, 16)}`;
    // Ignore a syntax error here. The build itself reports it later, with the file's name.
    const code = await withLocation(build, source, variable).catch(() => '');
    const isLocated = code.includes(variable);
    if (!isLocated && !computedImport.test(code)) return undefined;
    // Remove the imports that esbuild bundles. Keep calls of a `require` that the file has created itself, which
    // esbuild does not follow.
    const unbundled = code.replace(bundledImports, (text) =>
      text.startsWith('require') && /\brequire = /.test(code) ? text : '',
    );
    // If the file only has computed imports, leave out the packages that it also imports statically. It has no reason
    // to compute their names.
    const dependencies = dependenciesNamed(unbundled, file, root).filter(
      (name) => isLocated || !code.includes(` from "${name}";`),
    );
    readers.push({ file, root, variable: isLocated ? variable : undefined, dependencies });
    return isLocated ? { contents: code } : undefined;
  });
}

const locate = String.raw`const __locate = (path) => {
  const [paths, { pathToFileURL }] = [require('node:path'), require('node:url')];
  const filename = paths.join(__dirname, path), dirname = paths.dirname(filename), url = pathToFileURL(filename).href;
  const requireResolve = require('node:module').createRequire(filename).resolve;
  const isRelative = (id) => /^\.\.?\//.test(id);
  return {
    url, filename, dirname, requireResolve,
    resolve: (id) => (isRelative(id) || id.includes(':') ? new URL(id, url) : pathToFileURL(requireResolve(id))).href,
    require: (id) => require(isRelative(id) ? paths.join(dirname, id) : id),
  };
};`;

/** The start of a bundle, which declares each variable. The paths are those in the release. */
export function declareLocations(bundle: string, paths: ReadonlyMap<string, string>): string {
  const lines = [...paths].map(
    ([variable, path]) =>
      `const ${variable} = __locate(${JSON.stringify(posix.relative(posix.dirname(bundle), path))});`,
  );
  return [locate, ...lines, ''].join('\n');
}
