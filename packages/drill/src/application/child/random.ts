import { randomChance, randomInt, randomPick, seedRandom } from '@kimberlite/base';
import type { Random } from '@kimberlite/client/workload';
import { describe } from './context.ts';
import { usersMax } from './shape.ts';

export function randomFor(seed: number, user: number): Random {
  const state = seedRandom((seed % 2 ** 40) * usersMax + user);
  return {
    int(min, max) {
      if (Number.isSafeInteger(min) && Number.isSafeInteger(max) && min <= max) return randomInt(state, min, max);
      throw new RangeError(`random.int takes the least and the greatest integer, but got ${min} and ${max}`);
    },
    pick(items) {
      if (Array.isArray(items) && items.length > 0) return randomPick(state, items);
      throw new RangeError(`random.pick takes a list with at least one item, but got ${describe(items)}`);
    },
    chance(probability) {
      if (probability >= 0 && probability <= 1) return randomChance(state, probability);
      throw new RangeError(`random.chance takes a number from 0 to 1, but got ${probability}`);
    },
  };
}
