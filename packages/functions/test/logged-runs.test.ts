import { decode, encode, recomputeStateHash, stateHash } from '@kimberlite/kernel';
import { cutCommands, decodeCommands, encodeCommands } from '@kimberlite/wire';
import fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { ForkedRecords } from '../../kernel/src/storage/pages/forked-records.ts';
import { namedKey } from '../../language/src/packed/key.ts';
import { call } from './primary.ts';
import {
  anyCall,
  anyOther,
  bump,
  codes,
  command,
  elsewhere,
  expand,
  hasChanges,
  look,
  range,
  run,
  start,
} from './scripted-runs.ts';

test('logged changes give the same state, effects and outcomes as checked reads, also behind ops in flight', () => {
  const some = (item, maxLength) => fc.array(item, { minLength: 1, maxLength });
  const anyOp = some(some(fc.oneof(anyCall, anyCall, anyCall, anyOther), 3), 2);
  const seen = new Set();
  fc.assert(
    fc.property(some(some(anyOp, 3), 4), (rounds) => {
      const [ours, checked] = [start(), start()];
      checked.kernel.mustCheckReads = () => true;
      const requests = (primary, op) => op.map((commands) => primary.request(commands));
      for (const ops of rounds) {
        const pipeline = [];
        const expected = [];
        if (ours.machine.due(ours.state) !== null) {
          pipeline.push(ours.dueAfter(5));
          // The timers' runs have the released form, and are applied by the same rules.
          checked.version = 3;
          const due = checked.dueAfter(5);
          checked.version = ours.version;
          expected.push(...checked.commit(due));
          if (decodeCommands(pipeline[0][0].body).value[0].runs?.[0]?.run) seen.add('timer');
        }
        for (const op of ops) {
          pipeline.push(ours.expand(requests(ours, op), pipeline));
          const released = checked.expand(requests(checked, op));
          expect(hasChanges(released)).not.toContain(true);
          expected.push(...checked.commit(released));
        }
        expect(pipeline.flatMap((op) => ours.commit(op))).toEqual(expected);
        expect(stateHash(ours.state)).toBe(stateHash(checked.state));
        for (const each of [...codes(expected), ...pipeline.flatMap(hasChanges)]) seen.add(each);
      }
      const rest = (primary) => [
        primary.state.usedBytes,
        ['sizes', '$indexes', '$tenants'].map((table) => primary.rows(table)),
        primary.effects.map((each) =>
          each.type === 'WriteToLog' ? [each.position, each.table, each.after?.cells] : each,
        ),
      ];
      expect(rest(ours)).toEqual(rest(checked));
    }),
    { seed: 1, numRuns: 50 },
  );
  const rejections = ['ReferenceViolation', 'UniqueViolation', 'CheckViolation', 'QuotaExceeded', 'FunctionRejected'];
  expect([...seen]).toEqual(expect.arrayContaining([true, 'timer', 'DuplicateIdempotencyId', ...rejections]));
  expect(seen).not.toContain('Conflict');
});

describe('retryRejected', () => {
  const keyed = (steps, retryRejected = true) => call('run', steps, { idempotencyId: 'k', retryRejected });
  const team = command('Insert', 'teams', { row: { id: 7, n: 0 } });
  const [refusal, update, join] = [
    [null, 'reject'],
    ['teams', 'increment', { id: 7 }, { n: 1 }],
    ['users', 'insert', { team: 7 }],
  ];

  describe.each(['changes', 'commands'])('in a run that is logged as %s', (form) => {
    test.each([
      ['RowNotFound', update],
      ['ReferenceViolation', join],
    ])('lets a call commit once after %s, within an op and in later ones', (code, step) => {
      const primary = start();
      if (form === 'commands') primary.kernel.mustCheckReads = () => true;
      const [retried, rejected] = [keyed([step]), call('run', [refusal], { idempotencyId: 'l', retryRejected: true })];
      expect(codes(primary.send([retried, rejected]))).toEqual([code, 'FunctionRejected']);
      const results = primary.send([retried, team, retried, retried, { ...run(look), idempotencyId: 'l' }]);
      expect(codes(results)).toEqual([code, 'ok', 'ok', 'ok', 'ok']);
      expect(primary.send([retried, keyed([step], false)])).toEqual([results[2], results[2]]);
      expect(primary.rows('teams').at(-1).n + primary.rows('users').length).toBe(1);
    });
  });

  test('forgets a rejection that only the log finds', () => {
    const primary = start();
    primary.kernel.mustCheckReads = () => true;
    primary.send([team]);
    const op = expand(primary, keyed([update]));
    primary.send([command('Delete', 'teams', { key: { id: 7 } })]);
    expect(codes(primary.commit(op))).toEqual(['RowNotFound']);
    expect(codes(primary.send([team, keyed([update])]))).toEqual(['ok', 'ok']);
  });

  test('keeps the rejection of a call without it', () => {
    const results = start().send([keyed([update], false), team, keyed([update])]);
    expect(codes(results)).toEqual(['RowNotFound', 'ok', 'RowNotFound']);
  });

  test('is refused before protocol version 5, and leaves its key unused', () => {
    const primary = start();
    primary.version = 4;
    expect(primary.send([keyed([bump]), run(bump)])).toMatchObject([
      { code: 'InvalidCommand', message: expect.stringContaining('retryRejected needs protocol version 5') },
      [{}],
    ]);
    primary.version = 5;
    expect(codes(primary.send([keyed([bump])]))).toEqual(['ok']);
    expect(primary.rows('teams')[0].n).toBe(2);
  });
});

