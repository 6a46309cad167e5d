import { type RandomState, randomChance, randomInt, randomPick, seedRandom } from '@kimberlite/base';

/** The only source of randomness in a history, so a seed reproduces it. */
export class Draw {
  private readonly random: RandomState;

  constructor(seed: number) {
    this.random = seedRandom(seed);
  }

  /** An integer from 0 up to, but not including, `end`. */
  below(end: number): number {
    return randomInt(this.random, 0, end - 1);
  }

  chance(probability: number): boolean {
    return randomChance(this.random, probability);
  }

  oneOf<T>(items: readonly T[]): T {
    return randomPick(this.random, items);
  }

  /** One to `max` distinct items, in any order. */
  some<T>(items: readonly T[], max: number): T[] {
    const left = [...items];
    const count = 1 + this.below(Math.min(max, left.length));
    return Array.from({ length: count }, () => left.splice(this.below(left.length), 1)[0] as T);
  }

  /** Calls one of the choices, with a probability proportional to its weight. */
  weighted<T>(choices: readonly (readonly [weight: number, make: () => T])[]): T {
    let at = this.below(choices.reduce((sum, [weight]) => sum + weight, 0));
    for (const [weight, make] of choices) {
      at -= weight;
      if (at < 0) return make();
    }
    throw new Error('the weights add up to less than they did');
  }
}
