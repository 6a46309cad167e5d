import { readdirSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { decodeTextFile, isFile, isSafePath } from '@kimberlite/node';

// Reads the packages on the deploying machine. A package's root is the real path of its directory.

export interface PackageManifest {
  readonly name?: string;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
  readonly peerDependencies?: object;
  readonly [field: string]: unknown;
}

/** Empty if package.json is missing or invalid. Reporting that is left to the resolver. */
export function manifestOf(root: string): PackageManifest {
  try {
    return { ...JSON.parse(decodeTextFile(readFileSync(join(root, 'package.json')))) };
  } catch {
    return {};
  }
}

export const packageNameOf = (specifier: string): string =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

/** A directory and those above it, innermost first. */
export const upwardsFrom = (path: string): string[] =>
  path === dirname(path) ? [path] : [path, ...upwardsFrom(dirname(path))];

const installedPath = /^.*[\\/]node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/;

/**
 * The root of the installed package that contains this path. Undefined outside `node_modules`, as in a workspace's
 * package.
 */
export const installedRootOf = (path: string): string | undefined => installedPath.exec(path)?.[0];

export const rootOf = (file: string): string =>
  upwardsFrom(dirname(file)).find((path) =>
    installedPath.test(file) ? path === installedRootOf(file) : manifestOf(path).name !== undefined,
  ) ?? dirname(file);

export const nameOf = (root: string): string =>
  installedPath.exec(root)?.[1]?.replace('\\', '/') ?? String(manifestOf(root).name ?? basename(root));

/** The root of a package's dependency, if it is installed. */
export function findDependency(root: string, name: string): string | undefined {
  const found = upwardsFrom(root)
    .map((path) => join(path, 'node_modules', name))
    .find((path) => isFile(join(path, 'package.json')));
  return found === undefined || !isSafePath(name) ? undefined : realpathSync(found);
}

/**
 * The names to leave out of a package's copy: hidden files, nested packages, source maps and type declarations.
 * `lib.*.d.ts` files are kept, because the TypeScript package reads them at run time.
 */
const unwanted = /^\.|^node_modules$|\.([cm]?[jt]s|css)\.map$|^(?!lib\.).*\.d\.[cm]?ts$/;

/** The files that a package may read. Links are left out, because they may lead into the project. */
export function packageFilesIn(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    if (unwanted.test(entry.name) || !isSafePath(entry.name)) return [];
    const path = join(directory, entry.name);
    return entry.isDirectory() ? packageFilesIn(path) : entry.isFile() ? [path] : [];
  });
}