test('a rejection shows a key in the order of its columns', () => {
  const primary = start();
  primary.send([command('CreateTable', 'pairs', { columns: { z: 'int', a: 'int' }, primaryKey: ['z', 'a'] })]);
  const insert = run(['pairs', 'insert', { z: 1, a: 2 }]);
  const results = primary.send([insert, insert, run(bump)]);
  expect(codes(results)).toEqual(['ok', 'DuplicateKey', 'ok']);
  expect(results[1].message).toContain('z=1, a=2');
});

test.each([
  [3, 'InvalidCommand'],
  [4, 'ok'],
])("a timer's run is validated by protocol version %i while that is in force", (version, code) => {
  const primary = start();
  primary.send([run([null, 'schedule', 't', { afterMs: 1 }, 'run', [['teams', 'query', {}]]])]);
  primary.version = 3;
  const [request] = primary.dueAfter(5);
  const [fired] = decodeCommands(request.body).value;
  fired.runs[0].transaction.reads[0].query.types = {};
  primary.version = version;
  expect(codes(primary.commit([{ ...request, body: encodeCommands([fired]) }]))).toEqual([code]);
});

describe('the guard', () => {
  /** Runs calls at the right positions, on a fork that has missed these commands. */
  function missing(primary, missed, calls) {
    const op = primary.expand([primary.request(missed.map(() => elsewhere)), primary.request(calls)]);
    const results = codes(primary.commit([primary.request(missed), op[1]]));
    expect(results.splice(0, missed.length)).toEqual(missed.map(() => 'ok'));
    return results;
  }
  const set = (n) => command('Update', 'teams', { key: { id: 1 }, set: { n } });
  const passing = (table) => [
    command('Insert', table, { row: { team: 0 } }),
    command('DeleteWhere', table, { where: {} }),
  ];

  test.each([
    ['a row that changed and changed back', [set(1), set(0)]],
    ['a generated id', passing('users')],
    ['a generated uuid', passing('notes')],
    ['a column', [command('AlterTable', 'teams', { rename: { name: 'title' } })]],
    ['a check', [command('AlterTable', 'teams', { addChecks: { zero: { n: 0 } } })]],
    ['an index', [command('CreateIndex', 'users', { index: 'bios', columns: ['bio'], unique: true })]],
    ['a projection', [{ type: 'DropProjection', tenantId: 1, projection: 'sizes' }]],
    ['a table', [command('DropTable', 'notes', {})]],
    ['a quota', [{ type: 'SetQuota', tenantId: 1, quotaRows: 3 }]],
  ])('fails after %s, and so do the runs that follow', (_, missed) => {
    expect(missing(start(), missed, [run(bump), run(look)])).toEqual(['Conflict', 'Conflict']);
  });

  test("holds after another tenant's write", () => {
    expect(missing(start(), [{ ...elsewhere, message: 2 }], [run(bump), run(look)])).toEqual(['ok', 'ok']);
  });

  test('holds on a replica that has loaded a checkpoint', () => {
    const primary = start();
    for (const version of [3, 4]) {
      primary.version = version;
      const where = { name: { ne: 'É', ignoreCase: true }, n: { lt: 8n } };
      const aggregates = { z: 'count', a: { sum: 'n' } };
      const results = primary.send([
        command('CreateIndex', 'teams', { index: `a${version}`, columns: ['name'], ignoreCase: true }),
        command('CreateProjection', 'teams', { projection: `p${9 - version}`, where, aggregates }),
        command('AlterTable', 'teams', { addChecks: { [`c${9 - version}`]: where } }),
        run([null, 'schedule', 't', { afterMs: 9 }, 'run', []], ['users', 'insert', { team: 0 }]),
      ]);
      expect(codes(results)).toEqual(['ok', 'ok', 'ok', 'ok']);
    }
    const op = expand(primary, run(bump), run(look));
    primary.state = decode(encode(primary.state)).value;
    expect([...hasChanges(op), ...codes(primary.commit(op))]).toEqual([true, true, 'ok', 'ok']);
  });

  test('fails if the log passes over an earlier request', () => {
    const primary = start();
    const [, second] = primary.expand([run(bump), run(look)].map((each) => primary.request([each])));
    expect(codes(primary.commit([primary.request([elsewhere]), second]))).toEqual(['ok', 'Conflict']);
  });

  test('is not used after a write has thrown halfway', () => {
    const primary = start();
    const put = vi.spyOn(ForkedRecords.prototype, 'put').mockImplementationOnce(() => {
      throw new RangeError('Maximum call stack size exceeded');
    });
    const op = expand(primary, run(bump), run(bump));
    put.mockRestore();
    expect(hasChanges(op)).toEqual([true, false]);
    expect(codes(primary.commit(op))).toEqual(['FunctionFailed', 'ok']);
  });

  test('leaves the budget to the log, and returns after a while', () => {
    const primary = start();
    const grow = run(['users', 'insert', { team: 0, bio: 'b'.repeat(200_000) }]);
    primary.send(range(5, () => grow));
    const lower = { type: 'SetBudget', budgetBytes: primary.state.usedBytes + 100_000 };
    expect(missing(primary, [lower], [grow])).toEqual(['Conflict']);
    primary.timestamp += 1_000_000;
    expect(range(2, () => hasChanges(expand(primary, run(bump))))).toEqual([[false], [true]]);
    expect(primary.send([grow])).toMatchObject([{ code: 'QuotaExceeded', scope: 'cluster', at: 'commands[0]' }]);
  });

  test.each([[look], [bump], [['teams', 'query', { where: { n: 0 } }]]])(
    'fails if %j has met damaged memory',
    (step) => {
      const primary = start();
      const row = primary.state.tables.get(namedKey(1, 'teams')).rows.ascend().value;
      const flip = () => (row.memory.bytes[row.locate(1) + 8] ^= 1);
      primary.runner.sandbox = { nowMs: () => 0, run: (work) => (flip(), work(), flip(), 'done') };
      expect(codes(primary.send([run(step)]))).toEqual(['Conflict']);
    },
  );
});

