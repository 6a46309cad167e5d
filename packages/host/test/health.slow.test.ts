import { foundingGroup, type Replica } from '@kimberlite/vsr';
import { clusterHealth, createCodec, stateAgreement } from '@kimberlite/wire';
import { expect, test, vi } from 'vitest';
import { Hosts } from './hosts.ts';

const write = [{ type: 'SetBudget', budgetBytes: 1_000_000 }] as const;
const healthy = { hasQuorum: true, problem: null, canLose: 1 };

/** Cuts name replicas by their distance from the primary, which is 0. */
function cut(hosts: Hosts, isCut: (from: number, to: number) => boolean): void {
  const distance = (replica: number): number => (replica - hosts.primary + hosts.all.length) % hosts.all.length;
  hosts.drops = (from, to) => isCut(distance(from), distance(to));
  hosts.run(4_000);
}

const patch = (hosts: Hosts, replica: number | undefined, changes: Partial<Replica<unknown>>): void =>
  void Object.assign(hosts.host(replica).inspect() ?? {}, changes);

test.each<[string, number, (from: number, to: number) => boolean, boolean, number, number]>([
  ['nothing', 1, () => false, true, 0, 1],
  ['nothing', 5, () => false, true, 2, 5],
  ['every link', 3, () => true, false, 0, 0],
  ['one backup', 3, (from, to) => from === 1 || to === 1, true, 0, 2],
  ['what a backup sends', 3, (from) => from === 1, true, 0, 2],
  ['what a backup receives', 3, (_, to) => to === 1, true, 0, 2],
  ['what both backups send', 3, (from) => from !== 0, false, 0, 0],
  ['the link between the backups', 3, (from, to) => from + to === 3, true, 0, 3],
  ['two backups', 4, (from, to) => from > 1 || to > 1, true, 0, 2],
  ['three backups', 5, (from, to) => from > 1 || to > 1, false, 0, 0],
])('cutting %s of %i replicas', (_, count, isCut, hasQuorum, canLose, inQuorum) => {
  const hosts = new Hosts({ count });
  const before = clusterHealth(hosts.rows());
  cut(hosts, isCut);
  const rows = hosts.rows();
  expect(clusterHealth(rows)).toEqual({ hasQuorum, canLose, problem: hasQuorum ? null : expect.any(String) });
  expect(rows.filter((row) => row.health?.hasQuorum)).toHaveLength(inQuorum);
  hosts.send(write);
  expect(hosts.replies().some(({ type }) => type === 'outcome')).toBe(hasQuorum);
  cut(hosts, () => false);
  expect(clusterHealth(hosts.rows())).toEqual(before);
});

test('an isolated primary does not hide its successor', () => {
  const hosts = new Hosts();
  cut(hosts, (from, to) => from === 0 || to === 0);
  expect(hosts.host().health()?.hasQuorum).toBe(false);
  expect(clusterHealth(hosts.rows())).toEqual({ ...healthy, canLose: 0 });
});

test('a backup that receives heartbeats and lacks ops is not caught up', () => {
  const hosts = new Hosts();
  const [late] = hosts.backups;
  hosts.drops = (_, to, type) => to === late && !['heartbeat', 'ping', 'pong'].includes(type);
  for (let i = 0; i < 40; i++) {
    hosts.send(write);
    hosts.run(100);
  }
  expect(hosts.host(late).health()).toMatchObject({ hasQuorum: true, isCaughtUp: false, lag: 40 });
  expect(hosts.host().health()?.writes).toEqual({ problem: null, canLose: 0 });
  cut(hosts, () => false);
  expect(clusterHealth(hosts.rows())).toEqual(healthy);
});

test('backups that answer heartbeats and acknowledge nothing stop writes', () => {
  const hosts = new Hosts();
  hosts.drops = (_from, _to, type) => type === 'prepare-ok';
  hosts.send(write);
  hosts.run(6_000);
  expect(clusterHealth(hosts.rows())).toMatchObject({ problem: expect.stringContaining('has waited'), canLose: 0 });
});

test('a backup with a full disk counts towards neither tolerated failures nor commits', () => {
  const hosts = new Hosts();
  const verdicts = hosts.backups.map((backup) => {
    patch(hosts, backup, { diskFull: true });
    hosts.run(200);
    return clusterHealth(hosts.rows());
  });
  expect(verdicts).toEqual([
    { ...healthy, canLose: 0 },
    { hasQuorum: true, problem: expect.stringContaining('full disks'), canLose: 0 },
  ]);
});

test('contact with a standby does not count towards a quorum', () => {
  const hosts = new Hosts({ count: 4 });
  const group = { ...foundingGroup(3), standbys: [3] };
  const quorums = { replication: 2, viewChange: 2, nack: 2, majority: 2 };
  for (const replica of hosts.all.keys()) patch(hosts, replica, { group, quorums });
  expect(hosts.host(3).statusRow()).toMatchObject({ role: 'standby', health: { hasQuorum: true, isCaughtUp: true } });
  expect(clusterHealth(hosts.rows())).toEqual(healthy);
  hosts.drops = (from, to) => ![from, to].every((replica) => replica === 3 || replica === hosts.primary);
  hosts.run(4_000);
  expect(hosts.rows().filter((row) => row.health?.hasQuorum)).toEqual([]);
});

