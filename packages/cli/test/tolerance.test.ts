import type { ClusterStatus } from '@kimberlite/client';
import { type StatusDocument, statusDocument } from '@kimberlite/tooling';
import { expect, it } from 'vitest';
import { currentTolerance, describeTolerance, expectedTolerance } from '../src/tolerance.ts';

const all = [0, 1, 2, 3, 4];
const health = { contacts: all, isCaughtUp: true, lag: 0, hasQuorum: true, writes: null };

/** Five members, of which replica 0 is primary and replica 2 has these `changes`. */
function statusWith(voters: readonly number[], changes: object): StatusDocument {
  const replicas = all.map((replica) => ({
    ...{ replica, reachable: true, status: 'normal', view: 4, voters, commit: 9, clockOffsetUs: 0, health },
    role: replica === 0 ? 'primary' : 'backup',
    ...(replica === 2 && changes),
  }));
  return statusDocument({ cluster: 'c', view: 4, replicas } as unknown as ClusterStatus) as StatusDocument;
}

it.each([
  [{ reachable: false }, 'does not answer'],
  [{ status: 'recovering' }, 'is recovering'],
  [{ status: 'quarantined' }, 'is quarantined'],
  [{ status: 'view-change' }, 'is in a view change'],
  [{ view: 3 }, "is not in the primary's view"],
  [{ health: { ...health, contacts: [1, 3, 4] } }, 'has no contact with the primary'],
  [{ health: { ...health, isCaughtUp: false } }, 'has not caught up'],
  [{ diskRoom: 'none' }, 'has a full disk'],
  [{ clockOffsetUs: null }, 'has a clock that agrees with no majority'],
])('a voter with %j does not count, before or after a promotion', (changes, problem) => {
  const lines = [
    'The cluster tolerates 1 voter failure now, and 2 once all voters are healthy.',
    `Replica 2 ${problem}.`,
  ];
  expect(describeTolerance(expectedTolerance(statusWith([0, 1, 2, 3], changes), all), 5)).toEqual(lines);
  expect(describeTolerance(currentTolerance(statusWith(all, changes), all), 5)).toEqual(lines);
});

it('a standby that is down changes nothing', () => {
  const voters = [0, 1, 3];
  const tolerance = currentTolerance(statusWith(voters, { reachable: false }), voters);
  expect(describeTolerance(tolerance, 3)).toEqual(['The cluster tolerates 1 voter failure.']);
});

it('a broken link between backups counts', () => {
  const tolerance = expectedTolerance(statusWith(all, { health: { ...health, contacts: [0] } }), [0, 1, 2]);
  expect(describeTolerance(tolerance, 3).join(' ')).toMatch(/no voter failure now.*Not all voters are in contact/);
});

it.each([
  [{}, 'normal'],
  [{ reachable: false }, 'unreachable'],
  [{ status: 'recovering' }, 'recovering'],
  [{ health: { ...health, hasQuorum: false, isCaughtUp: false } }, 'no-quorum'],
  [{ health: { ...health, isCaughtUp: false } }, 'catching-up'],
])('the JSON status gives a node with %j the condition %s', (changes, condition) => {
  expect(statusWith(all, changes).replicas[2]?.condition).toBe(condition);
});
