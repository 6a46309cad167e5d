import fc from 'fast-check';
import { expect, it } from 'vitest';
import { protectText, restoreText } from '../src/files/csv-text.ts';

it.each([
  ['a;=1+1;b', "'a;'=1+1;b"],
  ['a\t@SUM(A1)', "'a\t'@SUM(A1)"],
  ['a\r\n =1', "'a\r\n' =1"],
  ['a;"=1"', `'a;'"=1"`],
  ["a;-cmd|'x'!A0", "'a;'-cmd|'x'!A0"],
  ['a;+1-', "'a;'+1-"],
])('protects the formula inside %j', (text, written) => {
  expect([protectText(text), restoreText(written)]).toEqual([written, text]);
});

it.each(['a; b', 'List:\r\n- milk\r\n- eggs, 12.', '3;-5', 'Ann; +49 30 1234', 'cc; @bob'])(
  'leaves %j alone',
  (text) => {
    expect(protectText(text)).toBe(text);
  },
);

it.each(["a+';'+b", "x;'=1", "'a;'=1;=2"])('does not alter %j from another program', (text) => {
  expect(restoreText(text)).toBe(text);
});

it('restores any text, and starts no cell with = under any separator', () => {
  const pieces = fc.constantFrom(...`=+-@''";;\t\n\r a1(\\u\u001b\u00a0`, '\r\n');
  const property = fc.property(fc.array(pieces, { maxLength: 12, size: 'max' }), (parts) => {
    const text = parts.join('');
    const written = protectText(text);
    return restoreText(written) === text && !/^ *=|[;\t\n][ "]*=/.test(written);
  });
  fc.assert(property, { seed: 1, numRuns: 30_000 });
});
