import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repository } from '../../support/files.ts';
import { blocksIn, frameOf, framePathOf, frames, isCode, pages, programOf } from './manual.ts';
import { expectCompiles, runScenario } from './run-scenario.ts';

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

const compilerOptions = {
  strict: true,
  noEmit: true,
  checkJs: true,
  skipLibCheck: true,
  target: 'ESNext',
  module: 'Preserve',
  moduleDetection: 'force',
  jsx: 'react-jsx',
  types: ['node'],
};

/** JavaScript has no way to annotate a parameter or to assert that a value is present. */
const needsAnnotation = /^\S+\.m?jsx?\(\d+,\d+\): error TS((7006|7031|18046|18047|18048):|2538: Type 'null')/;

/** One value, or several that each start a line. */
const parseJson = (text: string): unknown[] => text.split(/^(?=[{[])/m).map((value) => JSON.parse(value));

test('every block of code in the manual compiles', async () => {
  const files = pages.flatMap((page) =>
    Object.entries(programOf(page)).map(([name, text]) => [`${page}/${name}`, text]),
  );
  const settings = { compilerOptions, files: ['vite.d.ts', ...files.map(([name]) => name)] };
  await expectCompiles({ 'tsconfig.json': JSON.stringify(settings), ...Object.fromEntries(files) }, needsAnnotation);
});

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

test.each(pages.filter((page) => frameOf(page).has('prints')))('the examples of %s run', (page) => {
  const { prints = '', node = '{}' } = Object.fromEntries(frameOf(page));
  return runScenario({ prints: prints.trim() === '' ? [] : parseJson(prints), ...JSON.parse(node) }, programOf(page));
});
