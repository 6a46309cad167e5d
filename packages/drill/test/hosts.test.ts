import { type DrillHosts, statesTrouble } from '@kimberlite/tooling';
import { expect, test } from 'vitest';
import type { Stage } from '../src/faults.ts';
import { allowedScenarios, chooseScenarios, describeHostPlan, type DrillFlags } from '../src/front-end/index.ts';
import { awaitHealth, HostFaults } from '../src/hosts/host-faults.ts';
import { targetsOf } from '../src/hosts/host-scenarios.ts';

const flags: DrillFlags = { workload: 'plain', endpoints: 'wss://db-0:7001', hostsDirectory: '/cluster' };
/** One letter for each node's zone, or a dash for none. */
const nodesIn = (zones: string) =>
  zones.split('').map((zone, replica) => ({ replica, host: `db-${replica}`, zone: zone === '-' ? undefined : zone }));

test.for([
  ['---', ['kill-two', 'kill-all']],
  ['abb', ['kill-two', 'lost-zone', 'kill-all']],
  ['abab', ['kill-two', 'lost-zone', 'kill-all']],
  ['abcab', ['kill-all']],
  ['abaca', ['lost-zone', 'kill-all']],
] as const)('with the zones %s, only --allow-outage allows %j', ([zones, outages]) => {
  const hosts = { nodes: nodesIn(zones), isTunnelled: false };
  const all = chooseScenarios(undefined, { ...flags, all: true });
  const allowed = allowedScenarios(all, { ...flags, all: true }, hosts, () => {});
  expect(all.filter((name) => !allowed.includes(name))).toEqual(outages);
  for (const name of outages)
    expect(() => allowedScenarios([name], { ...flags, yes: true }, hosts, () => {})).toThrow('Add --allow-outage');
  expect(allowedScenarios(all, { ...flags, allowOutage: true }, hosts, () => {})).toEqual(all);
  expect(describeHostPlan(all, flags, hosts).filter((line) => line.includes('OUTAGE'))).toHaveLength(outages.length);
});

test.for([
  ['kill-backup', [0]],
  ['kill-two', [4, 0]],
  ['partition-minority', [0, 1]],
  ['lost-zone', [4, 1]],
] as const)('with primary 4, %s strikes %j', ([name, replicas]) => {
  expect(targetsOf(name, nodesIn('abcab'), 4).map(({ replica }) => replica)).toEqual(replicas);
});

test.for([
  [undefined, { workload: 'drill.ts' }, 'Missing scenario'],
  ['bit-rot', {}, 'no scenario "bit-rot" for real hosts'],
  ['kill-primary', { nodes: 5 }, '--nodes applies only to a new cluster'],
  ['pause-primary', { acknowledged: 5000 }, 'Lower it to 4000'],
  ['kill-all', { hostsDirectory: undefined, allowOutage: true }, '--allow-outage applies only to --cluster'],
  ['lost-zone', { hostsDirectory: undefined, cluster: 'from-init' }, 'lost-zone needs ssh'],
] as const)('%s with %j is refused', ([scenario, more, message]) => {
  expect(() => chooseScenarios(scenario, { ...flags, ...more })).toThrow(message);
});

test('the wait for health ends with what is wrong', async () => {
  const hosts = { troubles: async () => ['the node on db-1 does not answer'] };
  await expect(awaitHealth(hosts, 'now', { timeoutMs: 0 })).rejects.toThrow('not healthy now: the node on db-1 does');
});

test('the wait for health fails for states that differ, even if the node then rebuilds its own', async () => {
  const troubles = [`${statesTrouble}. States differ at op 64`];
  await expect(awaitHealth({ troubles: async () => troubles.splice(0) }, 'now', {})).rejects.toThrow('at op 64');
});

test('a fault is withdrawn if a node fails or the primary moves while it is armed', async () => {
  const nodes = nodesIn('---');
  const events: string[] = [];
  const troubles: string[] = [];
  let primary = 0;
  const surprises = [() => troubles.push('the node on db-2 has not caught up'), () => (primary = 1)];
  const arm: DrillHosts['arm'] = async (_, replicas) => {
    surprises.shift()?.();
    return {
      strike: async () => void events.push(`strike ${replicas}`),
      end: async () => events.push(`end ${replicas}`),
    };
  };
  const cluster = {
    primary: async () => primary,
    statuses: async () =>
      nodes.map(({ replica }) => ({ replica, status: 'normal', role: replica === primary ? 'primary' : 'backup' })),
  };
  const hosts = { nodes, arm, troubles: async () => troubles.splice(0) };
  await new HostFaults('kill-backup', hosts as unknown as DrillHosts).inject({ cluster } as unknown as Stage);
  expect(events).toEqual(['end 1', 'end 1', 'strike 2']);
});

test.for([
  ['a node does not answer', { rows: ['primary', undefined, 'backup'] }, 'node 1 did not answer'],
  ['the primary moves', { rows: ['backup', 'primary', 'backup'] }, 'node 0 was no longer the primary'],
  [
    'a node lags',
    { rows: ['primary', 'backup', 'backup'], trouble: 'db-2 has not caught up' },
    'db-2 has not caught up',
  ],
] as const)('a fault that is always withdrawn because %s fails with that reason', async ([, after, reason]) => {
  const troubles: string[] = [];
  const arm = async () => {
    if ('trouble' in after) troubles.push(after.trouble);
    return { strike: async () => expect.fail('the fault struck'), end: async () => 0 };
  };
  const cluster = {
    primary: async () => 0,
    statuses: async () => after.rows.map((role, replica) => role && { replica, status: 'normal', role }),
  };
  const hosts = { nodes: nodesIn('---'), arm, troubles: async () => troubles.splice(0) };
  const faults = new HostFaults('kill-backup', hosts as unknown as DrillHosts);
  await expect(faults.inject({ cluster } as unknown as Stage)).rejects.toThrow(`the last time, ${reason};`);
});
