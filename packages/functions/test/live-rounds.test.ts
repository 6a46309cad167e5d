import { expect, onTestFinished, test, vi } from 'vitest';
import { query, z } from '../src/index.ts';
import { Definitions } from '../src/runtime/live/live-definitions.ts';
import { Cluster, moduleOf, put } from './live-cluster.ts';

const reader = { version: 4, role: 'read' };
const transfer = (n) => ({ type: 'Transaction', tenantId: 1, commands: [put('ann', 100 - n), put('bob', n)] });
const positionOf = ({ hosts }) => hosts.host().status().position;
const load = (cluster, functions) => cluster.runners[cluster.hosts.primary].load({ ...moduleOf(1), ...functions });

test('functions and queries of a set show one state after every round, also when a round spans many writes', () => {
  const cluster = new Cluster();
  const secret = moduleOf(1).secret;
  // A slow handler makes its caller rest, so writes commit between the runs of one round.
  load(cluster, { slow: { ...secret, handler: (...given) => (cluster.spend(20), secret.handler(...given)) } });
  cluster.write(transfer(1));
  const ann = cluster.user('ann', reader);
  ann.join(0, 'slow', 'ann');
  ann.join(1, { where: { owner: 'bob' } });
  ann.join(2, 'slow', 'bob');
  for (let n = 2; n <= 80; n++) {
    if (n === 40) ann.join(3, 'secret', 'ann');
    cluster.hosts.send([transfer(n)]);
    cluster.hosts.run(7);
  }
  cluster.hosts.run(500);
  const rounds = ann.rounds();
  expect(rounds).toEqual(rounds.map(([a, , , late]) => [a, [100 - a], 100 - a, ...(late === undefined ? [] : [a])]));
  expect([rounds.length > 3, rounds.at(-1)]).toEqual([true, [20, [80], 80, 20]]);
});

test('a round runs only the members whose reads have changed, and is not sent if no result has', () => {
  const cluster = new Cluster();
  cluster.write(put('ann', 11), put('bob', 2));
  const ann = cluster.user('ann', reader);
  ann.join(0, 'tens');
  ann.join(1, 'secret', 'bob');
  cluster.hosts.run(100);
  cluster.write(put('ann', 12));
  cluster.write(put('bob', 3));
  expect(ann.rounds()).toEqual([
    [1, 2],
    [1, 3],
  ]);
  expect(cluster.runs.map(({ name }) => name)).toEqual(['tens', 'secret', 'tens', 'secret']);
});

test('a round does not visit the members that are unchanged', () => {
  const cluster = new Cluster();
  const ann = cluster.user('ann', reader);
  for (let i = 0; i < 200; i++) ann.join(i, { where: { owner: `user ${i}` } });
  cluster.hosts.run(100);
  const checks = vi.spyOn(Definitions.prototype, 'differIn');
  onTestFinished(() => checks.mockRestore());
  cluster.write(put('user 7', 1));
  expect(ann.rounds().map((shown) => shown[7])).toEqual([[], [1]]);
  expect(checks.mock.calls.length).toBeLessThan(5);
});

test('a round waits for a sweep that takes several slices', () => {
  const cluster = new Cluster();
  cluster.write(transfer(1));
  const ann = cluster.user('ann', reader);
  ann.join(0, 'secret', 'ann');
  ann.join(1, 'secret', 'bob');
  cluster.hosts.run(100);
  const filler = (from) => Array.from({ length: 250 }, (_, i) => put(`user ${from + i}`, 0));
  const fillers = Array.from({ length: 12 }, (_, i) => ({
    type: 'Transaction',
    tenantId: 1,
    commands: filler(250 * i),
  }));
  cluster.write(put('ann', 98), ...fillers, put('bob', 2));
  expect(ann.rounds()).toEqual([
    [99, 1],
    [98, 2],
  ]);
});

