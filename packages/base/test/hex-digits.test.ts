import { expect, it } from 'vitest';
import { hexInto } from '../src/bytes.ts';

it('decodes the sixteen digits, and no other character', () => {
  const target = new Uint8Array(1);
  const decoded = Array.from({ length: 512 }, (_, code) => String.fromCharCode(code)).flatMap((digit) => {
    try {
      hexInto(digit + digit, target, 0);
      return [[digit, target[0]]];
    } catch {
      return [];
    }
  });
  expect(decoded).toEqual(Array.from({ length: 16 }, (_, value) => [value.toString(16), 17 * value]));
});
