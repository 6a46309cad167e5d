import { describe, expect, it } from 'vitest';
import { liveChecks, type NodeCondition, readyChecks, startedChecks } from '../src/admin/readiness.ts';
import { reportHealth } from '../src/admin/health.ts';

const health = { contacts: [1, 2], hasQuorum: true, lag: 0, isCaughtUp: true, writes: null };
const well: NodeCondition = {
  health,
  phase: 'running',
  status: 'normal',
  loading: null,
  divergence: null,
  operatorProblem: null,
  fatal: null,
  stopping: false,
  replica: 0,
  voters: [0, 1, 2],
  peers: new Map([
    [1, null],
    [2, null],
  ]),
};
const ready = (changes: Partial<NodeCondition>): string => reportHealth(readyChecks({ ...well, ...changes })).text;

describe('readiness', () => {
  it('lists one check per line', () => {
    expect(ready({})).toBe('[+]ports ok\n[+]log ok\n[+]state ok\n[+]replica ok\n[+]peers ok\n[+]serving ok\n');
  });

  it.each<[string, Partial<NodeCondition>, RegExp]>([
    [
      'the log is being opened',
      { phase: 'opening', status: undefined },
      /\[-\]log is being opened\n\[\+\]state ok\n\[-\]replica has not booted/,
    ],
    [
      'a state that is being read',
      { loading: { op: 32_768, done: 12, parts: 400 } },
      /\[-\]state is being read from the checkpoint at op 32768: 12 of 400 parts\n/,
    ],
    [
      'a state sync',
      { status: 'recovering', stateSync: { op: 64, fetchedBytes: 3_670_016 } },
      /state ok\n\[-\]replica is in recovering, fetching the checkpoint at op 64: 3.5 MiB so far\n/,
    ],
    ['a view change', { status: 'view-change' }, /\[-\]replica is in view-change\n/],
    [
      'a quarantine',
      { status: 'quarantined', divergence: 'its state differs at op 64' },
      /\[-\]replica is in quarantined: its state differs at op 64\n/,
    ],
    [
      'a checkpoint that no peer has',
      { status: 'recovering', operatorProblem: 'no other node\noffers one' },
      /\[-\]replica is in recovering: no other node offers one\n/,
    ],
    ['lag', { health: { ...health, lag: 3696, isCaughtUp: false } }, /\[-\]replica is catching up: 3696 committed ops/],
    ['a boot before any heartbeat', { health: { ...health, isCaughtUp: false } }, /\[-\]replica cannot confirm/],
    [
      'silent connections',
      { health: { ...health, contacts: [], hasQuorum: false } },
      /\[-\]peers has no contact.*none/,
    ],
    ['a stop', { stopping: true }, /\[-\]serving this node is stopping\n/],
    [
      'no majority',
      {
        peers: new Map([
          [1, 'ECONNREFUSED'],
          [2, 'wrong-cluster:\nx'],
        ]),
      },
      /\[-\]peers reaches 1 of 3 replicas, less than a majority \(replica 1: ECONNREFUSED; replica 2: wrong-cluster: x\)\n/,
    ],
  ])('reports %s', (_, changes, line) => expect(ready(changes)).toMatch(line));

  it('needs only a majority of connections', () => {
    expect(
      ready({
        peers: new Map([
          [1, 'ECONNREFUSED'],
          [2, null],
        ]),
      }),
    ).toContain('[+]peers ok');
    expect(ready({ voters: [0], peers: new Map() })).toContain('[+]peers ok');
    expect(
      ready({
        voters: [0, 1, 2, 3],
        peers: new Map([
          [1, 'x'],
          [2, 'x'],
          [3, null],
        ]),
      }),
    ).toContain('[-]peers');
  });

  it('a failed replica is not live, but one that waits for peers is', () => {
    expect(reportHealth(liveChecks({ ...well, fatal: new Error('sync failed') })).healthy).toBe(false);
    expect(reportHealth(liveChecks({ ...well, status: 'view-change' })).healthy).toBe(true);
    expect(reportHealth(startedChecks({ ...well, status: 'view-change' })).healthy).toBe(true);
  });
});
