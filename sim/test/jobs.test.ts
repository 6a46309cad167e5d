import { expect, test } from 'vitest';
import { jobs } from '../src/checkers/jobs.ts';
import type { LedgerEntry } from '../src/checkers/ledger.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

/** The failures that the checker reports for commands with these results. */
function judge(version: number, ...steps: readonly (readonly [command: object, result: object])[]): readonly string[] {
  const failures: string[] = [];
  const entry = {
    position: 1,
    request: { timestamp: 5, version },
    commands: steps.map(([command]) => ({ table: 'jobs', ...command })),
    outcomes: steps.map(([, result]) => ({ ok: true, result })),
  } as unknown as LedgerEntry;
  jobs({ onEntry: (listener) => listener(entry) }, (_, message) => void failures.push(message));
  return failures;
}

test('the checker notices a reused id, a job claimed twice, and a write that version 1 accepts', () => {
  const row = { id: 1, created: 5, worker: null, attempts: 0 };
  const insert = [{ type: 'Insert' }, { row }] as const;
  const claim = [
    { type: 'UpdateWhere', where: { worker: null }, set: { worker: 'a' }, limit: 1 },
    { count: 1, more: false, rows: [{ ...row, worker: 'a', attempts: 1 }] },
  ] as const;
  expect(judge(2, insert, claim)).toEqual([]);
  expect(judge(2, insert, insert)).toEqual([expect.stringContaining('Insert at position 2')]);
  expect(judge(2, insert, claim, claim)).toEqual([expect.stringContaining('UpdateWhere at position 3')]);
  expect(judge(1, insert)).toEqual([expect.stringContaining('expected string InvalidCommand')]);
});

test('a job queue outlives crashes, checkpoints and the erasure of other tenants', () => {
  const base = { keys: 4, window: 2, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0 };
  const workload = { ...base, jobRate: 0.7, choresRate: 0.05, erasures: true };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const { failure } = runSeed(1, { nodes: 3, seconds: 2, faults: ['crash', 'lose-machine'], plan }, platformHasher);
  expect(failure).toBeNull();
});
