import { createHash } from 'node:crypto';
import type { Checksum } from '@kimberlite/base';
import { expect, it } from 'vitest';
import { WarmUp } from '../src/runtime/warm-up.ts';

it('runs each function of its sample to the end in every step', () => {
  const runs: string[] = [];
  const warmUp = new WarmUp({
    nowMs: () => 0,
    hasher: (bytes) => createHash('md5').update(bytes).digest('hex') as Checksum,
    observe: ({ name, outcome }) => runs.push(`${name} ${outcome}`),
  });
  for (let step = 0; step < 20; step++) {
    warmUp.step();
    expect(runs.splice(0)).toEqual(['add ok', 'finish ok', 'clear ok', 'newest ok']);
  }
});
