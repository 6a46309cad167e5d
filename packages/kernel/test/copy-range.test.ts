import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  byteStringAt,
  copyRange,
  equalBytesAfter,
  equalBytesBefore,
  isSameRange,
} from '../../language/src/packed/record.ts';

const viewOf = ({ buffer, byteOffset, length }: Buffer) => new DataView(buffer, byteOffset, length);

test('copies exactly its range, also bytes that read as NaN, negative zero or the smallest floats', () => {
  const bytes = fc.sample(fc.constantFrom(0, 0, 0, 0, 1, 0x7f, 0x80, 0xf0, 0xf8, 0xff), { seed: 1, numRuns: 1_000 });
  const source = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0x80, ...bytes]);
  for (let length = 0; length < 400; length++) {
    for (const from of [0, length, source.length - length]) {
      const [target, expected] = [Buffer.alloc(length + 6, 9), Buffer.alloc(length + 6, 9)];
      copyRange(viewOf(target), 3, viewOf(source), from, length);
      source.copy(expected, 3, from, from + length);
      expect(target.toString('hex')).toBe(expected.toString('hex'));
    }
  }
});

test.each([0, 0x61, 0xff])('counts equal bytes up to any flipped bit among bytes of %i', (byte) => {
  const x = viewOf(Buffer.alloc(27, byte));
  for (let bit = 0; bit < 8 * 27; bit++) {
    const [y, at] = [viewOf(Buffer.alloc(27, byte)), bit >> 3];
    y.setUint8(at, byte ^ (1 << (bit & 7)));
    for (const bytesMax of [3, 4, 16, 20, 27]) {
      expect(equalBytesAfter(x, 0, y, 0, bytesMax)).toBe(Math.min(at, bytesMax) & ~3);
      expect(equalBytesBefore(x, 27, y, 27, bytesMax)).toBe(Math.min(26 - at, bytesMax) & ~3);
    }
  }
});

test('ranges of every short length become strings, and differ by any one byte', () => {
  const bytes = Uint8Array.from({ length: 48 }, (_, i) => 255 - 5 * i);
  const data = new DataView(bytes.buffer);
  for (let length = 0; length <= 40; length++) {
    expect(byteStringAt(data, 3, 3 + length)).toBe(String.fromCharCode(...bytes.subarray(3, 3 + length)));
    for (let changed = 0; changed <= length; changed++) {
      const other = new DataView(bytes.slice(3).with(changed, 0).buffer);
      expect(isSameRange(data, 3, other, 0, length)).toBe(changed === length);
    }
  }
});
