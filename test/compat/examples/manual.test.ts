import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repository } from '../../support/files.ts';
import { blocksIn, frameOf, framePathOf, frames, isCode, pages, programOf } from './manual.ts';
import { expectProgramsCompile, parseJson, runProgram } from './page-programs.ts';

const yaml = createRequire(join(repository, 'packages/node/package.json'))('yaml');

/** Any other language fails, so that a block marked `typescript` or `yml` cannot go unchecked. */
const otherLanguages = [
  '',
  'console',
  'diff',
  'haproxy',
  'html',
  'http',
  'ini',
  'mermaid',
  'promql',
  'sh',
  'svelte',
  'text',
];

test('every block of code in the manual compiles', () => expectProgramsCompile(pages.map((page) => programOf(page))));

test('every block has a known language, and JSON and YAML parse', () => {
  for (const page of pages)
    for (const block of blocksIn(page)) {
      const place = `${page}:${block.line}`;
      if (block.language === 'json') expect.soft(() => parseJson(block.text), place).not.toThrow();
      else if (block.language === 'yaml') expect.soft(() => yaml.parse(block.text), place).not.toThrow();
      else if (!isCode(block)) expect.soft(otherLanguages, place).toContain(block.language);
    }
});

test('every frame has its page', () => {
  expect(frames.filter((frame) => !pages.map(framePathOf).includes(frame))).toEqual([]);
});

test.each(pages.filter((page) => frameOf(page).has('prints')))('the examples of %s run', (page) =>
  runProgram(programOf(page)),
);
