import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../../support/files.ts';
import { sectionsOf } from '../release/fixtures.ts';
import { type Fence, fencesOf } from './documented.ts';
import type { Files } from './run-scenario.ts';

// The examples of the current manual. test/README.md describes the frames.

const read = (path: string): string => readFileSync(join(repository, path), 'utf8');

const filesUnder = (directory: string): string[] =>
  readdirSync(join(repository, directory), { withFileTypes: true })
    .filter(({ name }) => !name.startsWith('.') && name !== 'node_modules' && name !== 'dist')
    .flatMap((entry) => (entry.isDirectory() ? filesUnder(join(directory, entry.name)) : join(directory, entry.name)));

/** The SDK reference is left out, because it is generated from the declarations. */
export const pages: readonly string[] = ['README.md', ...filesUnder('docs')].filter(
  (path) => path.endsWith('.md') && !path.startsWith('docs/reference/sdk/'),
);

const framesDirectory = 'test/compat/examples/frames';
export const frames: readonly string[] = filesUnder(framesDirectory);

export const framePathOf = (page: string): string =>
  join(framesDirectory, page.replace(/^docs\/(?!README)/, '').replace(/\.md$/, '.txt'));

export const frameOf = (page: string): ReadonlyMap<string, string> =>
  sectionsOf(frames.includes(framePathOf(page)) ? read(framePathOf(page)) : '');

export const blocksIn = (page: string): Fence[] => fencesOf(read(page));

export const isCode = ({ language }: Fence): boolean => /^[jt]sx?$/.test(language);

/** The files of a page's frame, and one for each block of code that the frame does not use. */
export function programOf(page: string): Files {
  const blocks = blocksIn(page).filter(isCode);
  const unused = new Set(blocks);
  const resolve = (reference: string): string => {
    if (reference.startsWith('docs/') && existsSync(join(repository, reference))) return read(reference);
    const [, other, words = reference] = /^(\S+\.md) (.+)$/.exec(reference) ?? [];
    const found = (other === undefined ? blocks : blocksIn(other).filter(isCode)).filter(({ text }) =>
      text.includes(words),
    );
    const [block] = found;
    if (block === undefined || found.length > 1)
      throw new Error(`${framePathOf(page)}: <<${reference}>> must match one block, but matches ${found.length}`);
    unused.delete(block);
    return block.text;
  };
  const files: Record<string, string> = {};
  for (const [name, text] of frameOf(page))
    if (/\.([cm]?[jt]s|[jt]sx)$/.test(name))
      files[name] = text.replace(/<<(.+?)>>/g, (_, reference: string) => resolve(reference));
  for (const { language, text, line } of unused) {
    const name = /^ *\/\/ (\w[\w/-]*(?:\.\w+)?\.m?[jt]sx?)\n/.exec(text)?.[1] ?? `line-${line}.${language}`;
    if (name in files) throw new Error(`${page}:${line} defines ${name} again; place it in ${framePathOf(page)}`);
    files[name] = text;
  }
  return files;
}
