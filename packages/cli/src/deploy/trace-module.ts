import { readFileSync, realpathSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { aliasCandidates, candidatesOf, decodeTextFile, isFile, isPath, resolveImport } from '@kimberlite/node';
import type { Plugin } from 'esbuild';
import type { Bundler } from './bundler.ts';
import type { HostPackages } from './host-packages.ts';

/** An import in one of the application's own files. The paths are real and absolute. */
export interface Import {
  readonly importer: string;
  readonly kind: 'import' | 'require';
  readonly specifier: string;
  readonly file: string;
  readonly isPackage: boolean;
}

type Asked = Pick<Import, 'importer' | 'kind' | 'specifier'>;

/**
 * Resolves an import in the same way as a node's module loader does under `kimberlite dev`. Returns null for a module
 * that the node supplies itself.
 */
function follow(asked: Asked, directory: string): Import | 'missing' | null {
  const { importer, kind, specifier } = asked;
  const own = (candidates: readonly string[]): Import | 'missing' => {
    const path = candidates.find(isFile);
    return path === undefined ? 'missing' : { file: realpathSync(path), isPackage: false, ...asked };
  };
  if (isPath(specifier)) return own(candidatesOf(specifier, importer));
  try {
    if (kind === 'require') return { file: createRequire(importer).resolve(specifier), isPackage: true, ...asked };
    const target = resolveImport(specifier, importer, directory);
    if ('candidates' in target) return own(target.candidates);
    if (!target.id.startsWith('file:')) return null;
    const file = fileURLToPath(target.id);
    return isFile(file) ? { file, isPackage: true, ...asked } : 'missing';
  } catch {
    return own(aliasCandidates(specifier, importer, new Set()));
  }
}

/**
 * Finds the module's own files and their imports, without running any. They are deployed as they are, so errors name
 * their lines.
 */
export async function traceModule(
  bundle: Bundler,
  entry: string,
  onHosts: HostPackages,
): Promise<{ readonly files: ReadonlySet<string>; readonly imports: readonly Import[] }> {
  const files = new Set<string>();
  const imports: Import[] = [];
  const setup: Plugin['setup'] = (build) => {
    build.onLoad({ filter: /./ }, ({ path }) => {
      files.add(path);
      return { contents: decodeTextFile(readFileSync(path)), loader: 'default' };
    });
    build.onResolve({ filter: /./ }, ({ path: specifier, importer, kind }) => {
      if (kind === 'entry-point') return { path: specifier };
      if (isBuiltin(specifier) || onHosts.takes(specifier)) return { external: true };
      const found = follow(
        { importer, specifier, kind: kind.startsWith('require') ? 'require' : 'import' },
        dirname(entry),
      );
      // Only a missing static import is an error. The code may expect a `require` or a dynamic import to fail.
      if (found === 'missing' && kind === 'import-statement')
        return { errors: [{ text: `"${specifier}" is neither a file nor an installed package` }] };
      if (found !== 'missing' && found !== null && !(found.isPackage && onHosts.takes(specifier, found.file)))
        imports.push(found);
      return { external: true };
    });
  };
  // Parse each file separately. If esbuild linked them, it would refuse some imports that a node's module loader
  // accepts.
  for (let next = [entry]; next.length > 0;) {
    const entryPoints = next.map((path, i) => ({ in: path, out: String(i) }));
    await bundle({ entryPoints, format: 'esm', jsx: 'automatic', plugins: [{ name: 'trace', setup }] });
    for (const path of next) files.add(path);
    next = [...new Set(imports.flatMap(({ file, isPackage }) => (isPackage || files.has(file) ? [] : file)))];
  }
  const keyOf = ({ importer, kind, specifier }: Import): string => `${importer} ${kind} ${specifier}`;
  return { files, imports: imports.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)) };
}
