import { createKernelStateMachine } from '@kimberlite/adapter';
import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

/** Hosts on which each request counts as a tenth of a second of replay. */
function costlyHosts(options = {}): Hosts {
  const stateMachine = () => {
    const machine = createKernelStateMachine();
    return { ...machine, apply: (state, request) => ({ ...machine.apply(state, request), replayUs: 100_000 }) };
  };
  return new Hosts({ stateMachine, ...options });
}

function write(hosts: Hosts, count: number): void {
  for (let i = 0; i < count; i++) {
    hosts.send([{ type: 'CreateTenant', tenantId: 1, name: 'one', ifNotExists: true }]);
    hosts.run(10);
  }
  hosts.run(500);
}

const checkpointsOf = (hosts: Hosts) => hosts.all.map((host) => host.inspect().durable.checkpoint);
const headOf = (hosts: Hosts): number => hosts.host().inspect().head;

test('a checkpoint is due after five seconds of replay, however little has changed', () => {
  const hosts = costlyHosts();
  write(hosts, 49);
  expect(checkpointsOf(hosts)).toEqual([0, 0, 0]);
  write(hosts, 1);
  expect(checkpointsOf(hosts)).toEqual(Array(3).fill(headOf(hosts)));
});

test('under protocol version 6 the work of replay causes no checkpoint, also before a stop', () => {
  const hosts = costlyHosts({ versionMax: 6 });
  write(hosts, 60);
  expect(hosts.host().checkpointBeforeStop().isPending).toBe(false);
  hosts.run(500);
  expect(checkpointsOf(hosts)).toEqual([0, 0, 0]);
});

test.each([
  ['the primary', (hosts: Hosts) => [hosts.primary]],
  ['a backup', (hosts: Hosts) => hosts.backups.slice(1)],
  ['all replicas at once', (hosts: Hosts) => [...hosts.backups, hosts.primary]],
])('before a stop of %s, the cluster takes one checkpoint', (_, stopping) => {
  const hosts = costlyHosts();
  write(hosts, 10);
  const head = headOf(hosts);
  const waits = stopping(hosts).map((replica) => hosts.host(replica).checkpointBeforeStop());
  expect(waits.every(({ isPending }) => isPending)).toBe(true);
  hosts.run(500);
  expect(waits.some(({ isPending }) => isPending)).toBe(false);
  expect([headOf(hosts), ...checkpointsOf(hosts)]).toEqual(Array(4).fill(head + 1));
  // The next node of a rolling restart has nothing to wait for.
  expect(hosts.host(hosts.backups[0]).checkpointBeforeStop().isPending).toBe(false);
});

test('a replica with little to replay stops at once', () => {
  const hosts = costlyHosts();
  write(hosts, 4);
  expect(hosts.host().checkpointBeforeStop().isPending).toBe(false);
});

test('without a quorum a replica stops waiting, but not while it writes the checkpoint', () => {
  const [alone, slow] = [costlyHosts(), costlyHosts()];
  for (const hosts of [alone, slow]) write(hosts, 10);
  alone.drops = () => true;
  slow.hungDisk = slow.backups[0];
  const waits = [alone, slow].map((hosts) => hosts.host(hosts.backups[0]).checkpointBeforeStop());
  for (const hosts of [alone, slow]) hosts.run(2_000);
  expect(waits.map(({ isPending }) => isPending)).toEqual([false, true]);
});

test("the measured time of an application's own state machine causes a checkpoint", () => {
  const computedMs = [0, 0, 0];
  const stateMachine = (replica: number) => {
    const { segmented: _, ...machine } = createKernelStateMachine();
    const apply = (state, request) => {
      computedMs[replica] += 20;
      return machine.apply(state, request);
    };
    return { ...machine, apply };
  };
  const hosts = new Hosts({ stateMachine, computedMs: (replica) => computedMs[replica] });
  write(hosts, 240);
  expect(checkpointsOf(hosts)).toEqual([0, 0, 0]);
  write(hosts, 20);
  expect(Math.min(...checkpointsOf(hosts))).toBeGreaterThan(240);
});
