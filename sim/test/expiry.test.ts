import { expect, test } from 'vitest';
import { expiry } from '../src/checkers/expiry.ts';
import type { Ledger, LedgerEntry } from '../src/checkers/ledger.ts';
import { leaseTable } from '../src/workloads/leases.ts';
import type { RunOptions } from '../src/options.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

const workload = { keys: 4, window: 1, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0, leases: 2 };
const calm: RunOptions = {
  nodes: 3,
  faults: [],
  seconds: 3,
  plan: { clients: ['sdk', 'plain'], workload, broken: [] },
};

test('clients compete for leases, and every lease eventually expires', () => {
  const { failure, stats } = runSeed(1, calm, platformHasher);
  expect(failure).toBeNull();
  expect(stats.marks).toContain('timer-due');
});

test('a cluster that forgets its timers is noticed', () => {
  const forgets: RunOptions = { ...calm, plants: { stateMachine: (machine) => ({ ...machine, due: () => null }) } };
  const { failure } = runSeed(1, forgets, platformHasher);
  expect(failure).toMatchObject({
    kind: 'liveness',
    message: expect.stringContaining('rows remain after their expiry'),
  });
});

const lease = (type: string, ttlMs?: number) => ({
  type,
  table: leaseTable,
  ...(type === 'Insert' ? { row: { id: 1 } } : { key: { id: 1 } }),
  ttlMs,
});
const timer = { type: 'TimerFired' };
const expire = { change: 'expire', table: leaseTable, before: { cells: [1, 'c0'] } };

/** The checker's failures for commands executed one per op, at these times in milliseconds. */
function judge(...log: readonly { atMs: number; command: object; ok?: boolean; effects?: readonly unknown[] }[]) {
  const said: string[] = [];
  const listeners: ((entry: LedgerEntry) => void)[] = [];
  const ledger = { onEntry: (listener: (entry: LedgerEntry) => void) => void listeners.push(listener) };
  const checker = expiry(ledger as unknown as Ledger, (_, message) => void said.push(message));
  log.forEach(({ atMs, command, ok = true, effects = [] }, i) => {
    const request = { op: i + 1, timestamp: atMs * 1000 };
    const entry = { request, position: i + 1, commands: [command], outcomes: [{ ok }], effects };
    for (const listener of listeners) listener(entry as unknown as LedgerEntry);
  });
  checker.ended?.({ replicas: [{}] } as never);
  return said.join('; ');
}

const taken = { atMs: 0, command: lease('Insert', 100) };
const fired = { atMs: 100, command: timer, effects: [expire] };

test.each([
  ['nothing', [taken, fired, taken, { atMs: 5, command: lease('Delete') }], /^$/],
  ['one that expires early', [taken, { ...fired, atMs: 99 }], /1000 microseconds early/],
  ['one that expires twice', [taken, fired, fired], /expires at op 3 although it has no holder/],
  ['one that a timer leaves', [taken, { ...fired, effects: [] }, fired], /remains at op 2/],
  ['one that expires without a timer', [taken, { ...taken, command: {}, effects: [expire] }, fired], /without a timer/],
  ['one with two holders', [taken, taken, fired], /is taken while the holder with token 1 has it/],
  ['one that is refused though it is free', [{ ...taken, ok: false }], /is refused although it has no holder/],
  ['one that is renewed after its end', [taken, fired, { ...taken, command: lease('Update', 5) }], /has no holder/],
  ['one that is never over', [taken], /still exists/],
])('the lease checker finds %s', (_, log, says) => {
  expect(judge(...log)).toMatch(says);
});