test('the next round runs all members that a new table or module has outdated', () => {
  const cluster = new Cluster();
  const ann = cluster.user('ann', reader);
  for (const [i, name] of [{}, 'sum', 'sum', 'broken', 'broken'].entries()) ann.join(i, name);
  cluster.write(put('ann', 1));
  const runsOfNextRound = () => {
    cluster.write(put('eve', 1, 2));
    cluster.runs.length = 0;
    ann.post({ type: 'live-next', set: 1, after: positionOf(cluster), credit: 1 });
    cluster.hosts.run(10);
    return cluster.runs.map(({ name }) => name).sort();
  };
  const columns = [{ name: 'id', type: 'int', nullable: false }];
  cluster.write({ type: 'CreateTable', tenantId: 1, table: 'hidden', columns, primaryKey: ['id'] });
  expect(runsOfNextRound()).toEqual(['broken', 'broken']);
  load(cluster, {});
  expect(runsOfNextRound()).toEqual(['broken', 'broken', 'sum', 'sum']);
});

test('a requested round skips the pause, waits for its position, and is sent although nothing has changed', () => {
  const cluster = new Cluster();
  cluster.write(put('ann', 1));
  const ann = cluster.user('ann', { ...reader, replica: cluster.hosts.backups[0] });
  ann.join(0, 'secret', 'ann');
  cluster.hosts.run(1);
  for (const command of [put('ann', 2), put('ann', 3), put('eve', 9, 2)]) {
    const after = positionOf(cluster) + 1;
    ann.post({ type: 'live-next', set: 1, after, credit: 0 });
    cluster.hosts.send([command]);
    cluster.hosts.run(8);
    expect(ann.messages.at(-1)).toEqual({ type: 'live-round', set: 1, position: after });
  }
  expect(ann.rounds()).toEqual([[1], [2], [3], [3]]);
});

test('a client without credit or with unread bytes gets no round, and then only the latest state', () => {
  const cluster = new Cluster();
  cluster.write(put('ann', 1));
  const ann = cluster.user('ann', reader);
  ann.join(0, 'secret', 'ann', { credit: 1 });
  cluster.hosts.run(100);
  cluster.write(put('ann', 2));
  cluster.hosts.unreadBytes.set(ann.connection, 2_000_000);
  ann.post({ type: 'live-next', set: 1, after: 0, credit: 4 });
  cluster.write(put('ann', 3));
  expect(ann.rounds()).toEqual([[1]]);
  cluster.hosts.unreadBytes.clear();
  cluster.hosts.run(20);
  expect([ann.rounds(), cluster.runs.length]).toEqual([[[1], [3]], 2]);
});

test('a rejection, a missing function and a missing table are results that end with their cause', () => {
  const cluster = new Cluster();
  const ann = cluster.user('ann', reader);
  for (const [watch, name] of ['secret', 'later', 'broken', { table: 'hidden' }].entries())
    ann.join(watch, name, 'ann');
  cluster.hosts.run(5_000);
  expect(ann.rounds()).toEqual([['FunctionRejected', 'FunctionNotFound', 'FunctionFailed', 'TableNotFound']]);
  cluster.write(put('ann', 7));
  expect(ann.rounds().at(-1)[0]).toBe(7);
  const columns = [{ name: 'secret', type: 'int', nullable: false }];
  cluster.write({ type: 'CreateTable', tenantId: 1, table: 'hidden', columns, primaryKey: ['secret'] });
  cluster.hosts.run(1_000);
  expect(ann.rounds().at(-1)).toMatchObject([7, 'FunctionNotFound', { rows: [] }, []]);
  load(cluster, { later: query(z.any(), () => 'here') });
  cluster.hosts.run(1_100);
  expect(ann.rounds().at(-1)[1]).toBe('here');
});

test('a costly failure does not run at every change, and recovers without one', () => {
  const cluster = new Cluster();
  let isBroken = true;
  const flaky = query(z.any(), ({ tx }) => {
    tx.table('vault').query();
    if (!isBroken) return 'well';
    cluster.spend(90);
    throw new Error('out of order');
  });
  load(cluster, { flaky });
  const ann = cluster.user('ann', reader);
  ann.join(0, 'flaky');
  ann.join(1, 'secret', 'ann');
  for (let n = 1; n <= 8; n++) cluster.write(put('ann', n));
  expect(ann.rounds().at(-1)).toEqual(['FunctionFailed', 8]);
  expect(cluster.runs.filter(({ name }) => name === 'flaky')).toHaveLength(1);
  cluster.hosts.run(5_000);
  isBroken = false;
  cluster.hosts.run(10_000);
  expect(ann.rounds().at(-1)).toEqual(['well', 8]);
});

