import { statSync } from 'node:fs';
import { dirname, isAbsolute, resolve, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { createFilesMatcher, createPathsMatcher, findTsconfig, parseTsconfig, type TsConfigResult } from 'get-tsconfig';
import { resolve as resolveLikeNode } from 'import-meta-resolve';

/**
 * What an import resolves to: one of the application's own files (the first of `candidates` that exists), or a package,
 * which Node.js loads once.
 */
export type Target =
  { readonly candidates: readonly string[] } | { readonly id: string; readonly load: () => Promise<object> };

/**
 * The node's own copies of the `kimberlite/*` entries. They serve a module that has no such package beside it, such as
 * one mounted into a container.
 */
const ownPackages: ReadonlyMap<string, () => Promise<object>> = new Map<string, () => Promise<object>>([
  ['kimberlite/functions', () => import('@kimberlite/functions')],
  ['kimberlite/machine', () => import('@kimberlite/machine')],
  ['kimberlite/auth', () => import('@kimberlite/auth')],
  ['kimberlite/client', () => import('@kimberlite/client')],
  ['kimberlite/drill', () => import('@kimberlite/client/workload')],
]);

export const isTypeScript = (path: string): boolean => /\.([cm]?ts|tsx)$/.test(path);
export const isPath = (specifier: string): boolean => /^\.\.?(\/|$)/.test(specifier) || isAbsolute(specifier);

export function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** As in TypeScript, `./a.js` and `./a` name `a.ts`, even if a compiled `a.js` lies beside it. */
export function candidatesOf(specifier: string, importer: string): readonly string[] {
  const path = resolve(dirname(importer), specifier);
  if (/\.[cm]?js$/.test(path)) {
    const both = [path, path.replace(/js$/, 'ts')];
    return [
      ...(isTypeScript(importer) ? both.reverse() : both),
      ...(path.endsWith('.js') ? [path.replace(/js$/, 'tsx')] : []),
    ];
  }
  const endings = isTypeScript(importer) ? ['.ts', '.js'] : ['.js', '.ts'];
  const withEndings = (some: string[]): string[] =>
    [path, `${path}${sep}index`].flatMap((stem) => some.map((ending) => stem + ending));
  return [path, ...withEndings(endings), ...withEndings(['.tsx', '.jsx'])];
}

/** A project and those that it references, directly or not. Adds their files to `watched`. */
function projectsFrom(root: string, watched: Set<string>): readonly TsConfigResult[] {
  const paths = new Set([root]);
  const projects: TsConfigResult[] = [];
  for (const path of paths) {
    watched.add(path);
    // Skip a referenced tsconfig that is missing, because a deployment may leave out projects that the module does not
    // use.
    if (!isFile(path)) continue;
    const config = parseTsconfig(path);
    projects.push({ path, config });
    for (const { path: to } of config.references ?? [])
      paths.add(resolve(dirname(path), to, to.endsWith('.json') ? '' : 'tsconfig.json'));
  }
  return projects;
}

/**
 * The files that `paths` or `baseUrl` give for a specifier, in the importer's nearest tsconfig.json and its references.
 * The projects that include the importer come first.
 */
export function aliasCandidates(specifier: string, importer: string, watched: Set<string>): readonly string[] {
  const path = findTsconfig(dirname(importer));
  if (path === undefined) return [];
  const projects = projectsFrom(path, watched);
  const including = projects.filter((project) => createFilesMatcher(project)(importer) !== undefined);
  const targets = [...new Set([...including, ...projects])].flatMap(
    (project) => createPathsMatcher(project)?.(specifier) ?? [],
  );
  return targets.flatMap((target) => candidatesOf(target, importer));
}

/**
 * Resolves an import to an application file or a package. Throws if the specifier names a package that is not
 * installed.
 * @param directory The directory of the application's module. A `file:` URL inside it names one of the application's
 * own files.
 */
export function resolveImport(specifier: string, importer: string, directory: string): Target {
  if (isPath(specifier)) return { candidates: candidatesOf(specifier, importer) };
  let url: string;
  try {
    url = resolveLikeNode(specifier, pathToFileURL(importer).href);
  } catch (error) {
    const load = ownPackages.get(specifier);
    if (load === undefined) throw error;
    return { id: specifier, load };
  }
  // Treat some resolved files as the application's own. A workspace package may export TypeScript, and `#name` may
  // stand for one of the application's files.
  const isInside = specifier.startsWith(pathToFileURL(directory + sep).href) && !/[?#]/.test(specifier);
  const isOwn = (specifier.startsWith('#') || isInside) && !url.includes('/node_modules/');
  if (url.startsWith('file:') && (isOwn || isTypeScript(url) || url.endsWith('.json')))
    return { candidates: candidatesOf(fileURLToPath(url), importer) };
  return { id: url, load: () => import(url) };
}
