import { expect, test } from 'vitest';
import { QuorumSpace } from '../src/memory/quorum-space.ts';
import { Hosts } from './hosts.ts';

test.each([
  ['stays the same', 0, 20],
  ['keeps changing, because another program writes', 2 ** 21, 300],
])('writes stop waiting for a voter that never finishes freeing, if its space %s', (_, changeBytes, seconds) => {
  const replica = new Hosts({ count: 1 }).host().inspect();
  const own = {};
  const space = new QuorumSpace(own, () => []);
  const waits = Array.from({ length: 400 }, (_, second) => {
    own.forCheckpoints = { op: replica.applied, bytes: 2 ** 30 - second * changeBytes, isFreeing: true };
    space.update({ ...replica, now: second * 1e6 });
    return space.isFreeing;
  });
  expect(waits.lastIndexOf(true) + 1).toBe(seconds);
});
