import type { StatusRow } from '@kimberlite/wire';
import { expect, it } from 'vitest';
import { NodeMetrics } from '../src/metrics/metrics.ts';
import { LoadRing, readBucketCounts } from '../src/monitoring/overview/load-ring.ts';

const startMs = Date.UTC(2026, 0, 1);

it('gives the rates and percentiles of each interval, and keeps five minutes of them', async () => {
  const metrics = new NodeMetrics({ defaults: false });
  const ring = new LoadRing();
  const add = async (monotonicMs: number, position: number, isCaughtUp = true): Promise<void> => {
    const row = { status: 'normal', position, health: { isCaughtUp } } as StatusRow;
    ring.add({ row, monotonicMs, counts: await readBucketCounts(metrics.registry) }, startMs + monotonicMs);
  };
  metrics.observeRequest('write', 9_000_000);
  await add(0, 50);
  for (let i = 0; i < 100; i++) metrics.observeRequest('write', 700);
  for (let i = 0; i < 10; i++) metrics.observeRequest('read', 60_000_000);
  await add(2000, 250);
  await add(3000, 9000, false);
  expect(ring.after(0)).toMatchObject([
    { commandsPerSecond: 100, readsPerSecond: 5, write: { medianMs: 0.75, p99Ms: 0.995 }, read: { p99Ms: 10_000 } },
    { commandsPerSecond: null, readsPerSecond: 0, write: null, read: null, sync: null },
  ]);
  for (let second = 4; second < 400; second++) await add(second * 1000, 9000);
  expect(ring.after(0)).toHaveLength(300);
  // Two tenants arrive, and each moves the position to the time.
  await add(400_000, (startMs + 399_900) * 1000);
  await add(401_000, (startMs + 400_100) * 1000);
  expect(
    ring
      .after(0)
      .slice(-3)
      .map((sample) => sample.commandsPerSecond),
  ).toEqual([0, null, null]);
});
