// The packaging steps that the root package's scripts run after a build.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundleCli } from './bundle-cli.ts';
import { writeClientPackage } from './client-package.ts';
import { writeEntryPoints } from './entry-points.ts';
import { undoGlobalLink } from './global-link.ts';
import { vendor } from './vendor.ts';

const repository = fileURLToPath(new URL('../../../', import.meta.url));

function packClient(npmFlags: readonly string[]): number {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-client-'));
  try {
    writeClientPackage(repository, directory);
    const { status, error } = spawnSync('npm', ['pack', directory, ...npmFlags], { stdio: 'inherit' });
    if (error !== undefined) throw error;
    return status ?? 1;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const [step, ...flags] = process.argv.slice(2);
switch (step) {
  case 'entry-points':
    writeEntryPoints(join(repository, 'dist'), [
      'client',
      'auth',
      'testing',
      'functions',
      'functions-client',
      'machine',
      'machine-client',
    ]);
    await bundleCli(repository);
    break;
  case 'prepare':
    vendor([join(repository, 'packages/cli'), join(repository, 'packages/testing')], join(repository, 'dist'));
    undoGlobalLink(repository, process.env);
    break;
  case 'pack-client':
    process.exitCode = packClient(flags);
    break;
  default:
    throw new Error(`unknown packaging step "${step}"; use entry-points, prepare or pack-client`);
}
