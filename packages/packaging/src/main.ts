// The packaging steps that the root package's scripts run after a build.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, bundleBetterAuth } from './bundle.ts';
import { writeClientPackage } from './client-package.ts';
import { entryPoints, writeRootEntryPoints } from './entry-points.ts';
import { vendorFullPackage } from './full-package.ts';
import { undoGlobalLink } from './global-link.ts';
import { buildForJest } from './jest-build.ts';
import { readManifest } from './manifest.ts';

const repository = fileURLToPath(new URL('../../../', import.meta.url));

function npm(...args: string[]): number {
  const { status, error } = spawnSync('npm', args, { stdio: 'inherit' });
  if (error !== undefined) throw error;
  return status ?? 1;
}

async function packClient(npmFlags: readonly string[]): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-client-'));
  try {
    await writeClientPackage(repository, directory);
    return npm('pack', directory, ...npmFlags);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Writes both tarballs to the current directory, and lets npm check them without publishing. Returns the exit code. */
async function packRelease(): Promise<number> {
  const { version } = readManifest(repository);
  // Log only warnings, because npm would otherwise list thousands of packed files.
  const quiet = '--loglevel=warn';
  const check = (name: string): number => npm('publish', '--dry-run', '--offline', quiet, `./${name}-${version}.tgz`);
  return (
    npm('pack', repository, quiet) || (await packClient([quiet])) || check('kimberlite') || check('kimberlite-client')
  );
}

const [step, ...flags] = process.argv.slice(2);
switch (step) {
  case 'entry-points':
    writeRootEntryPoints(join(repository, 'dist'));
    await bundle(repository);
    await bundleBetterAuth(repository);
    await buildForJest(repository, entryPoints, join(repository, 'packages/cli/dist/bundle'));
    break;
  case 'prepare':
    vendorFullPackage(repository);
    undoGlobalLink(repository, process.env);
    break;
  case 'vendor':
    vendorFullPackage(repository, process.cwd());
    break;
  case 'pack-client':
    process.exitCode = await packClient(flags);
    break;
  case 'pack-release':
    process.exitCode = await packRelease();
    break;
  default:
    throw new Error(`unknown packaging step "${step}"; use entry-points, prepare, vendor, pack-client or pack-release`);
}
