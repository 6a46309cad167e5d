import { expect, test, vi } from 'vitest';
import { compareEvery, executeRun } from '../src/entry.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

const failure = { kind: 'performance', message: 'without a backup all is slower', atUs: 0 };
vi.mock('../src/degraded.ts', () => ({ runDegraded: () => ({ failure }) }));

test('a campaign periodically measures latency with one replica down, and fails if it is too high', () => {
  const kindOf = (seed: number, options = {}) => executeRun(seed, options, platformHasher).failure?.kind;
  expect([kindOf(compareEvery), kindOf(compareEvery, { nodes: 1 })]).toEqual(['performance', undefined]);
});
