import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { fail, reportOf } from '@kimberlite/tooling';
import type { Build } from './builds.ts';
import { cliEntry } from './layout.ts';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files: readonly string[];
}

const manifestIn = (directory: string): Manifest => JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));

/** The root of the installation or checkout that this command runs from. */
export function ownPackage(): string {
  for (let path = fileURLToPath(import.meta.url); path !== dirname(path); path = dirname(path)) {
    if (existsSync(join(path, 'package.json')) && manifestIn(path).name === 'kimberlite') return path;
  }
  throw fail('CannotPack', 'This command is not inside a kimberlite package.', 'Install Kimberlite again.');
}

const packaging = 'packages/packaging/dist/main.js';
const isCheckout = (root: string): boolean => existsSync(join(root, packaging));

/** A digest of the files that a host runs, which is the same for a checkout and for its tarball. */
function contentDigest(root: string): string {
  const packages = join(root, isCheckout(root) ? 'packages' : 'dist/node_modules/@kimberlite');
  const hash = createHash('sha256');
  const add = (directory: string, pattern: RegExp): void => {
    const names = readdirSync(directory).filter((name) => pattern.test(name));
    for (const name of names.toSorted()) hash.update(`\0${name}\0`).update(readFileSync(join(directory, name)));
  };
  add(join(packages, 'cli/dist/bundle'), /\.js$/);
  add(join(packages, 'dashboard/dist'), /^(dashboard|replay)-page\.(js|css)$/);
  add(join(root, 'dist/node'), /\.js$/);
  add(join(root, 'deploy/systemd'), /\.service$/);
  return hash.digest('hex').slice(0, 12);
}

/** Packs the files of the tarball. They hold no native code, so they suit a host of any architecture. */
async function archiveOf(root: string): Promise<Uint8Array> {
  const cwd = await mkdtemp(join(tmpdir(), 'kimberlite-build-'));
  // COPYFILE_DISABLE keeps macOS's tar from adding metadata files.
  const run = (program: string, ...args: string[]): Promise<unknown> =>
    promisify(execFile)(program, args, { cwd, env: { ...process.env, COPYFILE_DISABLE: '1' } });
  try {
    if (isCheckout(root)) await run(process.execPath, join(root, packaging), 'vendor');
    const entries = readdirSync(join(root, 'dist')).flatMap((name) => (name === 'node_modules' ? [] : `dist/${name}`));
    const others = manifestIn(root).files.filter((name) => name !== 'dist');
    const own = ['-C', root, 'package.json', 'LICENSE', 'README.md', cliEntry, ...entries, ...others];
    await run('tar', '-czf', 'build.tgz', ...own, '-C', isCheckout(root) ? cwd : root, 'dist/node_modules');
    return await readFile(join(cwd, 'build.tgz'));
  } catch (error) {
    const fix = `Check that tar is on the PATH, and that ${tmpdir()} has free space.`;
    throw fail('CannotPack', `Cannot pack Kimberlite: ${reportOf(error).message.trim()}`, fix);
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

/** The build in an installation or a built checkout. */
export function buildAt(root: string): Build {
  const { version } = manifestIn(root);
  let archive: Promise<Uint8Array> | undefined;
  return { id: `${version}-${contentDigest(root)}`, version, archive: () => (archive ??= archiveOf(root)) };
}

let own: Build | undefined;

export const ownBuild = (): Build => (own ??= buildAt(ownPackage()));
