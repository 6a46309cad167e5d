import nodeCrypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { randomFloat, randomInt, randomU32, seedRandom } from '@kimberlite/base';
import { randomUuid } from '../random.ts';

type Replacement = readonly [owner: object, name: string, value: unknown];

/**
 * The randomness and time that the replaced globals, such as `Math.random`, read. One object serves all seeds, because
 * a package that loads only once may keep a reference to a replaced function.
 */
export const seeded = { random: seedRandom(0), nowMs: (): number => 0 };

function randomness(): Replacement[] {
  const getRandomValues = <T extends ArrayBufferView>(view: T): T => {
    const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
    for (let i = 0; i < bytes.length; i++) bytes[i] = randomU32(seeded.random);
    return view;
  };
  const randomUUID = (): string => randomUuid(seeded.random);
  return [
    [Math, 'random', () => randomFloat(seeded.random)],
    [crypto, 'getRandomValues', getRandomValues],
    [crypto, 'randomUUID', randomUUID],
    [nodeCrypto, 'randomUUID', randomUUID],
    [nodeCrypto, 'randomBytes', (size: number) => getRandomValues(Buffer.alloc(size))],
    [
      nodeCrypto,
      'randomInt',
      (a: number, b?: number) => randomInt(seeded.random, b === undefined ? 0 : a, (b ?? a) - 1),
    ],
  ];
}

function clocks(): Replacement[] {
  const nowMs = (): number => seeded.nowMs();
  const simulatedDate = new Proxy(Date, {
    construct: (real, args, target) => Reflect.construct(real, args.length === 0 ? [nowMs()] : args, target),
    apply: (real) => new real(nowMs()).toString(),
  });
  return [
    [Date, 'now', nowMs],
    [globalThis, 'Date', simulatedDate],
    [performance, 'now', nowMs],
  ];
}

/**
 * Runs `work` with the platform's randomness and clocks replaced by `seeded`, so that handlers depend only on the seed.
 */
export async function withSeededGlobals<T>(work: () => Promise<T>): Promise<T> {
  const restores = [...randomness(), ...clocks()].map(([owner, name, value]) => {
    const original = Object.getOwnPropertyDescriptor(owner, name);
    Object.defineProperty(owner, name, { value, configurable: true, writable: true });
    return () =>
      original === undefined ? Reflect.deleteProperty(owner, name) : Object.defineProperty(owner, name, original);
  });
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    for (const restore of restores) restore();
    syncBuiltinESMExports();
  }
}
