import { expect, it } from 'vitest';
import { stableRead } from '../src/directory/stable-read.ts';

/** Runs `stableRead` with these results of successive reads, and these superblock sequence numbers. */
function readWith(found: readonly (string | Error)[], sequences: readonly number[]): Promise<string> {
  const [rest, numbers] = [[...found], [...sequences]];
  return stableRead({
    sequence: () => Promise.resolve(numbers.shift() ?? null),
    read: () => {
      const next = rest.shift();
      if (next === undefined) throw new Error('one read too many');
      return next instanceof Error ? Promise.reject(next) : Promise.resolve(next);
    },
    isIntact: (what) => what === 'whole',
  });
}

it('retries if the superblock changed during a read, and otherwise returns the damage', async () => {
  expect(await readWith(['whole'], [1])).toBe('whole');
  expect(await readWith(['damaged'], [1, 1])).toBe('damaged');
  expect(await readWith(['damaged', new Error('gone'), 'whole'], [1, 2, 2, 3, 3])).toBe('whole');
  await expect(readWith([new Error('gone')], [1, 1])).rejects.toThrow('gone');
  expect(await readWith(['1', '2', '3', '4', '5'], [1, 2, 3, 4, 5, 6, 7, 8, 9])).toBe('5');
});
