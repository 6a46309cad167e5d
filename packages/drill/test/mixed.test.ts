import type { ChangeBatch, RowChange } from '@kimberlite/client';
import { describe, expect, it } from 'vitest';
import { ChangeChecker } from '../src/mixed/change-checker.ts';
import { ExpiryRecord } from '../src/mixed/expiries.ts';
import { Findings, type KindVerdict } from '../src/mixed/findings.ts';
import { TenureRecord } from '../src/mixed/locks.ts';
import { accountsCount, type Bank, balanceOfAll, type Transfer, TransferRecord } from '../src/mixed/transfers.ts';

// What clients were told, written by hand, with the verdict that each kind must give.

const passes = (verdict: KindVerdict): void => expect(verdict).toMatchObject({ violations: 0, problems: [] });

const fails = (verdict: KindVerdict, problem: RegExp): void => {
  expect(verdict.problems.join('\n')).toMatch(problem);
  expect(verdict.violations).toBe(verdict.problems.length);
};

describe('transactions', () => {
  const balance = balanceOfAll / accountsCount;
  const transfer: Transfer = { id: 1, source: 0, target: 1, amount: 5 };
  const bank = (ledger: readonly Transfer[], changed: readonly (readonly [number, number])[]): Bank => ({
    balances: new Map([...Array.from({ length: accountsCount }, (_, id) => [id, balance] as const), ...changed]),
    ledger: new Map(ledger.map((each) => [each.id, each])),
  });
  const moved = bank(
    [transfer],
    [
      [0, balance - 5],
      [1, balance + 5],
    ],
  );
  const record = (outcome: 'ok' | 'not-applied' | 'unknown', sum = balanceOfAll): TransferRecord => {
    const told = new TransferRecord();
    told.settled({ id: 2, source: 0, target: 0, amount: 0 }, 'ok');
    told.settled(transfer, outcome);
    told.summed('a query', sum);
    return told;
  };
  const own: Transfer = { id: 2, source: 0, target: 0, amount: 0 };
  const withOwn = ({ balances, ledger }: Bank): Bank => ({ balances, ledger: new Map([...ledger, [2, own]]) });

  it('keep the sum', () => {
    passes(record('ok').judge(withOwn(moved)));
    passes(record('unknown').judge(withOwn(moved)));
    passes(record('unknown').judge(withOwn(bank([], []))));
    passes(record('not-applied').judge(withOwn(bank([], []))));
    passes(record('ok').judge(null));
  });

  it.each([
    ['a sum that nobody may see', 'ok', moved, balanceOfAll - 5, /a query saw 7995 in all accounts/],
    ['one that was acknowledged and is gone', 'ok', bank([], []), balanceOfAll, /transfer 1 was acknowledged/],
    ['one that was refused and is there', 'not-applied', moved, balanceOfAll, /transfer 1 was refused but took effect/],
    ['half of one', 'unknown', bank([transfer], [[0, balance - 5]]), balanceOfAll, /account 1 has 1000, but .* 1005/],
    ['an account more', 'unknown', bank([], [[99, 0]]), balanceOfAll, /there are 9 accounts/],
  ] as const)('are broken by %s', (_name, outcome, found, sum, problem) => {
    fails(record(outcome, sum).judge(withOwn(found)), problem);
  });

  it('fail the verdict if the drill ran none', () => {
    fails(new TransferRecord().judge(null), /"transfers" count is 0, .*\n.*"sums" count is 0/);
  });
});

const change = (position: number, before: number | null, after: number | null, more: Partial<RowChange> = {}) => {
  const row = (value: number | null) => (value === null ? null : { name: 'r1', value });
  const kind = before === null ? 'insert' : after === null ? 'delete' : 'update';
  const what = { position, timestamp: position, session: 1, table: 'registers', change: kind } as const;
  return { ...what, before: row(before), after: row(after), ...more };
};
const batch = (...changes: RowChange[]): ChangeBatch => ({ position: changes.at(-1)?.position ?? 0, changes });

