import { encodeCommand } from '@kimberlite/wire';
import { expect, it } from 'vitest';
import { DistantCluster } from './distant-cluster.ts';

const linearizable = { type: 'linearizable' } as const;

/** Primary 0 is busy. Backup 1 is as near, and backup 2 is far. */
function start(roundTripsMs = [2, 1, 40], seed = 1) {
  const cluster = new DistantCluster(roundTripsMs, seed);
  cluster.isBusy = true;
  const client = cluster.connect();
  client.write();
  /** Keeps several reads in flight. Returns the replicas that answered, without repetitions. */
  const readOften = (ms: number): unknown[] => {
    const calls = [];
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs; cluster.run(0.9))
      calls.push(client.issue(linearizable));
    cluster.run(1_000, () => client.session.look().pending === 0);
    expect([...cluster.results.keys()].slice(-calls.length)).toEqual(calls);
    return calls.map((call) => cluster.results.get(call)).filter((replica, i, all) => replica !== all[i - 1]);
  };
  return { cluster, readOften, ...client };
}

function moved() {
  const client = start();
  expect(client.readOften(2_500)).toEqual([0, 1]);
  return client;
}

it('clients spread over the near backups, and weak reads stay', () => {
  const chosen = [1, 2, 3, 4, 5, 6].map((seed) => start([2, 2, 2], seed).readOften(1_100).at(-1));
  expect(new Set(chosen)).toEqual(new Set([1, 2]));
  expect(moved().read({ type: 'at-least', position: 1 })).toBe(0);
  expect(start([2, 40, 40]).readOften(2_500)).toEqual([0]);
});

it('a client dials no backup if it reads seldom, or if the primary is not busy', () => {
  const { cluster, read, readOften } = start();
  for (let i = 0; i < 120; i++, cluster.run(200)) read(linearizable);
  cluster.isBusy = false;
  readOften(2_500);
  expect(cluster.dials).toHaveLength(1);
});

it('a write takes the unanswered reads to the primary, in their order and without waiting', () => {
  const { cluster, issue, input } = moved();
  const sent = cluster.received.length;
  const before = issue(linearizable);
  input({ type: 'command', call: 1e6, packed: encodeCommand({ type: 'Checkpoint' }) });
  const after = issue(linearizable);
  const messages = cluster.received.slice(sent).map(({ type, replica }) => `${type} ${replica}`);
  expect(messages).toEqual(['query 1', 'cancel-query 1', 'query 0', 'request 0', 'query 0']);
  cluster.run(10);
  expect([before, after].map((call) => cluster.results.get(call))).toEqual([0, 0]);
});

it('a read after an awaited write goes to the backup, without a session', () => {
  const { cluster, write, read } = moved();
  write();
  expect([read(linearizable), cluster.received.at(-1).query.session]).toEqual([1, 0]);
});

it.each(['cut-off', 'recovering', 'down', 'frozen'])('the primary answers for a backup that is %s', (fault) => {
  const { cluster, read, readOften } = moved();
  cluster.set(1, fault);
  const beganMs = cluster.nowMs;
  expect([read(linearizable), cluster.nowMs - beganMs < 500]).toEqual([0, true]);
  cluster.set(1, 'healthy');
  expect(readOften(4_000)).toEqual([0, 1]);
});

it('no read goes to the backup under an earlier token', () => {
  const { cluster, read } = moved();
  cluster.token = { ...cluster.token };
  expect(read(linearizable)).toBe(0);
});

it('the second connection closes within about a minute', () => {
  const { cluster, session } = moved();
  cluster.run(62_000);
  expect([cluster.links.size, session.tickInMs()]).toEqual([1, null]);
});
