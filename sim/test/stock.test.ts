import { expect, test } from 'vitest';
import type { LedgerEntry } from '../src/checkers/ledger.ts';
import { predict, predictAnswer } from '../src/checkers/stock-model.ts';
import { stock } from '../src/checkers/stock.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';
import type { StockCall } from '../src/workloads/stock.ts';

const table = 'stock';
const row = (id: number, fields = {}) => ({
  id,
  count: 0,
  shelf: null,
  code: null,
  weight: null,
  meta: null,
  ...fields,
});

test('the model rejects a transaction at its first failing part, and keeps no write or message of it', () => {
  const before = [row(1, { code: 7 })];
  const commands = [
    { type: 'Publish', message: 1 },
    { type: 'Increment', key: { id: 1 }, add: { count: 1 } },
    { type: 'InsertMany', rows: [row(2), row(3, { code: 7 }), row(1)] },
  ];
  expect(predict(before, { type: 'Transaction', commands }, 5)).toEqual({
    verdict: { code: 'UniqueViolation', at: 'commands[2].rows[1]' },
    rows: before,
    changes: [],
    messages: [],
  });
});

test.each([
  [{ shelf: { lt: 'a' } }, [1, 2]],
  [{ shelf: { in: [null, 'a1'] } }, [1, 3]],
  [{ shelf: { prefix: 'a' } }, [3]],
  [{ not: { shelf: null }, 'meta.size': { ne: 2 } }, [2]],
])('in the model, %j matches the rows %j', (where, ids) => {
  const rows = [row(1), row(2, { shelf: '', meta: [2] }), row(3, { shelf: 'a1', meta: { size: 2 } })];
  expect(predictAnswer(rows, { where }).map(({ id }) => id)).toEqual(ids);
});

const remove = (id: number) => ({ type: 'Delete', table, key: { id } });
const rejected = (code: string) => ({ ok: false, position: 1, error: { code } });

/** The failures for this call, if the log holds only a rejected delete from the empty table. */
function judge(call: object): readonly string[] {
  const failures: string[] = [];
  const entry = {
    position: 1,
    commands: [remove(1)],
    outcomes: [rejected('RowNotFound')],
    effects: [],
  } as unknown as LedgerEntry;
  const checker = stock({ onEntry: (listener) => listener(entry) }, (kind) => void failures.push(kind));
  checker.stockAnswered?.(call as StockCall);
  return [...new Set(failures)];
}

test('the checker compares the log with what the client sent and received', () => {
  const sent = (command: object, code: string) => judge({ type: 'command', command, outcome: rejected(code) });
  expect(sent(remove(1), 'RowNotFound')).toEqual([]);
  expect(sent(remove(1), 'DuplicateKey')).toEqual(['writes']);
  expect(sent({ type: 'Insert', table, row: row(1) }, 'RowNotFound')).toEqual(['writes']);
});

test('the checker notices an answer that is too old, has wrong rows or comes from no executed state', () => {
  const level = { type: 'at-least', position: 1 };
  const read = (position: number, rows: readonly object[]) =>
    judge({ type: 'query', query: {}, level, answer: { position, rows } });
  expect(read(1, [])).toEqual([]);
  expect(read(0, [])).toEqual(['at-least']);
  expect(read(1, [row(1)])).toEqual(['queries']);
  expect(read(2, [])).toEqual(['queries']);
});

test.each([{}, { searchRate: 0.4 }])(
  'the stock table matches its model through crashes and checkpoints: %j',
  (more) => {
    const workload = {
      keys: 4,
      window: 2,
      thinkUs: 30_000,
      plenty: 200,
      readRate: 0.1,
      sharedRate: 0,
      stockRate: 0.7,
      ...more,
    };
    const plan = { clients: ['sdk', 'plain', 'sdk'] as const, workload, checkpointInterval: 16, watchers: 1 };
    const { failure } = runSeed(1, { nodes: 3, seconds: 2, faults: ['crash'], plan }, platformHasher);
    expect(failure).toBeNull();
  },
);
