import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isPath } from '@kimberlite/node';
import { installedRootOf, manifestOf, packageNameOf } from './installed-packages.ts';

/** Whether a package builds or holds a binary, or has a package with one for each platform. */
function isNative(root: string): boolean {
  if (['binding.gyp', 'prebuilds'].some((name) => existsSync(join(root, name)))) return true;
  const manifest = manifestOf(root);
  const forPlatforms = Object.keys(manifest.optionalDependencies ?? {}).some((name) => /linux-(x64|arm64)/.test(name));
  return forPlatforms || ['gypfile', 'binary', 'napi', 'cpu'].some((field) => manifest[field]);
}

/** The packages that a release leaves to the hosts: native ones, and those that `--external` names. */
export class HostPackages {
  /** The packages that the module imports. */
  readonly used = new Set<string>();
  private readonly named: readonly string[];
  private readonly nativeRoots = new Map<string, boolean>();

  constructor(named: readonly string[]) {
    this.named = named;
  }

  /** Names the packages, and what to do about them. */
  notes(): readonly string[] {
    const names = [...this.used].sort().join(', ');
    const remedy =
      "Install them with npm in a directory above each node's dataDir, or list them under `packages` in cluster.yaml and run `kimberlite cluster up`.";
    return names === '' ? [] : [`Left to the hosts: ${names}.`, remedy];
  }

  /**
   * Whether the imported package must be installed on the hosts instead of bundled.
   * @param file Where the specifier leads on this machine, if that is known.
   */
  takes(specifier: string, file = ''): boolean {
    if (isPath(specifier) || specifier.startsWith('#')) return false;
    const name = packageNameOf(specifier);
    const root = installedRootOf(file) ?? '';
    if (root !== '' && !this.nativeRoots.has(root)) this.nativeRoots.set(root, isNative(root));
    const isTaken = this.named.includes(name) || file.endsWith('.node') || this.nativeRoots.get(root) === true;
    if (isTaken) this.used.add(name);
    return isTaken;
  }
}
