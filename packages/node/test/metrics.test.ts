import { err, ok } from '@kimberlite/base';
import { initialState } from '@kimberlite/kernel';
import type { Completion, Disk } from '@kimberlite/log';
import { foundingGroup } from '@kimberlite/vsr';
import { expect, test } from 'vitest';
import type { NodeMetrics } from '../src/metrics/metrics.ts';
import type { NodeParts } from '../src/monitoring/node-parts.ts';
import { watchNode } from '../src/monitoring/watch-node.ts';
import { DiskMeter } from '../src/storage/disk-meter.ts';
import { quietMetrics } from './records.ts';

const samples = async (metrics: NodeMetrics, name: string): Promise<string[]> =>
  (await metrics.registry.metrics()).match(new RegExp(`(?<=^kimberlite_${name})[ {].*`, 'gm')) ?? [];

/** A node whose replica reports `status`, which the test may change. */
function watched(status: object | undefined, connected = new Map<number, boolean>(), replica?: object): NodeMetrics {
  const metrics = quietMetrics();
  const host = {
    status: () => status,
    health: () => undefined,
    spareSpace: {},
    inspect: () => replica,
    statusRow: () => ({}),
    group: () => foundingGroup(3),
  };
  const heap = { limitBytes: 3, liveBytes: 2, memoryLimitBytes: 4 };
  watchNode({
    metrics,
    host,
    heap,
    config: {},
    directory: {},
    peers: { connections: () => connected },
  } as unknown as NodeParts);
  return metrics;
}

const backup = { role: 'backup', status: 'normal', view: 3, op: 11, commit: 8, applied: 8, hasUnfinishedWork: true };

test('the first scrape describes the replica', async () => {
  const text = await watched(backup).registry.metrics();
  const lines = ['replica_up 1', 'replica_view 3', 'replica_commit_op 8', 'replica_is_primary 0', 'unfinished_work 1'];
  for (const line of [...lines, 'pipeline_ops 3', 'replica_status{status="normal"} 1']) {
    expect(text).toContain(`kimberlite_${line}\n`);
  }
});

test('a replica that has not booted is down, and has no state size', async () => {
  const metrics = watched(undefined);
  expect(await samples(metrics, 'replica_up')).toEqual([' 0']);
  expect(await samples(metrics, 'state_bytes')).toEqual([]);
});

test('waiting requests are counted at every stage, and reclaimable bytes apart from the state', async () => {
  const answering = { count: 4, running: { size: 8 } };
  const metrics = watched(backup, undefined, {
    versions: { inForce: 4 },
    execution: { stateLoaded: true },
    intake: { queuedCount: 7 },
    reading: { queries: { size: 1 }, positionQueries: { size: 2 }, answering },
    state: { ...initialState(), accounting: 2, budgetBytes: 100, usedBytes: 60, spareOutcomeBytes: 40, changeBytes: 0 },
  });
  expect(await samples(metrics, 'requests_waiting')).toEqual(['{kind="write"} 7', '{kind="read"} 15']);
  expect(await samples(metrics, 'state(_reclaimable)?_bytes')).toEqual([' 60', ' 40']);
});

test('a removed member does not show as disconnected', async () => {
  const connected = new Map<number, boolean>().set(0, false).set(2, true);
  const metrics = watched(backup, connected);
  expect(await samples(metrics, 'peer_connected')).toEqual(['{peer="0"} 0', '{peer="2"} 1']);
  connected.delete(0);
  expect(await samples(metrics, 'peer_connected')).toEqual(['{peer="2"} 1']);
});

test('the clock offset is absent while it is unknown', async () => {
  const status = { ...backup, clockOffsetUs: 20_000 as number | null };
  const metrics = watched(status);
  expect(await samples(metrics, 'clock_offset_seconds')).toEqual([' 0.02']);
  status.clockOffsetUs = null;
  expect(await samples(metrics, 'clock_offset_seconds')).toEqual([]);
  status.clockOffsetUs = -1000;
  expect(await samples(metrics, 'clock_offset_seconds')).toEqual([' -0.001']);
});

test('buckets are cumulative, and include their upper bound', async () => {
  const metrics = quietMetrics();
  for (const durationUs of [1000, 1001, 60_000_000]) metrics.observeRequest('write', durationUs);
  expect(await samples(metrics, 'request_duration_seconds_bucket')).toEqual(
    expect.arrayContaining([
      '{le="0.0005",kind="write"} 0',
      '{le="0.001",kind="write"} 1',
      '{le="0.0025",kind="write"} 2',
      '{le="10",kind="write"} 2',
      '{le="+Inf",kind="write"} 3',
    ]),
  );
  expect(await samples(metrics, 'request_duration_seconds_sum')).toEqual([
    '{kind="write"} 60.002001',
    '{kind="read"} 0',
  ]);
  expect(await samples(metrics, 'request_duration_seconds_count')).toEqual(['{kind="write"} 3', '{kind="read"} 0']);
});

test('all writes count as pending, and only successful syncs of the log are timed', () => {
  const pending: Completion<void>[] = [];
  const hold = (...args: unknown[]) => pending.push(args.at(-1) as Completion<void>);
  let nowMs = 5;
  const meter = new DiskMeter({ write: hold, writeDurable: hold, sync: hold } as unknown as Disk, () => nowMs);
  const results: boolean[] = [];
  const done: Completion<void> = (result) => results.push(result.ok);
  meter.disk.writeDurable('segment-00000001.wal', 0, new Uint8Array(1), done);
  meter.disk.sync('headers-00000001.wal', done);
  meter.disk.write('segment-00000001.wal', 0, new Uint8Array(1), done);
  meter.disk.sync('superblock', done);
  meter.disk.sync('segment-00000002.wal', done);
  expect(meter.pendingWrites).toBe(5);
  nowMs = 12;
  pending.pop()?.(err({ code: 'io', file: '', message: '' }));
  for (const complete of pending) complete(ok(undefined));
  expect([meter.pendingWrites, meter.completedWrites, meter.syncs.sumUs]).toEqual([0, 5, 14_000]);
  expect(results).toEqual([false, true, true, true, true]);
});
