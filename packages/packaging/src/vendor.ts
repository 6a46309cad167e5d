import { cpSync, existsSync, realpathSync, rmSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { readManifest, writeManifest } from './manifest.ts';

/** The parts of a workspace package that ship. Source maps point into `src`. */
const shippedPaths = ['dist', 'src', 'bin/kimberlite.js'];

/** The source directory of each package, by name. */
type Sources = Map<string, string>;

/**
 * Replaces `destination/node_modules` with copies of packages and everything they need at run time.
 * Optional dependencies are left out: they are native add-ons, which would tie the tarball to one platform.
 */
export function vendor(packageDirectories: readonly string[], destination: string): void {
  const modules = join(destination, 'node_modules');
  const topLevel: Sources = new Map();

  const place = (name: string, source: string, parent: string, nested: Sources): void => {
    const target = join(parent, name);
    copyPackage(source, target);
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
}

function dependenciesOf(source: string): [name: string, directory: string][] {
  return Object.keys(readManifest(source).dependencies ?? {}).map((name) => [name, locate(name, source)]);
}

/** `require.resolve` cannot do this, because a package's `exports` may hide its manifest. */
function locate(name: string, dependent: string): string {
  for (let directory = dependent; directory !== dirname(directory); directory = dirname(directory)) {
    const candidate = join(directory, 'node_modules', name);
    if (existsSync(candidate)) return realpathSync(candidate);
  }
  throw new Error(`${dependent} needs ${name}, which is not installed; delete node_modules and run \`npm run build\``);
}

function copyPackage(source: string, target: string): void {
  const { dependencies, devDependencies, ...manifest } = readManifest(source);
  if (!manifest.name.startsWith('@kimberlite/')) return copy(source, target);
  for (const path of shippedPaths) {
    if (existsSync(join(source, path)))
      copy(join(source, path), join(target, path), (file) => isStaleOutput(source, file));
  }
  // `main` and `types` serve resolvers that ignore `exports`.
  writeManifest(target, { ...manifest, main: './dist/index.js', types: './dist/index.d.ts' });
}

/** The compiler keeps the output of a source file that was moved or deleted. Bundles have no declaration file. */
function isStaleOutput(packageDirectory: string, file: string): boolean {
  const [, name] = /^dist[\\/](.+)\.(?:js|d\.ts)(?:\.map)?$/.exec(relative(packageDirectory, file)) ?? [];
  if (name === undefined) return false;
  const has = (path: string): boolean => existsSync(join(packageDirectory, path));
  return has(`dist/${name}.d.ts`) && !has(`src/${name}.ts`) && !has(`src/${name}.tsx`);
}

function copy(from: string, to: string, isLeftOver = (_path: string): boolean => false): void {
  const filter = (path: string): boolean =>
    basename(path) !== 'node_modules' && !path.endsWith('.tsbuildinfo') && !isLeftOver(path);
  cpSync(from, to, { recursive: true, dereference: true, filter });
}
