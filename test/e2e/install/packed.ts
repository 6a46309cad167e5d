import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { repository, temporaryDirectory } from '../../support/files.ts';
import { isAlive } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { Project } from './project.ts';

// Packs and installs both tarballs once for each state of the checkout, whichever test files need them.

export const packTimeoutMs = 600_000;

const cache = join(repository, 'node_modules/.cache/tarballs');
const lock = join(cache, 'lock');

export const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as { version: string };

/** The file of each tarball, by the name of the project that installs it. */
export const tarballs = {
  full: `kimberlite-${version}.tgz`,
  'sdk only': `kimberlite-client-${version}.tgz`,
} as const;

/** The paths in the checkout that packing does not read. */
const unread =
  /^(\.git|\.kimberlite|website|node_modules|dist\/node_modules|test\/(?!src|[^/]+\.json$).*|(sim|packages\/[^/]+)\/test)$/;

function inputsIn(folder: string): string[] {
  return readdirSync(join(repository, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (unread.test(path)) return [];
    return entry.isDirectory() ? inputsIn(path) : path;
  });
}

function digestOf(inputs: readonly string[]): string {
  const hash = createHash('sha256').update(process.version);
  for (const path of inputs)
    hash.update(`${path} ${statSync(join(repository, path), { throwIfNoEntry: false })?.ctimeMs}\n`);
  return hash.digest('hex').slice(0, 16);
}

/** `npm pack` writes `dist/node_modules`, from which other tests would then load packages. So it runs in a copy. */
function copyCheckout(inputs: readonly string[], root: string): void {
  const modules = readdirSync(join(repository, 'node_modules')).filter((name) => !/^\.(pnpm$|cache|vite)/.test(name));
  for (const path of [...inputs, ...modules.map((name) => join('node_modules', name))])
    cpSync(join(repository, path), join(root, path), { recursive: true, verbatimSymlinks: true });
  symlinkSync(join(repository, 'node_modules/.pnpm'), join(root, 'node_modules/.pnpm'));
}

async function packAndInstall(inputs: readonly string[], directory: string): Promise<void> {
  const scratch = temporaryDirectory({ onDisk: true });
  try {
    const root = join(scratch.path, 'checkout');
    copyCheckout(inputs, root);
    const flags = ['--loglevel=error', '--offline', `--cache=${join(scratch.path, 'cache')}`];
    const [full, sdkOnly] = [new Project(join(directory, 'full')), new Project(join(directory, 'sdk only'))];
    await full.run('npm', 'pack', root, ...flags);
    await full.run('npm', 'install', `./${tarballs.full}`, ...flags);
    await sdkOnly.run(process.execPath, join(root, 'packages/packaging/dist/main.js'), 'pack-client', ...flags);
    await sdkOnly.run('npm', 'install', `./${tarballs['sdk only']}`, ...flags);
  } finally {
    scratch.remove();
  }
}

/** The lock is a link to its holder's process id, so that a killed test does not leave it held. */
function tryLock(): boolean {
  try {
    if (!isAlive(Number(readlinkSync(lock)))) rmSync(lock);
  } catch {
    // Nothing holds it.
  }
  try {
    symlinkSync(String(process.pid), lock);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** Gives `project` one of the tarballs, and what an offline `npm install` of it leaves. */
export async function installTarball(project: Project, name: keyof typeof tarballs = 'full'): Promise<void> {
  const inputs = inputsIn('');
  const installed = join(cache, digestOf(inputs));
  mkdirSync(cache, { recursive: true });
  await until('no other test packs', tryLock, packTimeoutMs);
  try {
    if (!existsSync(installed)) {
      for (const old of readdirSync(cache)) if (old !== basename(lock)) rmSync(join(cache, old), { recursive: true });
      const unfinished = join(cache, 'unfinished');
      mkdirSync(unfinished);
      await packAndInstall(inputs, unfinished);
      renameSync(unfinished, installed);
    }
    cpSync(join(installed, name), project.path, { recursive: true, verbatimSymlinks: true });
  } finally {
    rmSync(lock);
  }
}
