import type { StatusDocument } from '@kimberlite/tooling';
import { expect, test } from 'vitest';
import { troublesOf } from '../src/faults/health.ts';

const voters = [0, 1, 2];
const nodes = voters.map((replica) => ({ replica, host: `db-${replica}` }));
const health = { contacts: voters, hasQuorum: true, isCaughtUp: true, lag: 0 };
const row = {
  reachable: true,
  status: 'normal',
  view: 3,
  epoch: 0,
  voters,
  diskRoom: 'enough',
  clockOffsetUs: 0,
  health,
};

/** A healthy cluster, but for these fields of replica 2 and of the document. */
const statusWith = (last: object, more: object = {}) =>
  ({
    primary: 0,
    problem: null,
    canLose: 1,
    states: { verdict: 'agree' },
    replicas: voters.map((replica) => ({ replica, ...row, ...(replica === 2 && last) })),
    ...more,
  }) as unknown as StatusDocument;

test.for([
  ['', statusWith({})],
  ['no node answers (timeout)', 'timeout'],
  ['the node on db-2 does not answer', statusWith({ reachable: false })],
  ['the node on db-2 has not caught up', statusWith({ health: { ...health, isCaughtUp: false } })],
  ['the node on db-2 has no contact with db-1', statusWith({ health: { ...health, contacts: [0] } })],
  [
    'the node on db-2 has failed a reload, and might not start again',
    statusWith({ warnings: [{ code: 'settings-reload-failed' }] }),
  ],
  ['the cluster can lose 0 of its 3 nodes, not 1', statusWith({}, { canLose: 0 })],
  [
    'a comparison of states has failed. States may differ: replica 2 in quarantine',
    statusWith(
      { status: 'quarantined' },
      { states: { verdict: 'differ', replicas: [{ replica: 2, result: 'quarantined' }] } },
    ),
  ],
] as const)('before a fault, a drill finds "%s"', ([expected, status]) => {
  expect(troublesOf(status, nodes).join()).toBe(expected);
});

test('a drill does not count on a majority of hosts that are not the voters', () => {
  expect(troublesOf(statusWith({}), [...nodes, { replica: 3, host: 'db-3' }]).join()).toContain(
    'voters are replicas 0, 1, 2,',
  );
});
