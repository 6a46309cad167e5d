import { expect, test } from 'vitest';
import { timers } from '../src/checkers/deliveries.ts';
import type { LedgerEntry } from '../src/checkers/ledger.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

/** The failures reported for a timer that is due at 1,000, and TimerFired ops that do or do not run it. */
function judge(...ops: readonly (readonly [timestamp: number, runs: boolean])[]): readonly string[] {
  const send = { type: 'Send', inbox: 'a', message: 1 };
  const entry = (timestamp: number, command: object, effects: readonly object[]) =>
    ({
      position: 1,
      request: { op: 1, timestamp },
      commands: [command],
      outcomes: [{ ok: true }],
      effects,
    }) as unknown as LedgerEntry;
  const entries = [
    entry(0, { type: 'Schedule', timer: 'a', afterMs: 1, commands: [send] }, []),
    ...ops.map(([at, runs]) => entry(at, { type: 'TimerFired' }, runs ? [{ ...send, type: 'SendMessage' }] : [])),
  ];
  const failures: string[] = [];
  timers({ onEntry: (listener) => entries.forEach(listener) }, (_, message) => void failures.push(message));
  return failures;
}

test('the checker notices a timer that runs early, twice or not at all', () => {
  expect(judge([999, false], [1000, true], [1001, false])).toEqual([]);
  expect(judge([999, true])).toEqual(['op 1 runs the timers [a #1]; expected []']);
  expect(judge([1000, true], [1001, true])).toHaveLength(1);
  expect(judge([1000, false])).toEqual(['op 1 runs the timers []; expected [a #1]']);
});

test('topics and timers outlive crashes and checkpoints', () => {
  const workload = {
    keys: 4,
    window: 2,
    thinkUs: 30_000,
    plenty: 200,
    readRate: 0.1,
    sharedRate: 0,
    deliveryRate: 0.7,
  };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const { failure } = runSeed(
    1,
    { nodes: 3, seconds: 2, faults: ['crash', 'lose-machine'], watchers: 1, plan },
    platformHasher,
  );
  expect(failure).toBeNull();
});
