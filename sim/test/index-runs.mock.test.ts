import { expect, test, vi } from 'vitest';
import { mergeRuns } from '../../packages/kernel/src/indexes/merge-runs.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';
import { Documents, documentTenant as tenantId } from '../src/workloads/documents.ts';
import { sample } from './sample.ts';

// With these limits, the index of the documents is built in runs, over many ops and checkpoints.
vi.mock('../../packages/language/src/limits/limits.ts', async (original) => ({
  ...(await original<object>()),
  workRowsMax: 2,
  workRowsPerCommand: 1,
  indexRuns: { runBytes: 4_000, countMax: 3, mergedPerRow: 1, mergedBytesPerRow: 1_024 },
}));
vi.mock('../../packages/kernel/src/indexes/merge-runs.ts', { spy: true });

const { write } = Documents.prototype;
const rebuild = [
  { type: 'DropIndex', tenantId, index: 'by_shelf' },
  { type: 'CreateIndex', tenantId, table: 'documents', index: 'by_shelf', columns: ['shelf'] },
];

const workload = { keys: 4, window: 2, thinkUs: 5_000, plenty: 60, readRate: 0.1, sharedRate: 0.1, documents: 48 };
const cases = [
  { seed: 1, faults: ['crash', 'partition', 'crash-in-packs'] },
  { seed: 2, faults: ['upgrade', 'crash-in-packs'], startVersion: 4 },
  { seed: 3, faults: ['crash', 'crash-in-packs'], moves: true },
] as const;

test.each(sample(cases, 1))('indexes are built in runs through $faults', ({ seed, ...options }) => {
  vi.mocked(mergeRuns).mockClear();
  let writes = 0;
  vi.spyOn(Documents.prototype, 'write').mockImplementation(function () {
    return rebuild[writes++ % 12] ?? write.call(this);
  });
  const plan = { workload, clients: ['sdk', 'sdk', 'sdk'], checkpointInterval: 8 } as const;
  expect(runSeed(seed, { nodes: 3, seconds: 4, plan, ...options }, platformHasher).failure).toBeNull();
  expect(vi.mocked(mergeRuns).mock.calls.length).toBeGreaterThan(10);
});
