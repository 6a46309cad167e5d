import { expect, test } from 'vitest';
import { continuePrefetches, startPrefetch } from '../src/segments/prefetch.ts';

const endless = { kind: 'search', run: () => [endless] };

test.each([
  ['fast', ['request']],
  ['slow', ['due', 'request']],
])('with a %s disk, these prefetches outlast a long wait for their next slice: %s', (disk, remaining) => {
  const owners = { due: {}, request: { client: 'a' } };
  const prefetches = new Map();
  const port = { readUs: () => 0, isSlow: () => disk === 'slow' };
  const r = {
    now: 0,
    out: [],
    armed: new Set(),
    execution: {},
    versions: {},
    intake: { serving: true, due: owners.due, queue: [owners.request] },
    segments: { prefetches, port, alertRows: 0, states: { prefetch: () => [endless], trim: () => {} } },
  };
  for (const owner of Object.values(owners)) startPrefetch(r, owner, [{}], { timestamp: 0 });
  r.now = 5_000;
  expect(continuePrefetches(r)).toBe(false);
  r.now = 100_000;
  expect(continuePrefetches(r)).toBe(disk === 'fast');
  expect(Object.keys(owners).filter((name) => prefetches.has(owners[name]))).toEqual(remaining);
});
