import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { verdict } from '../bench/tables/headlines.mjs';
import { blockNamesIn, figure, table, withFigures } from '../bench/tables/markdown.mjs';
import { blockNames, pages } from '../bench/tables/sections.mjs';

const texts = pages.map((page) => readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8'));
const block = (name, text) => `<!-- figures: ${name} -->\n\n${text}\n\n<!-- end of figures -->`;

describe('the measured figures of the manual', () => {
  it('have one place each in the pages', () => {
    expect(texts.flatMap(blockNamesIn)).toEqual(blockNames);
  });

  it('are the only tables with numbers before the list of benchmarks', () => {
    const [measured] = texts[0].split('\n## Benchmarks\n');
    const prose = withFigures(measured, Object.fromEntries(blockNames.map((name) => [name, ''])));
    expect(prose.match(/^\|.*\d.*/gm)).toBeNull();
  });

  it.each(['\n', '\r\n'])('replace only their blocks, with the line end %j', (newline) => {
    const page = (a, b) => `# A\n\n${block('a', a)}\n\nText\n\n${block('b', b)}\n`.replaceAll('\n', newline);
    expect(withFigures(page('1', '2'), { a: '$& 3\n4', b: '5' })).toBe(page('$& 3\n4', '5'));
  });

  it('refuse a block that has no end or no benchmark, instead of removing text', () => {
    const unended = `<!-- figures: a -->\nText\n${block('b', '')}`;
    expect(() => withFigures(unended, { a: '', b: '' })).toThrow('"a" lack their line');
    expect(() => withFigures(block('c', ''), {})).toThrow('no benchmark has the figures "c"');
  });

  it('are rounded, and never missing', () => {
    expect([68_098.4, 12.96, 1.049, 0.567, 0].map(figure)).toEqual(['68,100', '13', '1', '0.57', '0']);
    for (const absent of [undefined, null, Number.NaN]) expect(() => figure(absent)).toThrow('not a number');
    expect(table(['A', 'B'], [['', '1']])).toBe('| A | B |\n| --- | --- |\n| | 1 |');
  });

  it('call a loss by the same margin as a win', () => {
    const words = [1.4, 1.3, 1 / 1.3, 1 / 1.4].map((ratio) => verdict(ratio, 'Faster', 'Slower'));
    expect(words).toEqual(['Faster', 'No clear winner', 'No clear winner', 'Slower']);
  });
});
