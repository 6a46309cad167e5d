import { expect, test } from 'vitest';
import { awaitSpare, needOf } from '../src/kubernetes/await-spare.ts';

const metrics = (canCommit: number, canLose: number, voters = 3): string =>
  Object.entries({ can_commit: canCommit, can_lose: canLose, voters })
    .map(([name, value]) => `# HELP kimberlite_cluster_${name} 1 on the primary\nkimberlite_cluster_${name} ${value}\n`)
    .join('');

test.each([
  ['spare', [metrics(0, 0), metrics(1, 1)], true],
  ['spare', [metrics(1, 0, 2)], true],
  ['needed', [metrics(0, 0), metrics(1, 0)], true],
  ['unclear', [metrics(1, 0)], false],
  ['unclear', [metrics(0, 0), 'not metrics'], true],
])('the primary decides whether a node is %s', (need, all, isReady) => {
  expect(needOf(all, isReady)).toBe(need);
});

test.each([
  ['until there is a spare', ['needed', 'unclear', 'unclear', 'needed', 'unclear', 'unclear', 'spare'], false],
  ['briefly if it is of no use', ['needed', 'unclear', 'unclear', 'unclear'], false],
  ['not with another that waits', ['unclear', 'needed'], true],
])('a pod waits %s', async (_, needs, isOtherWaiting) => {
  const [left, shown] = [[...needs], []];
  await awaitSpare({
    need: async () => left.shift() ?? expect.unreachable(),
    show: (isWaiting) => shown.push(isWaiting),
    isOtherWaiting: async () => isOtherWaiting,
    pause: async () => {},
    unclearRoundsMax: 3,
  });
  expect(shown).toEqual([...needs.map((need) => need === 'needed'), false]);
});
