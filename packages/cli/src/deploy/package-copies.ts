import { readFileSync, statSync } from 'node:fs';
import { isSafePath } from '@kimberlite/node';
import type { Reader } from './file-locations.ts';
import type { HostPackages } from './host-packages.ts';
import {
  findDependency,
  installedRootOf,
  manifestOf,
  nameOf,
  packageFilesIn,
  upwardsFrom,
} from './installed-packages.ts';
import { isInside, nameIn } from './release-paths.ts';

// A package that reads files is copied whole, because static analysis misses paths that are built across files:
// @vercel/nft, for example, misses some that pdfkit and jimp read.
// No path in a package's code selects a file, so a package that reads `../../.env` cannot bring it into the release.

/**
 * The directory in a release that holds the copied packages. It is not the application's node_modules, because a copy
 * may be incomplete, and must not shadow a package that is installed on the hosts.
 */
export const copiesDirectory = 'bundled-packages';
/** The deepest nesting of packages. Versions that depend on each other in a cycle would otherwise nest without end. */
const nestingMax = 16;

export interface CopyOptions {
  /** The project's directory. */
  readonly directory: string;
  /** The files that `--include` names. */
  readonly included: readonly string[];
  readonly onHosts: HostPackages;
  /** The bytes and files that remain within the release's limits. */
  readonly space: { readonly bytes: number; readonly files: number };
}

export const isPrivateKey = (data: Buffer): boolean =>
  /^-----BEGIN [A-Z ]*PRIVATE KEY/.test(data.toString('latin1', 0, 64));

/**
 * Whether a file is a native executable (ELF, Mach-O or PE). A release cannot use one: the hosts may be another
 * platform, and its files are not executable.
 */
const isProgram = (data: Buffer): boolean => /^(7f454c46|cffaedfe|4d5a[79][08]00)$/.test(data.toString('hex', 0, 4));

/** For each package's root, the roots of the dependencies that it may load from disk, by their names. */
function neededBy(readers: readonly Reader[], onHosts: HostPackages): ReadonlyMap<string, ReadonlyMap<string, string>> {
  const [needs, loaded] = [new Map<string, Map<string, string>>(), new Set<string>()];
  const add = (root: string, names: readonly string[]): void => {
    for (const name of names) {
      const found = findDependency(root, name);
      if (found === undefined || onHosts.takes(name, found)) continue;
      needs.set(root, (needs.get(root) ?? new Map<string, string>()).set(name, found));
      loaded.add(found);
    }
  };
  for (const { root, dependencies } of readers) add(root, dependencies);
  for (const root of loaded) {
    const { dependencies, optionalDependencies, peerDependencies = {}, peerDependenciesMeta } = manifestOf(root);
    add(root, Object.keys({ ...dependencies, ...optionalDependencies }));
    add(
      root,
      Object.keys({ ...peerDependencies }).filter((name) => !Object(peerDependenciesMeta)[name]?.optional),
    );
  }
  return needs;
}

/**
 * The root of the package at each place in the release. A release has no links, so this hoists and nests packages as
 * npm does.
 */
function layOut(readers: readonly Reader[], onHosts: HostPackages): ReadonlyMap<string, string> {
  const [needs, places] = [neededBy(readers, onHosts), new Map<string, string>()];
  const below = (parent: string, name: string): string => `${parent}/node_modules/${name}`;
  // Give the top-level node_modules first to the versions that bundled files load at run time, because the bundle looks
  // for packages only there.
  for (const { root, dependencies } of readers)
    for (const [name, needed] of needs.get(root) ?? [])
      if (dependencies.includes(name)) places.set(below(copiesDirectory, name), needed);
  for (const { root, variable } of readers) {
    if (variable === undefined || [...places.values()].includes(root)) continue;
    const name = isSafePath(nameOf(root)) ? nameOf(root) : 'package';
    const isFree = !places.has(below(copiesDirectory, name));
    places.set(below(isFree ? copiesDirectory : `${copiesDirectory}/${places.size}`, name), root);
  }
  for (const [place, root] of places) {
    if (place.split('/node_modules/').length > nestingMax) continue;
    for (const [name, needed] of needs.get(root) ?? []) {
      const [visible] = upwardsFrom(place).flatMap((parent) => places.get(below(parent, name)) ?? []);
      if (visible !== needed) places.set(below(visible === undefined ? copiesDirectory : place, name), needed);
    }
  }
  return places;
}

/** Copies of the packages that read files, and of the packages that those load while they run. */
export class PackageCopies {
  /** By their paths in the release's code. */
  readonly files = new Map<string, Uint8Array>();
  /** Each names a package whose copy is incomplete, and the remedy. */
  readonly warnings = new Set<string>();
  private readonly options: CopyOptions;
  private readonly places = new Map<string, string>();
  private bytes = 0;

  constructor(readers: readonly Reader[], options: CopyOptions) {
    this.options = options;
    for (const [place, root] of layOut(readers, options.onHosts)) this.copy(root, place);
  }

  /** The path of the file's copy within the release. Undefined if its package was not copied. */
  pathOf({ root, file }: Reader): string | undefined {
    return this.places.has(root) ? `${this.places.get(root)}/${nameIn(root, file)}` : undefined;
  }

  private copy(root: string, place: string): void {
    const [{ space }, paths] = [this.options, this.filesOf(root).sort()];
    const bytes = paths.reduce((sum, path) => sum + statSync(path).size, 0);
    if (paths.length === 0) return;
    if (this.bytes + bytes > space.bytes || this.files.size + paths.length > space.files)
      return this.warn(root, `has ${paths.length} files of ${bytes} bytes, which do not fit the release`);
    this.bytes += bytes;
    if (!this.places.has(root)) this.places.set(root, place);
    for (const path of paths) {
      const data = readFileSync(path);
      if (isProgram(data)) this.warn(root, 'has native programs, which a release cannot hold');
      else if (!isPrivateKey(data)) this.files.set(`${place}/${nameIn(root, path)}`, data);
    }
  }

  private filesOf(root: string): string[] {
    const { directory, included } = this.options;
    if (installedRootOf(root) === root && !isInside(root, directory)) return packageFilesIn(root);
    const files = included.filter((path) => isInside(root, path));
    if (files.length === 0) {
      const problem = `the local package ${nameOf(root)} may read its own files, which are left out because they may hold secrets`;
      this.warnings.add(`${problem}. Name those that it needs from ${nameIn(directory, root) || '.'} in --include.`);
    }
    return files;
  }

  private warn(root: string, problem: string): void {
    const name = nameOf(root);
    this.warnings.add(`${name} ${problem}. If it needs them, install it on the hosts and pass --external ${name}.`);
  }
}
