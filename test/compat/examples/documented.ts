import { execFileSync } from 'node:child_process';
import { repository } from '../../support/files.ts';
import { Fixtures, sectionsOf } from '../release/fixtures.ts';
import type { Release } from '../release/releases.ts';

/**
 * By name. `guides/sdk.md#code2` is the third block of JavaScript or TypeScript in that page, and a file has its path.
 */
export type Examples = ReadonlyMap<string, string>;

const userPage = /^(README|packages\/client\/\w+|docs\/(?!internals\/|reference\/sdk\/).*)\.md$/;

/** Null for a block that is no program for a running cluster. */
function kindOf(path: string, language: string, text: string): string | null {
  if (/^(js|tsx?)$/.test(language)) return 'code';
  if (language === 'json' && /commands\.md$/i.test(path)) return 'json';
  if (path.endsWith('/http.md') && text.startsWith('curl http:')) return 'curl';
  return path === 'README.md' && text.includes('npx kimberlite query') ? 'shell' : null;
}

export interface Fence {
  readonly language: string;
  readonly text: string;
  /** The line of the opening fence, from 1. */
  readonly line: number;
}

/** The code blocks of a page. */
export const fencesOf = (page: string): Fence[] =>
  [...page.matchAll(/^ *(`{3,}|~{3,}) *(\w*)[^\n]*\n(.*?)^ *\1/gms)].map(
    ({ 2: language = '', 3: text = '', index }) => ({ language, text, line: page.slice(0, index).split('\n').length }),
  );

function blocksOf(path: string, page: string): (readonly [string, string])[] {
  const counts = new Map<string, number>();
  return fencesOf(page).flatMap(({ language, text }) => {
    const kind = kindOf(path, language, text);
    if (kind === null) return [];
    const index = counts.get(kind) ?? 0;
    counts.set(kind, index + 1);
    return [[`${path}#${kind}${index}`, text] as const];
  });
}

/**
 * The text of a release's `examples.txt`, from its commit. From 0.5.0, the blocks of code are in `manual.txt` instead.
 */
export function recordExamples({ commit, protocol }: Release): string {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: repository, encoding: 'utf8' });
  const paths = git('ls-tree', '-r', '--name-only', commit).split('\n');
  const entries = paths.flatMap((path) => {
    if (userPage.test(path)) return blocksOf(path, git('show', `${commit}:${path}`));
    return /^docs\/examples\/.*\.(tsx?|json)$/.test(path) ? [[path, git('show', `${commit}:${path}`)] as const] : [];
  });
  return entries
    .filter(([name]) => protocol < 5 || !name.includes('#code'))
    .map(([name, text]) => `=== ${name.replace(/^(docs|packages)\//, '')}\n${text}`)
    .join('');
}

export const examplesOf = (release: Release): Examples => sectionsOf(new Fixtures(release).text('examples.txt'));
