import { expect, test, vi } from 'vitest';
import { Cluster } from '../src/environment/cluster.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';

test('generated ids and live queries outlive crashes, schema changes and deployments', () => {
  const workload = { keys: 4, window: 2, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0, ticketRate: 0.8 };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const notified = vi.spyOn(Cluster.prototype, 'notifyLiveEvent');
  expect(runSeed(1, { nodes: 3, seconds: 2, faults: ['crash'], plan }, platformHasher).failure).toBeNull();
  const results = notified.mock.calls.flatMap(([, { results }]) => [...(results?.values() ?? [])]);
  notified.mockRestore();
  const shown = JSON.stringify(results);
  for (const text of ['"label":', '"error":']) expect(shown).toContain(text);
  const versions = results.map(({ seen }) => seen?.[0]).filter((first) => typeof first === 'number');
  expect(new Set(versions).size).toBeGreaterThan(2);
});
