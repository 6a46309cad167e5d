import { createKernelStateMachine } from '@kimberlite/adapter';
import { type Checksum, frameBytesMax, segmentBytesMax, SegmentUnavailable } from '@kimberlite/base';
import { listPack } from '@kimberlite/log';
import { decodeOutcomes } from '@kimberlite/wire';
import { describe, expect, test, vi } from 'vitest';
import { geometry } from '../../../sim/src/environment/format-machines.ts';
import { hasher } from '../../log/test/harness.ts';
import { HostSegments } from '../src/segments/host-segments.ts';
import { readForPeer } from '../src/segments/read-for-peer.ts';
import { type Commands, Hosts } from './hosts.ts';

const table = { tenantId: 1, table: 'notes' } as const;
const ids = Array.from({ length: 200 }, (_, id) => id);
const deletions: Commands = ids.map((id) => ({ type: 'Delete', ...table, key: { id } }));

/** Hosts whose rows are in a checkpoint and not in the cache. */
function stored(count: number, options: ConstructorParameters<typeof Hosts>[0] = {}): Hosts {
  const hosts = new Hosts({ count, cacheBytes: 1, geometry, ...options });
  hosts.send([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    ...ids.map((id) => ({ type: 'Insert', ...table, row: { id, text: String(id).repeat(500) } })),
    { type: 'Checkpoint' },
  ]);
  expect(hosts.replies(300)).toMatchObject([{ type: 'outcome' }]);
  return hosts;
}

function damagePacks(hosts: Hosts, replica: number, packsMax = Number.POSITIVE_INFINITY): void {
  const disk = hosts.disks[replica];
  const packs = [...disk.snapshot()].filter(([file]) => file.endsWith('.pack'));
  for (const [file, bytes] of packs.slice(0, packsMax))
    for (const { offset } of listPack(bytes, hasher) ?? []) disk.flipBit(file, offset + 1, 0);
}

