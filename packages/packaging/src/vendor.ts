import { copyFileSync, existsSync, mkdirSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { readManifest, writeManifest } from './manifest.ts';

/** The parts of a workspace package that ship. Source maps point into `src`. */
const ownFiles = /^(dist\/|src\/|bin\/kimberlite\.js$)/;

/** The sources, tests and prebuilt browser bundles that make up half of these libraries. */
const unusedFiles: Readonly<Record<string, RegExp>> = {
  msgpackr: /^dist\/.*\.(js|map)$/,
  zod: /^src\//,
};

/** Whether to ship a file. `source` is the directory of its package, and `path` is relative to that, with slashes. */
export type FileFilter = (file: { readonly name: string; readonly source: string; readonly path: string }) => boolean;

/** A package's directory in the checkout, and that of its copy. */
export interface Vendored {
  readonly source: string;
  readonly target: string;
}

/** The source directory of each package, by name. */
type Sources = Map<string, string>;

/**
 * Replaces `destination/node_modules` with copies of packages and everything they need at run time.
 * Optional dependencies are left out: they are native add-ons, which would tie the tarball to one platform.
 */
export function vendor(
  packageDirectories: readonly string[],
  destination: string,
  ships: FileFilter = () => true,
): readonly Vendored[] {
  const copies: Vendored[] = [];
  const modules = join(destination, 'node_modules');
  const topLevel: Sources = new Map();

  const place = (name: string, source: string, parent: string, nested: Sources): void => {
    const target = join(parent, name);
    copyPackage(source, target, ships);
    copies.push({ source, target });
    const visible = new Map(nested);
    // Choose every location before descending: a nested copy also shadows the top level for its siblings.
    const steps = dependenciesOf(source).flatMap(([dependency, directory]) => {
      const found = visible.get(dependency) ?? topLevel.get(dependency);
      if (found === directory) return [];
      if (found === undefined) {
        topLevel.set(dependency, directory);
        return () => place(dependency, directory, modules, new Map());
      }
      visible.set(dependency, directory);
      return () => place(dependency, directory, join(target, 'node_modules'), visible);
    });
    for (const step of steps) step();
  };

  rmSync(modules, { recursive: true, force: true });
  const roots = packageDirectories.map((path) => [readManifest(path).name, realpathSync(path)] as const);
  for (const [name, source] of roots) topLevel.set(name, source);
  for (const [name, source] of roots) place(name, source, modules, new Map());
  return copies;
}

/** The directories of these packages, and of all that they need at run time. */
export function withDependencies(packageDirectories: readonly string[]): ReadonlySet<string> {
  const found = new Set(packageDirectories.map((path) => realpathSync(path)));
  for (const source of found) for (const [, directory] of dependenciesOf(source)) found.add(directory);
  return found;
}

function dependenciesOf(source: string): [name: string, directory: string][] {
  return Object.keys(readManifest(source).dependencies ?? {}).map((name) => [name, locate(name, source)]);
}

/**
 * Finds the directory of a dependency. `require.resolve` cannot do this, because a package's `exports` may hide its
 * manifest.
 */
export function locate(name: string, dependent: string): string {
  for (let directory = dependent; directory !== dirname(directory); directory = dirname(directory)) {
    const candidate = join(directory, 'node_modules', name);
    if (existsSync(candidate)) return realpathSync(candidate);
  }
  throw new Error(`${dependent} needs ${name}, which is not installed; delete node_modules and run \`npm run build\``);
}

function copyPackage(source: string, target: string, ships: FileFilter): void {
  const { dependencies, devDependencies, ...manifest } = readManifest(source);
  const { name } = manifest;
  const isOwn = name.startsWith('@kimberlite/');
  const isUsed = (path: string): boolean =>
    isOwn ? ownFiles.test(path) && !isStaleOutput(source, path) : !unusedFiles[name]?.test(path);
  mkdirSync(target, { recursive: true });
  for (const path of filesIn(source)) {
    if (!ships({ name, source, path }) || !isUsed(path)) continue;
    mkdirSync(dirname(join(target, path)), { recursive: true });
    copyFileSync(join(source, path), join(target, path));
  }
  // `main` and `types` serve resolvers that ignore `exports`.
  if (isOwn) writeManifest(target, { ...manifest, main: './dist/index.js', types: './dist/index.d.ts' });
}

/**
 * Whether the file is compiler output whose source was moved or deleted. Bundles do not count, and are recognised by
 * having no declaration file.
 */
function isStaleOutput(packageDirectory: string, file: string): boolean {
  const [, name] = /^dist\/(.+)\.(?:js|d\.ts)(?:\.map)?$/.exec(file) ?? [];
  if (name === undefined) return false;
  const has = (path: string): boolean => existsSync(join(packageDirectory, path));
  return has(`dist/${name}.d.ts`) && !has(`src/${name}.ts`) && !has(`src/${name}.tsx`);
}

function filesIn(source: string, folder = ''): string[] {
  return readdirSync(join(source, folder), { withFileTypes: true })
    .filter(({ name }) => name !== 'node_modules' && !name.endsWith('.tsbuildinfo'))
    .flatMap((entry) => {
      const path = posix.join(folder, entry.name);
      return entry.isDirectory() ? filesIn(source, path) : path;
    });
}
