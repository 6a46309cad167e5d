import fc from 'fast-check';
import { expect, test } from 'vitest';
import { copyRange } from '../../language/src/packed/record.ts';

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