describe('with thousands of wide rows', () => {
  function filled(more = {}) {
    const primary = start();
    const rows = range(700, () => ({ team: 1, bio: 'a'.repeat(1000) }));
    primary.commit(range(3, () => primary.request([command('InsertMany', 'users', { rows, ...more })])));
    return primary;
  }

  test.each([
    ['a small update', ['users', 'updateWhere', {}, { team: 2 }], true, [{ team: 2, n: 2100 }]],
    ['a cascade', ['teams', 'delete', { id: 1 }], true, []],
    ['a rewrite', ['users', 'updateWhere', {}, { team: 0, bio: 'b'.repeat(1000) }], false, [{ team: 0, n: 2100 }]],
  ])('%s fits a request', (_, step, isLoggedAsChanges, sizes) => {
    const primary = filled();
    const op = expand(primary, run(step));
    expect([hasChanges(op), codes(primary.commit(op)), primary.rows('sizes')]).toEqual([
      [isLoggedAsChanges],
      ['ok'],
      sizes,
    ]);
  });

  test('the log repeats a search that is too long to hash, and so finds damage beyond the hashed rows', () => {
    const primary = filled();
    const search = ['users', 'query', { where: { bio: { prefix: 'c' } } }];
    const calls = [run(search, bump), run(search, [null, 'reject']), run(look)];
    const op = expand(primary, ...calls);
    expect(hasChanges(op)).toEqual([false, false, true]);
    expect(codes(primary.commit(op))).toEqual(['ok', 'FunctionRejected', 'ok']);
    const row = primary.state.tables.get(namedKey(1, 'users')).rows.descend().value;
    const flip = () => (row.memory.bytes[row.locate(2) + 5] ^= 2);
    primary.runner.sandbox = { nowMs: () => 0, run: (work) => (flip(), work(), flip(), 'done') };
    expect(codes(primary.send(calls.slice(1)))).toEqual(['Conflict', 'ok']);
  });

  test('reads are checked one by one during a build', () => {
    const primary = filled();
    const op = expand(primary, run(bump), command('CreateIndex', 'users', { index: 'i', columns: ['id'] }), run(bump));
    expect([hasChanges(op), codes(primary.commit(op))]).toEqual([
      [true, false, false],
      ['ok', 'ok', 'ok'],
    ]);
    expect(hasChanges(expand(primary, run(bump)))).toEqual([false]);
  });

  test('a backlog of expiries causes no conflict for a timer or a call', () => {
    const primary = filled({ ttlMs: 1 });
    primary.send([run([null, 'schedule', 't', { afterMs: 2 }, 'run', [bump]])]);
    const due = primary.dueAfter(5);
    const op = primary.expand([primary.request([run(look)])], [due]);
    primary.commit(due);
    expect([hasChanges(op), primary.commit(op)]).toMatchObject([[true], [[{ n: 1 }]]]);
    expect(primary.rows('sizes')[0].n).toSatisfy((n) => n > 0 && n < 2100);
  });
});

