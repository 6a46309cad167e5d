import { type RandomState, randomFloat, randomU32 } from '@kimberlite/base';

/** Natural logarithm for 0 < x <= 1 from basic arithmetic alone: Math.log may differ between engines. */
function naturalLog(x: number): number {
  let m = x;
  let halvings = 0;
  while (m < 0.5) {
    m *= 2;
    halvings += 1;
  }
  const z = (m - 1) / (m + 1);
  const zz = z * z;
  let power = z;
  let sum = 0;
  for (let k = 1; k <= 21; k += 2) {
    sum += power / k;
    power *= zz;
  }
  return 2 * sum - halvings * 0.6931471805599453;
}

/** An exponentially distributed value, capped at twenty times the mean. */
export function randomExponential(random: RandomState, mean: number): number {
  return Math.min(20 * mean, -mean * naturalLog(1 - randomFloat(random)));
}

/** A new list in random order (Fisher and Yates). */
export function shuffled<T>(random: RandomState, items: readonly T[]): T[] {
  const mixed = [...items];
  for (let i = mixed.length - 1; i > 0; i--) {
    const j = Math.floor(randomFloat(random) * (i + 1));
    const swap = mixed[i] as T;
    mixed[i] = mixed[j] as T;
    mixed[j] = swap;
  }
  return mixed;
}

/** An id of 128 bits. */
export const randomHex128 = (random: RandomState): string =>
  Array.from({ length: 4 }, () => randomU32(random).toString(16).padStart(8, '0')).join('');

/** A version 4 UUID. */
export const randomUuid = (random: RandomState): string =>
  randomHex128(random).replace(/(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-');
