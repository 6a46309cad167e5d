import { type Checksum, frameBytesMax, segmentBytesMax, SegmentUnavailable } from '@kimberlite/base';
import { listPack } from '@kimberlite/log';
import { describe, expect, test } from 'vitest';
import { hasher } from '../../log/test/harness.ts';
import { HostSegments } from '../src/segments/host-segments.ts';
import { readForPeer } from '../src/segments/read-for-peer.ts';
import { type Commands, Hosts } from './hosts.ts';

const table = { tenantId: 1, table: 'notes' } as const;
const ids = Array.from({ length: 200 }, (_, id) => id);
const deletions: Commands = ids.map((id) => ({ type: 'Delete', ...table, key: { id } }));

/** Hosts whose rows are in a checkpoint and not in the cache. */
function stored(count: number): Hosts {
  const hosts = new Hosts({ count, cacheBytes: 1 });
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

  test('all replicas keep in contact within an op of slow reads', () => {
    const hosts = stored(3);
    hosts.usPerRead = 5_000;
    hosts.send(deletions);
    hosts.run(100);
    const expected = [`${hosts.primary} heartbeat`, ...hosts.backups.map((backup) => `${backup} heartbeat-ok`)];
    expect(new Set(hosts.flushed)).toEqual(new Set(expected));
  });
});

/** A source whose blocking reads take 10 ms, and find every segment but `lost`. */
function slowSource(): { readonly source: HostSegments<unknown>; readonly calls: string[] } {
  const calls: string[] = [];
  let monotonicUs = 0;
  const ports = {
    clock: { read: () => ({ monotonicUs }) },
    timers: { defer: (work: () => void) => work() },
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
  return { source, calls };
}

test('the source counts its reads, notices slow ones, and does not block for what it has read ahead', () => {
  const { source, calls } = slowSource();
  source.readAhead('e');
  expect(source.forReplica().isSlow()).toBe(false);
  for (const name of 'abcde') source.read(name);
  expect(source.forReplica().isSlow()).toBe(true);
  source.countReads();
  const counts = ['segment_reads_total 5', 'segment_read_bytes_total 27', 'segment_read_seconds_total 0.04'];
  expect(calls).toEqual(['read e', 'alive', 'alive', ...counts]);
});

test('the source starts nothing else while its caller may be terminated', () => {
  const { source, calls } = slowSource();
  source.limitReads();
  source.readAhead('b');
  source.read('a');
  expect(() => source.read('lost')).toThrow(SegmentUnavailable);
  expect(calls).toEqual([]);
  source.unlimitReads();
  expect(calls).toEqual(['read b', 'lost', 'alive']);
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
