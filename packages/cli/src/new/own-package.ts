import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files: readonly string[];
  readonly bin: Readonly<Record<string, string>>;
  readonly scripts?: unknown;
}

const manifestIn = (directory: string): Manifest => JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));

function run(command: string, args: readonly string[], cwd: string): void {
  // Use a shell for npm on Windows, where it is a batch file.
  const shell = command === 'npm' && process.platform === 'win32';
  const { status, error, stderr } = spawnSync(command, args, { cwd, shell, encoding: 'utf8' });
  if (status === 0) return;
  const problem = `Cannot pack Kimberlite: ${error?.message ?? stderr.trim()}`;
  throw fail('CannotPack', problem, `Check that npm is on the PATH, and that ${tmpdir()} has free space.`);
}

/**
 * Makes the tarball of the package at `root`, which it only reads. A project needs its own copy: Kimberlite is not on
 * the registry, and a link would neither find the project's React nor work on another machine.
 */
export function pack(root: string): { readonly name: string; readonly bytes: Uint8Array } {
  // Drop the scripts, or npm would run `prepare`, which needs the sources.
  const { scripts, ...manifest } = manifestIn(root);
  const copy = mkdtempSync(join(tmpdir(), 'kimberlite-pack-'));
  try {
    const packaging = join(root, 'packages/packaging/dist/main.js');
    const isCheckout = existsSync(packaging);
    const filter = (path: string): boolean => !isCheckout || path !== join(root, 'dist/node_modules');
    for (const path of [...manifest.files, ...Object.values(manifest.bin), 'LICENSE', 'README.md']) {
      cpSync(join(root, path), join(copy, path), { recursive: true, filter });
    }
    writeFileSync(join(copy, 'package.json'), JSON.stringify(manifest, null, 2));
    if (isCheckout) run(process.execPath, [packaging, 'vendor'], copy);
    run('npm', ['pack', '--offline', '--loglevel=error', '--pack-destination=.', '--cache=cache'], copy);
    const name = `${manifest.name}-${manifest.version}.tgz`;
    return { name, bytes: readFileSync(join(copy, name)) };
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}