test("one user's slow live queries delay only that user", () => {
  const cluster = new Cluster(90);
  const [slow, ann] = ['slow', 'ann'].map((name) => cluster.user(name, reader));
  for (let watch = 0; watch < 50; watch++) slow.join(watch, 'tens', watch);
  ann.join(0, 'secret', 'ann');
  for (let n = 1; n <= 10; n++) {
    cluster.write(put('ann', n));
    expect(ann.rounds().at(-1)).toEqual([n]);
  }
  expect(slow.rounds()).toEqual([]);
});

test('a query that takes many slices reads the state of its round', () => {
  const cluster = new Cluster();
  const rows = (first) => Array.from({ length: 5_000 }, (_, i) => ({ owner: `o${first + i}`, secret: 0 }));
  for (let first = 0; first < 15_000; first += 5_000)
    cluster.write({ type: 'InsertMany', tenantId: 1, table: 'vault', rows: rows(first) });
  cluster.write(put('ann', 1), put('zed', 1));
  const ann = cluster.user('ann', reader);
  // Each slice counts for so long that the tenant's share of the time runs out.
  const { sandbox } = cluster.runners[cluster.hosts.primary];
  sandbox.nowMs = () => cluster.spend(10);
  ann.join(0, 'sum', 0, { credit: 64 });
  ann.join(1, { aggregates: { secret: { sum: 'secret' } } });
  ann.join(2, 'secret', 'ann');
  for (let n = 2; n <= 60; n++) {
    cluster.hosts.send([{ type: 'Transaction', tenantId: 1, commands: [put('ann', n), put('zed', n)] }]);
    cluster.hosts.run(40);
  }
  cluster.hosts.run(8_000);
  const rounds = ann.rounds();
  expect(rounds).toEqual(rounds.map(([, , n]) => [2 * n, [2 * n], n]));
  expect([rounds.length > 1, rounds.length < 30, rounds.at(-1)[2]]).toEqual([true, true, 60]);
});

test('a set refuses another tenant, a past state, an invalid query, an older connection and what the token may not read', () => {
  const cluster = new Cluster();
  const admin = cluster.user('root', { version: 4, role: 'admin', tenantId: 'all' });
  for (const [watch, asked] of [
    {},
    { tenantId: 2 },
    { at: { position: 1 } },
    { limit: -1 },
    { table: '$tables' },
  ].entries())
    admin.join(watch, asked, 0, { tenant: 1 });
  const others = [{ ...reader, version: 3 }, { version: 4 }, { ...reader, tables: ['other'] }].map((options) =>
    cluster.user('ann', options),
  );
  for (const user of others) user.join(0, {});
  cluster.hosts.run(100);
  const reasons = ({ messages }) => messages.flatMap(({ reason }) => reason ?? []);
  expect([admin.rounds(), reasons(admin)]).toEqual([[[[]]], ['invalid', 'invalid', 'invalid', 'invalid']]);
  expect(others.map(reasons)).toEqual([['invalid'], ['denied'], ['denied']]);
});

test('a live call runs again when its table gains or loses an index, which can change its cursor', () => {
  const cluster = new Cluster();
  const row = put('ann', 1);
  cluster.write(row);
  cluster.user('ann', reader).join(0, 'secret', 'ann');
  cluster.hosts.run(100);
  const runs = [
    { type: 'CreateIndex', tenantId: 1, table: row.table, index: 'extra', columns: Object.keys(row.row).slice(-1) },
    { type: 'DropIndex', tenantId: 1, index: 'extra' },
  ].map((command) => {
    cluster.write(command);
    cluster.hosts.run(2_000);
    return cluster.runs.length;
  });
  expect(runs).toEqual([2, 3]);
});
