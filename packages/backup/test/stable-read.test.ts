import { expect, it } from 'vitest';
import { stableRead } from '../src/stable-read.ts';

/** Looks that find these, one after the other, while the superblock is written as often as `sequences` say. */
function looks(found: readonly (string | Error)[], sequences: readonly number[]): Promise<string> {
  const [rest, numbers] = [[...found], [...sequences]];
  return stableRead({
    sequence: () => Promise.resolve(numbers.shift() ?? null),
    read: () => {
      const next = rest.shift();
      if (next === undefined) throw new Error('one look too many');
      return next instanceof Error ? Promise.reject(next) : Promise.resolve(next);
    },
    isIntact: (what) => what === 'whole',
  });
}

it('looks again where the node let go of something meanwhile, and believes damage that stays', async () => {
  expect(await looks(['whole'], [1])).toBe('whole');
  expect(await looks(['damaged'], [1, 1])).toBe('damaged');
  expect(await looks(['damaged', new Error('gone'), 'whole'], [1, 2, 2, 3, 3])).toBe('whole');
  await expect(looks([new Error('gone')], [1, 1])).rejects.toThrow('gone');
  expect(await looks(['1', '2', '3', '4', '5'], [1, 2, 3, 4, 5, 6, 7, 8, 9])).toBe('5');
});