test.each([[[0]], [[1]], [[1, 2]], [[0, 1, 2]]])('lost quorum shows while replicas %j speak version 1', (old) => {
  const hosts = new Hosts({ old });
  expect(clusterHealth(hosts.rows())).toEqual(healthy);
  cut(hosts, () => true);
  // Between version 1 replicas, only the expiry of the clock samples shows it.
  if (old.length > 1) hosts.run(8_000);
  expect(clusterHealth(hosts.rows())).toMatchObject({ problem: expect.any(String), canLose: 0 });
});

test('version 1 connections carry none of the new fields', () => {
  const hosts = new Hosts({ count: 1 });
  const keys = (version: number): string[] => Object.keys(hosts.rows(version)[0] ?? {});
  const released = keys(1);
  expect(keys(2).filter((key) => !released.includes(key))).toEqual(['health', 'warnings']);

  const { encodePeerMessage, decodePeerMessage } = createCodec();
  const numbers = { from: 1, view: 0, number: 1, round: 0, commit: 0, applied: 0, newest: 2 };
  const plain = { type: 'heartbeat-ok', ...numbers, checkpoint: null, report: null };
  const full = {
    ...plain,
    vitals: { contacts: [0, 5], isCaughtUp: true, heapLimitBytes: 2 ** 33, memoryLimitBytes: 2 ** 34 },
  };
  const sent = (version: number) => decodePeerMessage(encodePeerMessage(full as never, 0, version));
  expect([sent(1), sent(2)]).toEqual([plain, full].map((value) => ({ ok: true, value })));
});

test('replicas at different ops are compared by their recent hashes, which older clients do not receive', () => {
  const hosts = new Hosts();
  const writeOps = (count: number): void => {
    for (let i = 0; i < count; i++) {
      hosts.send(write);
      hosts.run(20);
    }
  };
  writeOps(70);
  const rows = hosts.all.map((host) => {
    writeOps(3);
    return host.statusRow();
  });
  expect(new Set(rows.map(({ stateHashOp }) => stateHashOp)).size).toBe(3);
  expect(stateAgreement(rows).replicas).toMatchObject(Array(3).fill({ result: 'agrees', op: 64 }));
  const hasHashes = (version: number) => hosts.rows(version).map((row) => 'recentHashes' in row);
  expect([1, 2, 3].map(hasHashes)).toEqual([false, false, true].map((has) => Array(3).fill(has)));
});

test('a voter with a wrong clock does not count towards tolerated failures', () => {
  const hosts = new Hosts({ clockErrorMs: (replica) => (replica === 2 ? 5_000 : 0) });
  hosts.run(4_000);
  expect(hosts.host().health()?.writes).toEqual({ problem: null, canLose: 0 });
  expect(clusterHealth(hosts.rows())).toEqual({ ...healthy, canLose: 0 });
});

test.each(['primary', 'backup'])('a %s whose disk hangs does not count towards tolerated failures', (role) => {
  const hosts = new Hosts();
  hosts.hungDisk = role === 'primary' ? hosts.primary : hosts.backups[0];
  hosts.send(write);
  hosts.run(7_000);
  expect(clusterHealth(hosts.rows())).toEqual({ ...healthy, canLose: 0 });
  hosts.hungDisk = undefined;
  hosts.run(2_000);
  expect(clusterHealth(hosts.rows())).toEqual(healthy);
});

test('only a primary with fresh replies from its quorum confirms its role, to clients that can parse that', () => {
  const hosts = new Hosts();
  const leading = (version = 4) =>
    hosts.statuses(version).flatMap(({ row, isLeading }) => (isLeading ? [row.replica] : []));
  hosts.send(write);
  hosts.run(10);
  expect(leading()).toEqual([hosts.primary]);
  expect(leading(3)).toEqual([]);
  hosts.drops = () => true;
  hosts.run(160);
  expect(leading()).toEqual([]);
});

test('a replica that still has a majority reports a lost peer for a few seconds, to clients that can parse that', () => {
  const hosts = new Hosts();
  const reporting = (version = 6) =>
    hosts.statuses(version).flatMap(({ row, hasLostPeer }) => (hasLostPeer ? [row.replica] : []));
  hosts.run(1000);
  hosts.drops = (from, to) => from === 2 || to === 2;
  hosts.run(600);
  expect(reporting()).toEqual([]);
  hosts.run(700);
  expect([reporting(), reporting(5)]).toEqual([[0, 1], []]);
  hosts.run(5000);
  expect(reporting()).toEqual([]);
});

test('a ping is answered without a status row', () => {
  const hosts = new Hosts();
  hosts.connect(6);
  hosts.host(hosts.primary).receiveClient(1, createCodec().encodeClientFrame([{ type: 'status', isPing: true }]));
  hosts.run(1);
  expect(hosts.received.at(-1)).toMatchObject({ type: 'progress', watches: [] });
});

test('status requests share a row until their replies are sent', () => {
  const hosts = new Hosts();
  const host = hosts.host(hosts.primary);
  const built = vi.spyOn(host, 'statusRow');
  const frame = createCodec().encodeClientFrame([{ type: 'status' }, { type: 'status' }], 1);
  hosts.connect(4);
  for (const rows of [1, 2]) {
    host.receiveClient(1, frame);
    hosts.run(1);
    expect(built).toHaveBeenCalledTimes(rows);
  }
});