describe('a logged body', () => {
  const calls = [
    run(bump, ['users', 'insert', { team: 1, bio: 'é' }, { ttlMs: 9 }], ['teams', 'delete', { id: 1 }]),
    elsewhere,
    call(
      'run',
      [
        ['notes', 'insert', {}],
        [null, 'send', 'inbox', 1],
      ],
      { idempotencyId: 'k' },
    ),
    call('run', [['teams', 'insert', { id: 0, n: 0 }]], { idempotencyId: 'l' }),
    run([null, 'schedule', 't', { afterMs: 1 }, 'run', []]),
  ];

  test('cannot come from a client, and is neither made nor read under protocol version 3', () => {
    const primary = start();
    const op = expand(primary, ...calls);
    const withRun = { type: 'Transaction', tenantId: 1, result: '', run: { position: 9, digest: null, changes: null } };
    for (const body of [op[0].body, encodeCommands([withRun])])
      expect(primary.machine.admit(body, 'new').ok).toBe(false);
    primary.version = 3;
    expect(codes(primary.commit(op))).toEqual(['InvalidCommand']);
    expect(decodeCommands(expand(primary, run(look))[0].body).value).toMatchObject([{ reads: [{ table: 'teams' }] }]);
  });

  test('can be shown and cut', () => {
    const primary = start();
    const [request] = expand(primary, ...calls);
    expect(decodeCommands(request.body).value[0]).toMatchObject({
      type: 'Transaction',
      commands: [{ type: 'Increment' }, { type: 'Insert' }, { type: 'Delete' }],
      changed: ['teams', 'users'].map((table) => ({ table, written: 1, deleted: 1 })),
    });
    expect(codes(primary.commit([{ ...request, body: cutCommands(request.body, 2) }]))).toEqual(['ok', 'ok']);
  });

  test('never throws or spoils the state, however it is damaged', () => {
    const primary = start();
    const [request] = expand(primary, ...calls);
    const { machine, state, timestamp, version } = primary;
    const place = fc.noBias(fc.nat(request.body.length - 1));
    const edits = fc.array(fc.tuple(place, fc.oneof(fc.nat(9), fc.nat(255))), { minLength: 1, maxLength: 3 });
    fc.assert(
      fc.property(edits, fc.option(place, { freq: 2, nil: undefined }), (changes, end) => {
        const body = request.body.slice(0, end);
        for (const [at, byte] of changes) body[at] = byte;
        decodeCommands(body);
        cutCommands(body, 2);
        const applied = machine.apply(state, { ...request, body, op: state.op + 1, timestamp, version });
        expect(recomputeStateHash(applied.state)).toBe(stateHash(applied.state));
      }),
      { seed: 1, numRuns: 2000 },
    );
  });
});
