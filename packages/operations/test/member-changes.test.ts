import { quorumsOf } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { afterChange, type Membership, remainingChanges } from '../src/member/changes.ts';

/**
 * One word for each replica: voter, standby or no member; `-` if unlisted; then `down` or `empty`. Replica 0 is the
 * primary.
 */
function membership(text: string, waiting: readonly string[] = []): Membership {
  const nodes = text.split(' ').map((word, replica) => ({ word, replica, name: `db-${replica}` }));
  const matching = (pattern: RegExp) => nodes.filter(({ word }) => pattern.test(word));
  const ids = (pattern: RegExp) => matching(pattern).map(({ replica }) => replica);
  const hostOf = (word: string) =>
    word.endsWith('down') ? 'unreachable' : word.endsWith('empty') ? 'empty' : 'has-data';
  return {
    voters: ids(/^v/),
    standbys: ids(/^s/),
    primary: 0,
    running: ids(/^[vs]-?$/),
    healthy: ids(/^[vs]-?$/),
    listed: matching(/^.(:|$)/).map((node) => ({ ...node, host: hostOf(node.word) })),
    departed: matching(/-/),
    waiting,
  };
}

const planOf = (now: Membership): string =>
  remainingChanges(now)
    .map((change) => (change.type === 'obstacle' ? change.reason : `${change.type} ${change.node.name}`))
    .join(', ');

test.each([
  ['v v v:down', ''],
  ['v v v n:empty n:empty', 'join db-3, promote db-3, join db-4, promote db-4'],
  ['v- v v v v-', 'remove db-4, retire db-4, remove db-0, retire db-0'],
  ['v v- v-:down n:empty n:empty', 'join db-3, replace db-2, retire db-2, join db-4, replace db-1, retire db-1'],
  ['v v v:empty', 'reset db-2, join db-2, promote db-2'],
  ['v v v- s:empty', 'reset db-3, join db-3, replace db-2, retire db-2'],
  ['v v v s- n-', 'remove db-3, retire db-3, retire db-4'],
])('plans %s', (text, plan) => expect(planOf(membership(text))).toBe(plan));

test.each([
  [membership('v v v- n:down'), /^db-3 cannot join while unreachable/],
  [membership('v v v:down v- v-'), /^db-3 stays a member .* db-2\.$/],
  [membership('v v:down v:empty'), /^Changing db-2 would cost the quorum .* db-1 first/],
  [{ ...membership('v v v:empty'), running: [0, 1, 2] }, /^db-2 has no data, but its replica 2 is running/],
  [{ ...membership('v v v'), standbys: [4] }, /^Replica 4 is a member, but/],
])('stops before an unsafe change %#', (now, reason) => expect(planOf(now)).toMatch(reason));

test('a host waits for a free replica number', () => {
  expect(planOf(membership('v v v v- v- n:empty', ['db-6']))).toBe(
    'join db-5, replace db-3, retire db-3, join db-6, replace db-4, retire db-4',
  );
});

test('from any state with a quorum, each change keeps it, and the plan ends at the listed hosts', () => {
  const words = ['v', 'v-', 'v:down', 'v-:down', 'v:empty', 's', 's-', 's:empty', 'n', 'n-', 'n:empty', 'n:down'];
  const sets = (size: number, from: readonly string[]): string[] =>
    size === 0 ? [''] : from.flatMap((word, i) => sets(size - 1, from.slice(i)).map((rest) => ` ${word}${rest}`));
  const hasQuorum = ({ voters, healthy }: Membership) =>
    voters.filter((voter) => healthy.includes(voter)).length >= quorumsOf(voters.length).viewChange;
  for (const text of sets(5, words).flatMap((rest) => [`v${rest}`, `v-${rest}`])) {
    let now = membership(text);
    if (!hasQuorum(now) || ![3, 5].includes(now.listed.length)) continue;
    for (const change of remainingChanges(now)) {
      if (change.type !== 'obstacle') now = afterChange(now, change);
      expect(hasQuorum(now), text).toBe(true);
    }
    if (now.listed.some(({ host }) => host === 'unreachable')) continue;
    const listed = now.listed.map(({ replica }) => replica);
    expect([now.voters.toSorted(), now.standbys, now.departed], text).toEqual([listed, [], []]);
  }
});
