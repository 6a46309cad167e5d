import { createKernelStateMachine } from '@kimberlite/adapter';
import { clusterId, crc32, ownVersions, replicaId, seedRandom } from '@kimberlite/base';
import { Host, type Ports } from '@kimberlite/host';
import { formatLog } from '@kimberlite/log';
import { encodeDurableState, initialDurableState } from '@kimberlite/vsr';
import { createCodec } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createSimDisk } from '../../../sim/src/environment/disk.ts';
import { hasher } from '../../log/test/harness.ts';

const identity = { cluster: clusterId('00112233445566778899aabbccddeeff'), replica: replicaId(1), hasher, crc32 };
const ignored = (): void => {};

test('130,000 events that are queued at once do not stall the host', () => {
  const tasks: (() => void)[] = [];
  const disk = createSimDisk({ schedule: (_, task) => void tasks.push(task), random: seedRandom(1) });
  const run = (): void => {
    for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) task();
  };
  formatLog({ ...identity, disk, superblock: encodeDurableState(initialDurableState()) }, ignored);
  run();
  let left = 130_000;
  const ports: Ports = {
    disk,
    network: { send: ignored },
    clients: { send: ignored, waitingBytes: () => 0, close: ignored },
    clock: { read: () => ({ monotonicUs: 1, realtimeUs: 1 }) },
    // Queues all the events while the first is being handled.
    timers: {
      set: () => {
        while (left > 0) {
          left -= 1;
          host.timerFired('go-on');
        }
      },
      cancel: ignored,
      defer: ignored,
    },
    metrics: { count: ignored, gauge: ignored },
    journal: { write: ignored },
    applied: { execute: ignored },
    fatal: (error) => {
      throw error;
    },
  };
  const host = new Host({
    ...identity,
    ports,
    replicaCount: 3,
    codec: createCodec({ hasher, versions: ownVersions }),
    stateMachine: createKernelStateMachine(),
    seed: 1,
    nonce: '0'.repeat(32),
    members: () => [],
    describe: () => ({ endpoint: null, adminUrl: null, dataDir: '', pid: 1, version: '' }),
  });
  const startedMs = performance.now();
  host.start(ignored);
  run();
  expect([host.phase, left]).toEqual(['running', 0]);
  // Dequeuing with `shift` takes ten times as long.
  expect(performance.now() - startedMs).toBeLessThan(10_000);
});
