import { expect, test } from 'vitest';
import { callOrder } from '../src/checkers/call-order.ts';
import { liveQueries } from '../src/checkers/live-queries.ts';
import { Relations } from '../src/checkers/relations.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';

test('related tables, live queries and the order of calls outlive crashes and an upgrade', () => {
  const rates = { readRate: 0.1, sharedRate: 0, projectRate: 0.6, programRate: 0.5 };
  const workload = { keys: 4, window: 2, thinkUs: 30_000, plenty: 200, ...rates };
  const plan = { clients: ['sdk', 'sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const faults = ['crash', 'upgrade'] as const;
  expect(runSeed(1, { nodes: 3, seconds: 2, faults, plan }, platformHasher).failure).toBeNull();
});

const team = { id: 1, parentId: null, rank: 1, size: 1 };
const steps = [{ type: 'get', table: 'teams', key: { id: 1 } }];
const round = (position: number, result?: object) => ({
  type: 'round',
  position,
  results: new Map(result === undefined ? [] : [[1, result]]),
});

/** The verdict on the events of a live query for a team that is inserted at position 2, the end of the log. */
function judgeLive(...events) {
  const failures: string[] = [];
  const states = [{}, {}, { teams: [team] }];
  const model = {
    position: 2,
    latest: states[2],
    at: (position: number) => states[position],
    predict: Relations.prototype.predict,
  };
  const checker = liveQueries(model, (_, message) => void failures.push(message));
  for (const event of [{ type: 'added', watch: 1, steps, after: 1, isSingle: false }, ...events])
    checker.liveEvent(0, event);
  return { failures, isCurrent: checker.awaited().length === 0 };
}

const absent = round(1, { seen: [null] });

test('a live query must be right after every round, and current in the end', () => {
  expect(judgeLive(absent, round(2, { seen: [team] }))).toEqual({ failures: [], isCurrent: true });
  expect(judgeLive(absent)).toEqual({ failures: [], isCurrent: false });
  expect(judgeLive(absent, round(2)).failures).toEqual([expect.stringContaining('left unchanged')]);
  expect(judgeLive(round(0, { seen: [null] })).failures).toEqual([expect.stringContaining('goes back')]);
});

test('a live query may show a passing error, but not in the end', () => {
  const failed = (code: string) => round(2, { error: { code, message: '' } });
  expect(judgeLive(failed('FunctionNotFound'))).toEqual({ failures: [], isCurrent: false });
  expect(judgeLive(failed('FunctionRejected')).failures).toHaveLength(1);
});

test('a write resolves ahead of the live queries only after the stated wait', () => {
  const released = (isLate: boolean, waitedMs: number) => ({ type: 'released', position: 2, isLate, waitedMs });
  expect(judgeLive(absent, released(true, 2_000), released(true, 0)).failures).toEqual([]);
  expect(judgeLive(absent, released(true, 100)).failures).toEqual([expect.stringContaining('resolves after 100 ms')]);
  expect(judgeLive(absent, released(false, 2_000)).failures).toHaveLength(1);
});

test('a later call may pass a mutation only before protocol version 4', () => {
  const failuresUnder = (version: number, kind: string): string[] => {
    const failures: string[] = [];
    const ledger = { onEntry: (listener) => listener({ request: { version } }) };
    const checker = callOrder({ nowUs: () => 0 }, ledger, (_, message) => void failures.push(message));
    checker.callSettled({ session: 'a', serial: 2, issuedUs: 2, kind: 'read', call: {}, position: 5 });
    checker.callSettled({ session: 'a', serial: 1, issuedUs: 1, kind, call: {}, position: 6 });
    checker.ended({});
    return failures;
  };
  expect(failuresUnder(3, 'mutation')).toEqual([]);
  expect(failuresUnder(3, 'command')).toEqual([expect.stringContaining('positions 6 and 5')]);
  expect(failuresUnder(4, 'mutation')).toHaveLength(1);
});
