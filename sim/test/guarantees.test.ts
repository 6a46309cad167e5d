import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { canaries } from '../canaries/index.ts';

/** The cells of every table in a part of a document, without the headings. */
function rowsOf(path: string, section = ''): readonly (readonly string[])[] {
  const text = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
  const part = section === '' ? text : (text.split('\n## ').find((each) => each.startsWith(`${section}\n`)) ?? '');
  return [...part.matchAll(/^\| (?!---)(.*) \|$(?!\n\| ---)/gm)].map(([, row = '']) => row.split(' | '));
}

const listed = rowsOf('sim/README.md', 'Guarantees');

test('every documented guarantee and area of the fault model has a row in the simulator documentation', () => {
  const documented = rowsOf('docs/reference/guarantees.md').map(([name]) => name);
  expect(documented).toContain('Durability');
  expect(listed.map(([name = '']) => name.split(':')[0])).toEqual(expect.arrayContaining(documented));
});

test.each(listed)('the canaries of "%s" exist and are caught by the listed checkers', (_, checkers = '', ids = '') => {
  const caughtBy = ids.split(', ').map((id) => canaries.find((each) => each.id === id)?.caughtBy.kind ?? `no ${id}`);
  expect([...new Set(caughtBy)].map((kind) => `\`${kind}\``).join(', ')).toBe(checkers);
});