describe('hosts with segments on disk', () => {
  test.each(['a request', 'the scrub'])('repair all damage from peers once %s finds some', (finder) => {
    const hosts = stored(3);
    damagePacks(hosts, hosts.primary);
    if (finder === 'the scrub') {
      hosts.host().fileModified('');
      hosts.run(1_500);
      expect(hosts.host().status()?.damageRepaired).toBeGreaterThan(0);
      hosts.drops = (_from, _to, type) => type === 'segments';
    }
    hosts.send(deletions);
    expect(hosts.replies(500)).toMatchObject([{ type: 'outcome' }]);
    const { role, damageFound, damageRepaired } = hosts.host().status();
    expect([role, damageFound > 0, damageRepaired]).toEqual(['primary', true, damageFound]);
    expect(new Set(hosts.all.map((host) => host.status()?.stateHash)).size).toBe(1);
  });

  test.each([1, 2])('a sole voter survives damage to %i of its copies', (copies) => {
    const hosts = stored(1);
    damagePacks(hosts, 0, copies);
    hosts.send(deletions);
    expect(hosts.replies(2_000)).toMatchObject([{ type: 'outcome' }]);
    expect(hosts.host().inspect().segments.droppedAt > 0).toBe(copies === 2);
  });

  test('a checkpoint without space tells the log which checkpoints are wanted', () => {
    const hosts = stored(1);
    const trim = vi.spyOn(hosts.host().inspectLog(), 'trim');
    hosts.disks[0].faults.capacityBytes = hosts.disks[0].usedBytes();
    hosts.send([...deletions, { type: 'Checkpoint' }]);
    hosts.run(100);
    expect(trim).toHaveBeenCalledWith(1, hosts.host().inspect().durable.checkpoints);
  });

  test('the segment table counts towards the memory that a node needs', () => {
    const heap = () => ({ limitBytes: 2 ** 32, memoryLimitBytes: 2 ** 30, usedBytes: () => 0, collect: () => {} });
    const host = new Hosts({ count: 1, heap }).host();
    expect(host.statusRow().warnings).toEqual([]);
    vi.spyOn(host.inspectLog().segments, 'tableBytes').mockReturnValue(2 ** 29);
    expect(host.statusRow().warnings).toMatchObject([{ message: expect.stringContaining('give the node 1168 MiB') }]);
  });

  test('all replicas keep in contact within an op of slow reads that was not prefetched', () => {
    const stateMachine = () => {
      const machine = createKernelStateMachine();
      return { ...machine, segmented: (options) => ({ ...machine.segmented(options), prefetch: undefined }) };
    };
    const hosts = stored(3, { stateMachine });
    hosts.usPerRead = 5_000;
    hosts.send(deletions);
    hosts.run(100);
    const expected = [`${hosts.primary} heartbeat`, ...hosts.backups.map((backup) => `${backup} heartbeat-ok`)];
    expect(new Set(hosts.flushed)).toEqual(new Set(expected));
  });

  test.each([1, 2 ** 26])('a bulk op is announced only if a cache of %i bytes has had misses', (cacheBytes) => {
    const hosts = stored(3, { cacheBytes });
    hosts.send(deletions.slice(0, 1));
    hosts.run(10);
    hosts.send([{ type: 'InsertMany', ...table, rows: Array.from({ length: 1_001 }, () => ({ id: 1, text: '' })) }]);
    hosts.run(10);
    expect(hosts.flushed).toEqual(cacheBytes === 1 ? [`${hosts.primary} prepare`] : []);
  });

  test('the audit and the scrub load no page and evict none', () => {
    const hosts = stored(1, { cacheBytes: 131_072 });
    const before = hosts.host().segments.status();
    hosts.host().fileModified('');
    hosts.run(5_000);
    expect(before.cachedBytes).toBeGreaterThan(0);
    expect(hosts.host().segments.status()).toEqual(before);
  });

  test('one slow state sync suffices while the peers keep replacing and reclaiming every segment', () => {
    const hosts = stored(3, { checkpointInterval: 16 });
    const [late] = hosts.backups;
    const { stateSync } = hosts.host(late).inspect();
    const targets = new Set<number>();
    const write = (ops: number): void => {
      for (let op = 0; op < ops; op++) {
        const rows = ids.filter((id) => id % 40 === op % 40).map((id) => ({ id, text: `${hosts.nowMs}`.repeat(250) }));
        hosts.send(rows.map((row) => ({ type: 'Upsert', ...table, row })));
        expect(hosts.replies(50)).toMatchObject([{ type: 'outcome' }]);
        if (stateSync.syncing?.target) targets.add(stateSync.syncing.target.header.op);
      }
    };
    hosts.drops = (from, to) => from === late || to === late;
    write(75);
    hosts.drops = () => false;
    hosts.delayMs = (type) => (type === 'segments' ? 500 : 1);
    write(10);
    hosts.drops = (_from, to, type) => to === late && ['segments', 'prepare', 'start-view'].includes(type);
    write(70);
    hosts.drops = () => false;
    write(140);
    expect([targets.size, stateSync.syncing]).toEqual([1, null]);
    expect(new Set(hosts.all.map((host) => host.status()?.stateHash)).size).toBe(1);
  });

  test('a replica holds nothing for a state sync while its disk is short', () => {
    const heap = () => ({ limitBytes: 2 ** 32, usedBytes: () => 0, collect: () => {} });
    const hosts = stored(3, { checkpointInterval: 16, heap });
    const [late] = hosts.backups;
    const write = (): void => {
      for (let id = 0; id < 64; id++) {
        hosts.send([{ type: 'Upsert', ...table, row: { id, text: `${hosts.nowMs}` } }]);
        expect(hosts.replies(20)).toMatchObject([{ type: 'outcome' }]);
      }
    };
    hosts.drops = (from, to) => from === late || to === late;
    write();
    hosts.drops = (_from, _to, type) => type === 'segments';
    write();
    const { op } = hosts.host(late).statusRow().stateSync;
    const { checkpointing } = hosts.host().inspect();
    expect(checkpointing.trimmed).toBeLessThanOrEqual(op);
    const disk = hosts.disks[hosts.primary];
    disk.faults.capacityBytes = 2 * disk.usedBytes();
    write();
    expect(checkpointing.trimmed).toBeGreaterThan(op);
  });

  test('a state sync reports the bytes that it has fetched, to clients that know the field', () => {
    const hosts = stored(3, { checkpointInterval: 16 });
    const [late] = hosts.backups;
    hosts.drops = (from, to) => from === late || to === late;
    for (let id = 0; id < 75; id++) {
      hosts.send([{ type: 'Upsert', ...table, row: { id, text: 'x'.repeat(4_000) } }]);
      hosts.run(50);
    }
    hosts.drops = () => false;
    hosts.delayMs = (type) => (type === 'segments' ? 100 : 1);
    const seen: number[] = [];
    for (let round = 0; round < 60; round++, hosts.run(40)) {
      if (hosts.host(late).inspect().stateSync.loading?.segments !== 'fetching') continue;
      expect(hosts.host(late).loading()).toBeNull();
      seen.push(hosts.rows()[late].stateSync.fetchedBytes);
      for (const version of [1, 2, 3]) expect(hosts.rows(version)[late]).not.toHaveProperty('stateSync');
    }
    expect(new Set(seen).size).toBeGreaterThan(2);
    expect(seen).toEqual(seen.toSorted((a, b) => a - b));
    expect(hosts.rows()[late]).not.toHaveProperty('stateSync');
  });

  test('a sole voter keeps every row if it loses power at any disk call of its conversion', () => {
    const stride = process.env['TEST_ALL_CASES'] === '1' ? 1 : 19;
    let calls = 0;
    for (let isDone = false; !isDone; calls += stride) {
      const hosts = stored(1, { versionMax: 3 });
      expect(hosts.host().inspect().segments.base).toBeNull();
      hosts.diskCallsLeft = calls;
      hosts.host().setVersionMax(undefined);
      // The second checkpoint replaces the last one of the earlier format.
      const convert = (): void => {
        for (const number of [2, 3]) {
          hosts.run(1_000);
          hosts.send([{ type: 'Checkpoint' }], number, 2);
        }
        hosts.replies();
      };
      convert();
      isDone = hosts.diskCallsLeft >= 0;
      hosts.restart({ count: 1, cacheBytes: 1 });
      convert();
      expect(hosts.host().inspect().segments.base).not.toBeNull();
      hosts.send(deletions, 4);
      const outcomes = decodeOutcomes(hosts.replies()[0].body).value;
      expect(
        outcomes.filter(({ ok }) => ok),
        `after ${calls} calls`,
      ).toHaveLength(ids.length);
    }
    expect(calls).toBeGreaterThan(20);
  });
});

