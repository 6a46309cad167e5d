import { expect, test } from 'vitest';
import { applyPatch } from '../canaries/patched-copy.ts';

const patched = (files) =>
  applyPatch(new Map(Object.entries({ 'a/target.js': 'HERE', ...files })), {
    directory: 'some',
    find: 'HERE',
    replace: 'seal()',
    imports: ['seal'],
  })[1];

test.each([
  ['export function seal() {}', './../b/other.js'],
  ['export const seal = 1;', './../b/other.js'],
  ["import { ok, seal } from '@kimberlite/base';", '@kimberlite/base'],
])('a patch imports a name that another module has as: %s', (text, source) => {
  expect(patched({ 'b/other.js': text })).toContain(`import { seal } from '${source}';`);
});

test.each(['function seal() {}', "import { seal, x } from './x.js';"])('a name in scope is left alone: %s', (text) => {
  expect(patched({ 'a/target.js': `${text} HERE` })).toBe(`${text} seal()`);
});

test('a missing or ambiguous export is an error', () => {
  expect(() => patched({ 'b.js': 'export const sealed = 1;' })).toThrow('0 modules export it');
  expect(() => patched({ 'b.js': 'export const seal = 1;', 'c.js': 'export const seal = 2;' })).toThrow('2 modules');
});
