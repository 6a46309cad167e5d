import { expect, test } from 'vitest';
import { isZero, zerosFrom } from '../src/format/layout.ts';

test('zeros are counted up to the first non-zero byte, for any start and position', () => {
  const whole = new Uint8Array(80);
  for (let start = 0; start < 9; start++) {
    const bytes = whole.subarray(start, start + 67);
    expect(zerosFrom(bytes)).toBe(67);
    for (let at = 0; at < bytes.length; at++) {
      bytes[at] = 128;
      for (const from of [0, 1, 5, 32]) expect(zerosFrom(bytes, from)).toBe(at < from ? 67 - from : at - from);
      expect(isZero(bytes, 0, at)).toBe(true);
      expect(isZero(bytes, 0, at + 1)).toBe(false);
      bytes[at] = 0;
    }
  }
});