describe('watches', () => {
  const judge = (batches: readonly ChangeBatch[], version: number | null): KindVerdict => {
    const findings = new Findings('watches');
    const checker = new ChangeChecker('a watcher', findings);
    for (const each of batches) checker.take(each);
    const call = { client: 1, key: 'r1', invokedAt: 0, returnedAt: 1, outcome: 'ok' } as const;
    checker.end(
      [
        { ...call, kind: 'write', value: 7, position: 3 },
        { ...call, kind: 'read', value: 8 },
      ],
      new Map(version === null ? [] : [['registers r1', version]]),
      new Set(['registers']),
    );
    return findings.verdict({}, []);
  };
  const first = batch(change(3, null, 7));
  const second = batch(change(5, 7, 8));

  it('deliver every change once and in order', () => {
    passes(judge([first, { position: 4, changes: [] }, second], 5));
    passes(judge([batch(change(3, null, 7), change(5, 7, 8))], 5));
    passes(judge([first, batch(change(5, 7, null))], null));
  });

  it.each([
    ['a batch that comes twice', [first, first, second], 5, /position 3 after 3/],
    [
      'changes in another order',
      [{ position: 5, changes: [change(5, 7, 8), change(3, null, 7)] }],
      5,
      /position 3 after 5/,
    ],
    ['a change left out in the middle', [first, batch(change(6, 8, 9))], 6, /previous value .* as .*8.*, expected .*7/],
    ['a change left out at the end', [first], 5, /last saw .* at position 3, but it was written at 5/],
    ['a row that is not there', [first], null, /row is missing/],
    [
      'a write that was acknowledged otherwise',
      [batch(change(3, null, 6))],
      3,
      /missed the change of r1 to 7 at position 3/,
    ],
    [
      'a position before its changes',
      [{ position: 3, changes: second.changes }],
      null,
      /position 5 after 0, in a batch ending at 3/,
    ],
  ])('are broken by %s', (_name, batches, version, problem) => {
    expect(judge(batches, version).problems.join('\n')).toMatch(problem);
  });

  it('are broken by half a transaction', () => {
    const findings = new Findings('watches');
    const checker = new ChangeChecker('a watcher', findings);
    const account = (id: number, balance: number) => ({ id, balance });
    const opened = Array.from({ length: accountsCount }, (_, id) =>
      change(1, null, null, { table: 'accounts', after: account(id, balanceOfAll / accountsCount) }),
    );
    checker.take(batch(...opened));
    passes(findings.verdict({}, []));
    const half = change(2, null, null, { table: 'accounts', before: account(0, 1000), after: account(0, 995) });
    checker.take(batch(half));
    fails(findings.verdict({}, []), /saw 7995 in all accounts at position 2/);
  });
});

describe('timers', () => {
  const row = (ttlMs: number) => ({ id: 1, ttlMs });
  const inserted = change(1, null, null, { table: 'timers', timestamp: 1_000_000, after: row(10) });
  const prolonged = change(2, null, null, { table: 'timers', timestamp: 1_005_000, before: row(10), after: row(20) });
  const expired = (timestamp: number): RowChange =>
    change(3, null, null, { table: 'timers', timestamp, before: row(10), change: 'expire' });
  const judge = (changes: readonly RowChange[], isOver = true): KindVerdict => {
    const record = new ExpiryRecord();
    record.inserted(1);
    for (const each of changes) record.told(each);
    return record.judge(isOver);
  };

  it('fire once, and not early', () => {
    passes(judge([inserted, expired(1_010_000)]));
    passes(judge([inserted, prolonged, expired(1_031_000)]));
    expect(judge([inserted, prolonged, expired(1_031_000)]).seen).toEqual({ expired: 1, latestMs: 6 });
  });

  it.each([
    ['one that fires early', [inserted, expired(1_009_000)], /row 1 expired 1 ms early/],
    ['one that forgets its new time', [inserted, prolonged, expired(1_012_000)], /expired 13 ms early/],
    ['one that fires twice', [inserted, expired(1_010_000), expired(1_010_000)], /row 1 expired but did not exist/],
    ['one that does not fire', [inserted], /row 1 has not expired/],
    ['a row that was acknowledged and never seen', [], /row 1 was acknowledged but never seen/],
    [
      'a row that goes otherwise',
      [inserted, { ...expired(0), change: 'delete' } as const],
      /row 1 was removed by a delete/,
    ],
  ])('are broken by %s', (_name, changes, problem) => {
    expect(judge(changes).problems.join('\n')).toMatch(problem);
  });

  it('do not fail if the drill did not wait for them', () => {
    const { problems } = judge([inserted], false);
    expect(problems).toEqual([expect.stringContaining('nothing was checked')]);
  });
});

describe('locks', () => {
  const judge = (play: (record: TenureRecord) => void): KindVerdict => {
    const record = new TenureRecord();
    play(record);
    return record.judge();
  };

  it('have one holder after the other, with rising tokens', () => {
    const verdict = judge((record) => {
      record.taken('a', 1);
      record.taken('b', 2);
      record.ended('a', 1, 'released');
      record.taken('a', 3);
      record.ended('a', 3, 'lost');
      record.taken('a', 9);
    });
    passes(verdict);
    expect(verdict.seen).toEqual({ holders: 4, lost: 1 });
  });

  it('are broken by two holders', () => {
    const two = judge((record) => {
      record.taken('a', 1);
      record.taken('a', 2);
    });
    fails(two, /"a" has two holders, with the tokens 1 and 2/);
  });

  it('are broken by a token that does not rise', () => {
    const same = judge((record) => {
      record.taken('a', 2);
      record.ended('a', 2, 'released');
      record.taken('a', 2);
    });
    fails(same, /"a" was granted with token 2 after 2/);
  });
});
