import { createKernelStateMachine } from '@kimberlite/adapter';
import { decode, encode, Fork, stateHash } from '@kimberlite/kernel';
import fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { RowRecord } from '../../kernel/src/rows/row-record.ts';
import { MutationWriter } from '../../language/src/mutations/change-entries.ts';
import { anyCall, anyOther, bump, codes, command, expand, look, range, run, start } from './scripted-runs.ts';

const search = run(['users', 'query', { where: { team: 0 }, orderBy: [{ column: 'id', direction: 'desc' }] }]);
const anyCommand = fc.oneof({ weight: 12, arbitrary: anyCall }, fc.constant(search), anyOther);
const anyOp = fc.array(fc.array(anyCommand, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 2 });
const many = (item) => fc.array(item, { minLength: 15, maxLength: 15 });

function indexed() {
  const primary = start();
  const text = command('CreateIndex', 'users', { index: 'words', columns: ['bio'], search: true });
  expect(codes(primary.send([text]))).toEqual(['ok']);
  return primary;
}

const expandOp = (primary, op, inFlight = []) =>
  primary.expand(
    op.map((commands) => primary.request(commands)),
    inFlight,
  );

function listOf(map, show) {
  const list = [];
  for (const at = map.ascend(); at.key !== undefined; at.next()) list.push(show(at));
  return list;
}

/** The hash, and what it leaves out. */
const contentOf = (state) => [
  stateHash(state),
  state.usedBytes,
  listOf(state.indexes, ({ value }) => [value.entryBytes, listOf(value.entries, ({ key }) => key)]),
  listOf(state.timers, ({ key }) => key),
];

/** Applies ops to a copy of the state, on a replica that has run none of them. */
function replay({ timestamp, version }, encoded, ops) {
  const machine = createKernelStateMachine();
  let state = decode(encoded).value;
  for (const requests of ops) {
    const op = state.op + 1;
    for (const request of requests) ({ state } = machine.apply(state, { op, timestamp, version, ...request }));
  }
  return state;
}

/** Ends the work at this reading of the clock, as a termination would. */
function terminating(readings) {
  let left = Number.POSITIVE_INFINITY;
  return {
    nowMs() {
      if (--left <= 0) throw new Error('terminated');
      return 0;
    },
    run(work) {
      left = readings;
      try {
        work();
        return 'done';
      } catch {
        return 'timed-out';
      } finally {
        left = Number.POSITIVE_INFINITY;
      }
    },
  };
}

const continuations = () => {
  const { mock } = vi.spyOn(Fork.prototype, 'continueFrom').mockClear();
  return () => mock.results.filter(({ value }) => value).length;
};

test('a kept fork gives the same log as one that applies the op in flight, while commits write beneath it', () => {
  const continued = continuations();
  fc.assert(
    fc.property(many(anyOp), (ops) => {
      const [ours, plain] = [indexed(), indexed()];
      let inFlight = [];
      for (const op of ops) {
        const next = expandOp(ours, op, inFlight);
        expect(next).toEqual(expandOp(plain, op, inFlight));
        plain.machine.discardExpansions();
        for (const each of inFlight) expect(ours.commit(each)).toEqual(plain.commit(each));
        inFlight = [next];
      }
      expect(contentOf(ours.state)).toEqual(contentOf(plain.state));
    }),
    { seed: 1, numRuns: 20, endOnFailure: true },
  );
  expect(continued()).toBeGreaterThan(50);
});

test('equal logs give equal hashes on the primary, on a backup and in replay, and a stale fork costs only conflicts', () => {
  const anyFault = fc.noBias(fc.constantFrom('none', 'none', 'replaced', 'cut', 'unprepared', 'terminated', 'synced'));
  const seen = new Set();
  fc.assert(
    fc.property(many(fc.tuple(anyOp, anyOp, anyFault, fc.nat(20))), (steps) => {
      const [ours, other] = [indexed(), indexed()];
      ours.kernel.mustCheckReads = other.kernel.mustCheckReads = () => false;
      const first = encode(ours.state);
      const log = [];
      let waiting = null;
      for (const [op, rival, fault, readings] of steps) {
        const inFlight = waiting === null ? [] : [waiting.logged];
        ours.runner.sandbox = terminating(fault === 'terminated' ? 2 + readings : Number.POSITIVE_INFINITY);
        const next = { op, logged: expandOp(ours, op, inFlight), isWhole: fault !== 'terminated' };
        // The machine is not notified of these faults, so its forks outlive them.
        if (fault === 'unprepared') expandOp(ours, rival, inFlight);
        if (fault === 'synced') ours.state = decode(encode(ours.state)).value;
        if (fault === 'cut') Object.assign(next, { op: op.slice(0, 1), logged: next.logged.slice(0, 1) });
        if (waiting !== null) {
          if (fault === 'replaced') waiting = { op: rival, logged: expandOp(other, rival), isWhole: true };
          const serial = replay(ours, encode(ours.state), [expandOp(other, waiting.op)]);
          const results = codes(ours.commit(waiting.logged));
          other.commit(waiting.logged);
          log.push(waiting.logged);
          const hasRun = waiting.isWhole && !results.includes('Conflict') && !results.includes('BatchLimitReached');
          if (hasRun) expect(contentOf(ours.state)).toEqual(contentOf(serial));
          for (const code of results) seen.add(code);
        }
        waiting = next;
      }
      const replayed = contentOf(replay(ours, first, log));
      expect([contentOf(ours.state), contentOf(other.state)]).toEqual([replayed, replayed]);
    }),
    { seed: 1, numRuns: 20, endOnFailure: true },
  );
  expect([...seen]).toEqual(expect.arrayContaining(['ok', 'Conflict', 'FunctionFailed']));
});

