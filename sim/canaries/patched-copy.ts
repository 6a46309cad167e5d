import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addImport } from './add-import.ts';
import { repositoryRoot } from './repository.ts';

/** A change to built code. It is located by its text, not by a path, so it survives a file move. */
export interface Patch {
  /** The package's directory, relative to the repository. */
  readonly directory: string;
  readonly find: string;
  readonly replace: string;
  /** Other text in the same file, for when `find` occurs in several files of the package. */
  readonly inFileWith?: string;
  /** Names that `replace` needs. Each is imported from wherever the package defines or imports it. */
  readonly imports?: readonly string[];
}

const bin = 'packages/cli/bin/kimberlite.js';

/** The unpatched `kimberlite.js`. */
export const shippedBin = (): string => join(repositoryRoot(), bin);

/** Built modules by package directory, then by path. */
const builtPackages = new Map<string, ReadonlyMap<string, string>>();

/** Lists modules from `src`, because the compiler leaves the output of a moved file behind in `dist`. */
function builtModules(directory: string): ReadonlyMap<string, string> {
  const known = builtPackages.get(directory);
  if (known !== undefined) return known;
  const root = repositoryRoot();
  const files = readdirSync(join(root, directory, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => join(directory, 'dist', name.replace(/\.ts$/, '.js')));
  const modules = new Map(files.map((file) => [file, readFileSync(join(root, file), 'utf8')]));
  builtPackages.set(directory, modules);
  return modules;
}

/**
 * Returns the one module that the patch changes, with its new text. A patch must match exactly once: otherwise the
 * code has changed, and the patch may no longer inject the bug it describes.
 */
export function applyPatch(modules: ReadonlyMap<string, string>, patch: Patch): readonly [file: string, text: string] {
  const { directory, find, replace, inFileWith = '', imports = [] } = patch;
  const matches = [...modules]
    .filter(([, text]) => text.includes(find) && text.includes(inFileWith))
    .map(([file, text]) => ({ file, parts: text.split(find) }));
  const count = matches.reduce((sum, { parts }) => sum + parts.length - 1, 0);
  const [match] = matches;
  if (match !== undefined && count === 1) {
    const { file, parts } = match;
    return [file, imports.reduce((text, name) => addImport(modules, file, text, name), parts.join(replace))];
  }
  const where = matches.map(({ file }) => file).join(', ') || directory;
  throw new Error(`the patch applies ${count} times in ${where}: ${find}`);
}

/** Applies the patches in order, without writing anything. Returns the changed texts by path. */
export function patchTexts(patches: readonly Patch[]): ReadonlyMap<string, string> {
  const changed = new Map<string, string>();
  for (const patch of patches) {
    const modules = new Map(builtModules(patch.directory));
    for (const [file, text] of changed) if (modules.has(file)) modules.set(file, text);
    changed.set(...applyPatch(modules, patch));
  }
  return changed;
}

/**
 * Copies the built packages, applies the patches, and returns the path of the copy's `kimberlite.js`. The shipped code
 * needs no switch for any injected bug.
 */
export function patchedCopy(directory: string, patches: readonly Patch[]): string {
  const repository = repositoryRoot();
  const texts = patchTexts(patches);
  mkdirSync(directory, { recursive: true });
  for (const folder of ['packages', 'sim']) {
    cpSync(join(repository, folder), join(directory, folder), {
      recursive: true,
      verbatimSymlinks: true,
      // Leaves out sources and tests, and the CLI's bundle, which would bypass the patches.
      filter: (path) => !/\/(src|test|bench|bundle|canaries|regressions)$|\.(d\.ts|map|tsbuildinfo)$/.test(path),
    });
  }
  symlinkSync(join(repository, 'node_modules'), join(directory, 'node_modules'));
  for (const [file, text] of texts) writeFileSync(join(directory, file), text);
  return join(directory, bin);
}
