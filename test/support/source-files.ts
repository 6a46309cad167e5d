import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repository } from './files.ts';

/** A source file of a package. Paths are relative to the package's `src`. */
export interface SourceFile {
  readonly path: string;
  /** The files of the same package that it imports or re-exports, including types and dynamic imports. */
  readonly imports: readonly string[];
}

export const packageDirectory = (name: string): string => join(repository, name === 'sim' ? name : `packages/${name}`);

export function sourceFilesOf(name: string): SourceFile[] {
  const source = join(packageDirectory(name), 'src');
  return readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.tsx?$/.test(path))
    .map((path) => {
      const text = readFileSync(join(source, path), 'utf8');
      const specifiers = [...text.matchAll(/(?:from |import |import\(\s*)'(\.[^']+\.tsx?)'/g)];
      const imports = specifiers.map(([, specifier = '']) => join(dirname(path), specifier));
      return { path, imports };
    });
}
