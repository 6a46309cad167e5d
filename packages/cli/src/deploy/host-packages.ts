import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeTextFile, isPath } from '@kimberlite/node';

/** Whether a package builds or holds a binary, or has a package with one for each platform. */
function isNative(root: string): boolean {
  if (['binding.gyp', 'prebuilds'].some((name) => existsSync(join(root, name)))) return true;
  const path = join(root, 'package.json');
  const manifest = existsSync(path) ? JSON.parse(decodeTextFile(readFileSync(path))) : {};
  const forPlatforms = Object.keys(manifest.optionalDependencies ?? {}).some((name) => /linux-(x64|arm64)/.test(name));
  return forPlatforms || ['gypfile', 'binary', 'napi', 'cpu'].some((field) => manifest[field]);
}

/** The packages that a release leaves to the hosts: native ones, and those that `--external` names. */
export class HostPackages {
  /** Those that the module imports. */
  readonly used = new Set<string>();
  private readonly named: readonly string[];
  private readonly nativeRoots = new Map<string, boolean>();

  constructor(named: readonly string[]) {
    this.named = named;
  }

  /** @param file Where the specifier leads on this machine, if that is known. */
  takes(specifier: string, file = ''): boolean {
    if (isPath(specifier) || specifier.startsWith('#')) return false;
    const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
    const root = /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(file.replaceAll('\\', '/'))?.[0] ?? '';
    if (root !== '' && !this.nativeRoots.has(root)) this.nativeRoots.set(root, isNative(root));
    const isTaken = this.named.includes(name) || file.endsWith('.node') || this.nativeRoots.get(root) === true;
    if (isTaken) this.used.add(name);
    return isTaken;
  }
}
