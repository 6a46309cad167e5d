import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ownPackage } from '@kimberlite/operations/hosts';
import { fail, reportOf } from '@kimberlite/tooling';
import { pack } from './own-package.ts';

/**
 * Patterns for the keys, tokens and data that deploying, backing up and restoring may write into a project. They must
 * stay out of git.
 */
const secrets = ['.env', '*.token', '*.key', '*-key.pem', '/cluster/', '/restored/', '/archive/', '/backup/'];
/**
 * The lines of a new project's `.gitignore`. The template cannot hold that file, because npm leaves it out of a
 * tarball.
 */
const ignored = [...secrets, 'node_modules/', 'dist/', '.kimberlite/', '*.local', '/drill.html'];

/** The directory's name, reduced to what npm accepts. */
const packageNameOf = (directory: string): string =>
  basename(directory)
    .toLowerCase()
    .match(/[a-z0-9]+/g)
    ?.join('-') ?? 'app';

function requireEmpty(directory: string): void {
  if (!existsSync(directory)) return;
  if (statSync(directory).isDirectory() && readdirSync(directory).every((name) => name === '.git')) return;
  throw fail('CannotWrite', `${directory} exists and is not an empty directory.`, 'Choose a new name.');
}

/** Writes the starter application and the tarball that it depends on. */
export function writeProject(directory: string): void {
  requireEmpty(directory);
  const root = ownPackage();
  const template = join(root, 'docs/examples/starter');
  // The template is part of the manual, which the container image lacks.
  if (!existsSync(template))
    throw fail('CannotPack', `${template} is missing.`, 'Run this from the npm package or a clone.');
  const tarball = pack(root);
  const manifest = JSON.parse(readFileSync(join(template, 'package.json'), 'utf8')) as { dependencies: object };
  const dependencies = { kimberlite: `file:vendor/${tarball.name}`, ...manifest.dependencies };
  const named = { ...manifest, name: packageNameOf(directory), dependencies };
  // Check again, because another program may have written to the directory during the seconds that packing takes.
  requireEmpty(directory);
  try {
    mkdirSync(join(directory, 'vendor'), { recursive: true });
    writeFileSync(join(directory, 'vendor', tarball.name), tarball.bytes);
    cpSync(template, directory, { recursive: true });
    writeFileSync(join(directory, 'package.json'), `${JSON.stringify(named, null, 2)}\n`);
    writeFileSync(join(directory, '.gitignore'), `${ignored.join('\n')}\n`);
  } catch (error) {
    const written = [...readdirSync(template), 'vendor', '.gitignore'].map((name) => join(directory, name));
    for (const path of written.filter(existsSync)) rmSync(path, { recursive: true });
    const problem = `Cannot write to ${directory}: ${reportOf(error).message}.`;
    throw fail('CannotWrite', problem, 'No file was kept. Choose a writable directory with free space.');
  }
}
