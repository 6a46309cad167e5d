import { expect, onTestFinished, test, vi } from 'vitest';
import { Cluster } from '../src/environment/cluster.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { EventLog } from '../src/report/event-log.ts';
import { runSeed } from '../src/run.ts';
import { Harness } from '../src/run/harness.ts';

const workload = { keys: 4, window: 2, thinkUs: 30_000, plenty: 400, readRate: 0.1, sharedRate: 0, channelRate: 0.8 };
const plan = { clients: ['sdk', 'plain'] as const, workload, broken: [], finalBlackout: false };

/** Runs a seed that must pass, and returns what its subscriptions have received. */
function resultsOf(seed, options) {
  const notified = vi.spyOn(Cluster.prototype, 'notifyChannelEvent');
  onTestFinished(() => notified.mockRestore());
  expect(runSeed(seed, { nodes: 3, plan, ...options }, platformHasher).failure).toBeNull();
  return notified.mock.calls.flatMap(([, { results }]) => results ?? []);
}

const itemsOf = (results) => results.flatMap(({ items }) => items ?? []);

test('subscribers get messages, rejections and the gaps of a short history through crashes', () => {
  const results = resultsOf(4, { seconds: 2, faults: ['crash'] });
  expect(itemsOf(results).filter(Boolean).length).toBeGreaterThan(50);
  expect(itemsOf(results)).toContain(null);
  expect(results.map(({ error }) => error?.code)).toContain('FunctionRejected');
});

test('during an upgrade, subscribers miss nothing, and a node of protocol version 6 is sent no presence', () => {
  const lastUpgradeUs = 2_000_000;
  const script = [
    ...[200_000, 400_000, lastUpgradeUs].map((atUs, replica) => ({ kind: 'upgrade', atUs, replica, forUs: 50_000 })),
    { kind: 'calm', atUs: 2_900_000 },
  ];
  const observer = new EventLog();
  const results = resultsOf(1, { seconds: 3, faults: ['upgrade'], startVersion: 6, script, observer });
  expect(itemsOf(results).length).toBeGreaterThan(50);
  const relayed = observer.events.filter(
    ({ kind, from, to, message }) => kind === 'sent' && from.type === to.type && message.type === 'presence',
  );
  const upgradedUs = observer.events.findLast(({ kind, replicas }) => kind === 'fault' && replicas[0] === 2).atUs;
  const receivers = (isDuring) =>
    new Set(relayed.filter(({ atUs }) => atUs < upgradedUs === isDuring).map(({ to }) => to.index));
  expect([receivers(true), receivers(false)]).toEqual([new Set([0, 1]), new Set([0, 1, 2])]);
  expect(relayed[0].message.detail).toMatch(/^(ann|bob|cyd) [0-9a-f]{8}\/\d+: \d+/);
});

test('every fourth ordinary seed has channels, and none whose options fix part of the plan', () => {
  const seedsWith = (options) =>
    [0, 1, 2, 3, 4, 5, 6, 7].filter((seed) => new Harness(seed, options, platformHasher).subscribers.length > 0);
  expect(seedsWith({})).toEqual([3, 7]);
  for (const options of [{ actions: false }, { startVersion: 6 }, { seconds: 2 }])
    expect(seedsWith(options)).toEqual([]);
});