/** A source whose blocking reads take 10 ms, and find every segment but `lost`. */
function slowSource() {
  const deferred: (() => void)[] = [];
  const calls: string[] = [];
  let monotonicUs = 0;
  const ports = {
    clock: { read: () => ({ monotonicUs }) },
    timers: { defer: (work: () => void) => deferred.push(work) },
    metrics: { count: (name: string, by: number) => calls.push(`${name} ${by}`) },
  };
  const reader = {
    readNow: (name: Checksum) => {
      monotonicUs += 10_000;
      return name === 'lost' ? null : new Uint8Array(5);
    },
    read: (name: Checksum, done: (bytes: Uint8Array) => void) => {
      calls.push(`read ${name}`);
      done(new Uint8Array(7));
    },
  };
  const source = new HostSegments({
    host: { ports, hasher, stateMachine: { segmented: () => {} } },
    reader: () => reader,
    replica: () => ({ now: monotonicUs, timing: { heartbeatMs: 40 } }),
    keepAlive: () => calls.push('alive'),
    onLost: (name) => calls.push(name),
  });
  const endIteration = (): void => {
    for (const work of deferred.splice(0)) work();
  };
  return { source, calls, endIteration, spend: (ms: number) => void (monotonicUs += ms * 1000) };
}

test('the source counts its reads, notices slow ones, and does not block for what it has read ahead', () => {
  const { source, calls } = slowSource();
  source.readAhead('e');
  expect(source.forReplica().isSlow()).toBe(false);
  for (const name of 'abcde') source.read(name);
  expect(source.forReplica().isSlow()).toBe(true);
  source.countReads();
  const counts = ['segment_reads_total 5', 'segment_read_bytes_total 27', 'segment_read_seconds_total 0.04'];
  expect(calls).toEqual(['read e', 'alive', ...counts]);
});

test('the source keeps prefetched segments until no prefetch has used them for a while', () => {
  const { source, spend } = slowSource();
  source.forReplica().limitWait(Number.POSITIVE_INFINITY);
  for (const name of 'abcde') source.read(name);
  const readUs = [9_000, 9_000, 11_000].map((ms) => {
    spend(ms);
    source.countReads();
    source.read('e');
    return source.readUs;
  });
  expect(readUs).toEqual([50_000, 50_000, 60_000]);
});

test('the source keeps the peers informed by the time that one iteration of the event loop has taken', () => {
  const { source, calls, endIteration, spend } = slowSource();
  for (const name of 'abcdefgh') {
    source.read(name);
    endIteration();
  }
  source.readAhead('i');
  source.read('i');
  spend(40);
  source.read('i');
  expect(calls).toEqual(['read i', 'alive']);
});

test('the source starts nothing else while its caller may be terminated', () => {
  const { source, calls, endIteration } = slowSource();
  source.limitReads();
  source.readAhead('b');
  for (const name of 'acd') source.read(name);
  expect(() => source.read('lost')).toThrow(SegmentUnavailable);
  expect(calls).toEqual([]);
  source.unlimitReads();
  endIteration();
  expect(calls).toEqual(['read b', 'alive', 'lost']);
});

test.each([
  { sizeBytes: 100, count: 23 },
  { sizeBytes: segmentBytesMax, count: 1 },
])('an answer to a peer holds $count segments of $sizeBytes bytes', ({ sizeBytes, count }) => {
  expect.assertions(2);
  const names = Array.from({ length: 24 }, (_, i) => String(i));
  const reader = { read: (name: Checksum, done) => done(name === '0' ? null : new Uint8Array(sizeBytes)) };
  readForPeer(reader, names, ({ segments, lacking }) => {
    expect([segments.length, lacking]).toEqual([count, ['0']]);
    expect(segments.length * sizeBytes).toBeLessThan(frameBytesMax);
  });
});