test('the primary builds each row once, and then keeps nothing', () => {
  const primary = start();
  const seal = vi.spyOn(RowRecord.prototype, 'seal');
  const first = expand(primary, run(bump), run(bump));
  const ops = [first, expandOp(primary, [[run(bump)]], [first])];
  const { machine, timestamp, version } = primary;
  for (const [request] of ops) {
    const op = primary.state.op + 1;
    primary.state = machine.apply(primary.state, { op, timestamp, version, ...request }).state;
    expect(machine.forks.sealedRunsOf(op)).toBeUndefined();
  }
  expect([primary.rows('teams')[0].n, seal.mock.calls.length, machine.forks.takeBefore(9)]).toEqual([3, 3, null]);
  seal.mockRestore();
});

test("a fork's records keep their memory until its op is applied, and later forks then reuse it", () => {
  const primary = start();
  const blocks = new Set<object>();
  const seal = vi.spyOn(RowRecord.prototype, 'seal');
  let inFlight: unknown[] = [];
  for (let i = 0; i < 8; i++) {
    const next = expandOp(primary, [[run(bump)]], inFlight);
    for (const each of inFlight) expect(codes(primary.commit(each))).toEqual(['ok']);
    for (const { changes } of primary.machine.forks.sealedRunsOf(primary.state.op + 1).values())
      blocks.add(changes[0].row.memory);
    inFlight = [next];
  }
  // Forks have built 8 rows, and the backup 7. The primary would build an overwritten one again.
  expect([blocks.size, seal.mock.calls.length]).toEqual([2, 15]);
  seal.mockRestore();
});

test('if an entry is damaged before it is logged, the primary does with it what a backup does', () => {
  const { remove } = MutationWriter.prototype;
  const steps = [bump, ['users', 'insert', { team: 0 }, { ttlMs: 9 }], ['teams', 'delete', { id: 2 }]];
  const seen = new Set();
  for (let at = 0, length = 1; at < length; at++) {
    const primary = start();
    const before = encode(primary.state);
    const damage = vi.spyOn(MutationWriter.prototype, 'remove').mockImplementation(function (...given) {
      remove.apply(this, given);
      length = this.buffer.length - this.from;
      this.buffer.bytes[this.from + at] ^= 1;
    });
    const logged = expand(primary, run(...steps));
    damage.mockRestore();
    for (const code of codes(primary.commit(logged))) seen.add(code);
    expect(contentOf(primary.state)).toEqual(contentOf(replay(primary, before, [logged])));
  }
  expect(seen).toContain('Conflict');
});

test('a commit finds rows that the op before it has moved to other slots and pages', () => {
  const primary = start();
  const bio = 'b'.repeat(500);
  const users = (...step) => ['users', ...step];
  primary.send([run(...range(20, (i) => users('insert', { id: 100 * (i + 1), team: 0, bio })))]);
  for (const count of [1, 40]) {
    const first = expand(primary, run(...range(count, (i) => users('insert', { id: count + i, team: 0, bio }))));
    const late = run(users('update', { id: 500 }, { bio: null }), users('insert', { id: 1900 + count, team: 1 }));
    const second = expandOp(primary, [[late]], [first]);
    const seal = vi.spyOn(RowRecord.prototype, 'seal');
    expect(codes([first, second].flatMap((op) => primary.commit(op)))).toEqual(['ok', 'ok']);
    // Only the backup has built the rows, so the primary has not had to start again.
    expect(seal).toHaveBeenCalledTimes(count + 2);
    seal.mockRestore();
  }
});

describe('a fork is not kept', () => {
  test('after a termination', () => {
    for (let readings = 2; readings < 20; readings++) {
      const primary = start();
      const { sandbox } = primary.runner;
      primary.runner.sandbox = terminating(readings);
      const first = expand(primary, run(bump), run(bump, bump));
      primary.runner.sandbox = sandbox;
      const second = expandOp(primary, [[run(look)]], [first]);
      primary.commit(first);
      expect(primary.commit(second)).toEqual([[primary.rows('teams')[0]]]);
    }
  });

  test('if its guard no longer holds', () => {
    const primary = start();
    const rename = (name) => [primary.request([command('Update', 'teams', { key: { id: 0 }, set: { name } })])];
    const stale = expandOp(primary, [[run(bump)]], [rename('foreseen')]);
    primary.commit(rename('other'));
    const next = expandOp(primary, [[run(look)]], [stale]);
    expect(codes(primary.commit(stale))).toEqual(['Conflict']);
    expect(primary.commit(next)).toEqual([[{ id: 0, n: 0, name: 'other' }]]);
  });

  test('if it has written megabytes', () => {
    const primary = start();
    primary.send([run(['users', 'insert', { team: 0, bio: 'b'.repeat(100_000) }])]);
    const op = expand(primary, run(...range(30, (i) => ['users', 'update', { id: 1 }, { team: i % 3 }])));
    expect(primary.machine.forks.sealedRunsOf(primary.state.op + 1)).toBeUndefined();
    expect(codes(primary.commit(op))).toEqual(['ok']);
  });
});

test('a run that the budget rejects leaves the runs before it in its request, and their effects', () => {
  const primary = start();
  const grow = run(bump, ['users', 'insert', { team: 0, bio: 'b'.repeat(200_000) }]);
  primary.send(range(5, () => grow));
  const lower = { type: 'SetBudget', budgetBytes: primary.state.usedBytes + 100_000 };
  primary.effects.length = 0;
  expect(codes(primary.send([lower, run(bump), grow]))).toEqual(['ok', 'ok', 'Conflict']);
  expect([primary.rows('teams')[0].n, primary.rows('users').length]).toEqual([6, 5]);
  expect(primary.effects.filter(({ type }) => type === 'WriteToLog').map(({ table }) => table)).toEqual(['teams']);
});
