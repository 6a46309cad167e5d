import { readFileSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { editionChanges } from '../src/editions.ts';
import { defineFunctions, query, z } from '../src/index.ts';
import { editionHas, problemOfFunctions } from '../src/runtime/index.ts';

const functions = Object.freeze({ one: query(z.object({}), () => 1) });
const app = defineFunctions(functions, { edition: '0.6' });

it('changes nothing without an edition', () => {
  expect(defineFunctions(functions)).toBe(functions);
  expect(editionHas(functions, 'retried-timers')).toBe(false);
});

it('records the edition without adding a name', () => {
  expect(editionHas(app, 'retried-timers')).toBe(true);
  expect(Object.keys(app)).toEqual(['one']);
});

it('keeps the edition in a copy, but not in a module that includes the functions', () => {
  expect(editionHas({ ...app }, 'retried-timers')).toBe(true);
  expect(editionHas(defineFunctions({ ...app }), 'retried-timers')).toBe(false);
});

it.each(['0.99', 0.6, ''])('refuses the edition %j', (edition) => {
  const message = `the edition ${JSON.stringify(edition)} is unknown; use "0.6"`;
  expect(() => defineFunctions(functions, { edition })).toThrow(message);
  expect(problemOfFunctions({ ...functions, [Symbol.for('kimberlite.edition')]: edition })).toContain(message);
});

it("has the changes of the manual's table", () => {
  const page = readFileSync(new URL('../../../docs/guides/functions.md', import.meta.url), 'utf8');
  const section = page.split(/^## /m).find((text) => text.startsWith('Editions\n')) ?? '';
  const rows = [...section.matchAll(/^\| (\d\S*) \| \[?([^\]|]+)/gm)];
  expect(rows.map(([, since, summary]) => ({ since, summary }))).toEqual(Object.values(editionChanges));
});

it.each([{ editon: '0.6' }, { version: 0.6 }, { edition: '0.6', paced: true }, '0.6'])(
  'refuses the options %j',
  (options) => {
    expect(() => defineFunctions(functions, options)).toThrow("write { edition: '0.7' }");
  },
);

it('only warns of other options, which earlier releases ignored', () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  expect([defineFunctions(functions, { tables: [] }), ...[functions].map(defineFunctions)]).toEqual([
    functions,
    functions,
  ]);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('"tables" is not an option')]]);
});
