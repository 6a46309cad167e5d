import { foundingGroup } from '@kimberlite/vsr';
import { expect, it } from 'vitest';
import type { Survey } from '../src/directory/survey-directory.ts';
import { continues, formQuorum, mostAdvanced } from '../src/survivors.ts';

const five = foundingGroup(5);
const survivor = (replica: number, more: Partial<Survey> = {}): Survey => ({
  path: `node-${replica}`,
  cluster: 'c',
  replica,
  logView: 3,
  head: 100,
  certain: 98,
  uncertainIds: new Map([
    [99, 'a'],
    [100, 'b'],
  ]),
  group: five,
  incarnation: 0,
  flaw: null,
  ...more,
});

it.each<[string, Partial<Survey>, number]>([
  ['a longer log', { head: 101 }, 1],
  ['a shorter log', { head: 99 }, 0],
  ['a shorter log of a later view', { head: 99, logView: 4 }, 1],
  ['a longer log of an earlier view', { head: 105, logView: 2 }, 0],
  ['a longer log whose state diverged', { head: 105, flaw: 'quarantined' }, 0],
  ['a later view without any state', { logView: 9, flaw: 'recovering' }, 0],
])('against %s, the right survivor is chosen in either order', (_, second, chosen) => {
  const both = [survivor(0), survivor(1, second)];
  expect([mostAdvanced(both)?.replica, mostAdvanced(both.reverse())?.replica]).toEqual([chosen, chosen]);
});

it('a survivor outranks an archive only if it has the last archived op and more', () => {
  const at = (op: number, id: string): boolean => continues(survivor(0), op, id);
  expect([at(50, 'x'), at(99, 'a'), at(99, 'x'), at(100, 'b'), at(101, 'x')]).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
});

it.each<[string, Survey, boolean]>([
  ['a third voter', survivor(2), true],
  ['a second copy of a voter', survivor(1), false],
  ['a standby', survivor(5), false],
  ['a running node', survivor(2, { flaw: 'running' }), false],
  ['a torn log', survivor(2, { flaw: 'torn' }), false],
  ['a directory that does not record the members', survivor(2, { group: null }), false],
  ['a voter of another epoch', survivor(2, { group: { ...five, epoch: 1 } }), false],
])('two of five voters and %s: is the restore complete?', (_, third, isComplete) => {
  expect(formQuorum([survivor(0), survivor(1), third])).toBe(isComplete);
});

it('two of four voters can commit, so three are needed to prove that nothing is lost', () => {
  const some = (count: number) => Array.from({ length: count }, (_, n) => survivor(n, { group: foundingGroup(4) }));
  expect([formQuorum(some(2)), formQuorum(some(3))]).toEqual([false, true]);
});
