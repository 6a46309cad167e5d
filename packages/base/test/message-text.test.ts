import { expect, test } from 'vitest';
import { errorMessage } from '../src/error-message.ts';
import { formatSize, type SizeFormat } from '../src/format-size.ts';

const mebibyte = 2 ** 20;

test.each<[number, SizeFormat, string]>([
  [0, {}, '0 MiB'],
  [mebibyte, {}, '1 MiB'],
  [mebibyte + 1, {}, '2 MiB'],
  [2 * mebibyte - 1, { round: 'down' }, '1 MiB'],
  [1.5 * mebibyte - 1, { round: 'nearest' }, '1 MiB'],
  [1.5 * mebibyte, { round: 'nearest' }, '2 MiB'],
  [3 * mebibyte, { round: 'tenths' }, '3.0 MiB'],
  [1025, { unit: 'KiB' }, '2 KiB'],
  [1536 * mebibyte, { unit: 'GiB', round: 'tenths' }, '1.5 GiB'],
  [4096 * mebibyte, { showsUnit: false }, '4096'],
])('formats %d bytes with %o as %s', (bytes, format, text) => {
  expect(formatSize(bytes, format)).toBe(text);
});

test('gives the message of an error without its name, and any other value as text', () => {
  expect([new RangeError('too far'), 'text', 7, undefined].map(errorMessage)).toEqual([
    'too far',
    'text',
    '7',
    'undefined',
  ]);
});
