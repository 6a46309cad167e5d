import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../../support/files.ts';
import type { Build } from '../release/build.ts';
import { Fixtures, sectionsOf } from '../release/fixtures.ts';
import type { Release } from '../release/releases.ts';
import { type Fence, fencesOf } from './documented.ts';
import type { PageProgram } from './page-programs.ts';

// The examples of the manual in the checkout `root`, by default this one. test/README.md describes the frames.

const read = (path: string, root: string): string => readFileSync(join(root, path), 'utf8');

const filesUnder = (directory: string, root = repository): string[] =>
  readdirSync(join(root, directory), { withFileTypes: true })
    .filter(({ name }) => !name.startsWith('.') && name !== 'node_modules' && name !== 'dist')
    .flatMap((entry) =>
      entry.isDirectory() ? filesUnder(join(directory, entry.name), root) : join(directory, entry.name),
    );

/** The SDK reference is left out, because it is generated from the declarations. */
const pagesIn = (root: string): string[] =>
  ['README.md', ...filesUnder('docs', root)].filter(
    (path) => path.endsWith('.md') && !path.startsWith('docs/reference/sdk/'),
  );

export const pages: readonly string[] = pagesIn(repository);

const framesDirectory = 'test/compat/examples/frames';
export const frames: readonly string[] = filesUnder(framesDirectory);

export const framePathOf = (page: string): string =>
  join(framesDirectory, page.replace(/^docs\/(?!README)/, '').replace(/\.md$/, '.txt'));

export const frameOf = (page: string, root = repository): ReadonlyMap<string, string> =>
  sectionsOf(existsSync(join(root, framePathOf(page))) ? read(framePathOf(page), root) : '');

export const blocksIn = (page: string, root = repository): Fence[] => fencesOf(read(page, root));

export const isCode = ({ language }: Fence): boolean => /^[jt]sx?$/.test(language);

/** The files of a page's frame, and one for each block of code that the frame does not use. */
export function programOf(page: string, root = repository): PageProgram {
  const blocks = blocksIn(page, root).filter(isCode);
  const unused = new Set(blocks);
  const resolve = (reference: string): string => {
    if (reference.startsWith('docs/') && existsSync(join(root, reference))) return read(reference, root);
    const [, other, words = reference] = /^(\S+\.md) (.+)$/.exec(reference) ?? [];
    const found = (other === undefined ? blocks : blocksIn(other, root).filter(isCode)).filter(({ text }) =>
      text.includes(words),
    );
    const [block] = found;
    if (block === undefined || found.length > 1)
      throw new Error(`${framePathOf(page)}: <<${reference}>> must match one block, but matches ${found.length}`);
    unused.delete(block);
    return block.text;
  };
  const files: Record<string, string> = {};
  for (const [name, text] of frameOf(page, root))
    if (/\.([cm]?[jt]s|[jt]sx)$|^(prints|node)$/.test(name))
      files[name] = text.replace(/<<(.+?)>>/g, (_, reference: string) => resolve(reference));
  for (const { language, text, line } of unused) {
    const name = /^ *\/\/ (\w[\w/-]*(?:\.\w+)?\.m?[jt]sx?)\n/.exec(text)?.[1] ?? `line-${line}.${language}`;
    if (name in files) throw new Error(`${page}:${line} defines ${name} again; place it in ${framePathOf(page)}`);
    files[name] = text;
  }
  return { page, sections: files };
}

/** The text of a release's `manual.txt`. */
export const recordManual = ({ root }: Build): string =>
  pagesIn(root)
    .flatMap((page) =>
      Object.entries(programOf(page, root).sections).map(([name, text]) => `=== ${page} ${name}\n${text}`),
    )
    .join('');

export function recordedPrograms(release: Release): PageProgram[] {
  const byPage: Record<string, Record<string, string>> = {};
  for (const [heading, text] of sectionsOf(new Fixtures(release).text('manual.txt'))) {
    const [page = '', name = ''] = heading.split(' ');
    (byPage[page] ??= {})[name] = text;
  }
  return Object.entries(byPage).map(([page, sections]) => ({ page, sections }));
}
