import { concatBytes } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyBatch,
  type Effect,
  encode,
  initialState,
  type KernelState,
  type Outcome,
  recomputeStateHash,
  stateHash,
  validate,
} from '../src/index.ts';
import { accept, commands, committed } from './arbitrary.ts';

const accounts: readonly unknown[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'bank' },
  {
    type: 'CreateTable',
    tenantId: 1,
    table: 'accounts',
    columns: { id: 'int', owner: 'text?', balance: 'int' },
    primaryKey: ['id'],
  },
  { type: 'CreateIndex', tenantId: 1, table: 'accounts', index: 'by_owner', columns: ['owner'], unique: true },
  { type: 'Insert', tenantId: 1, table: 'accounts', row: { id: 1, owner: 'ada', balance: 10 } },
  { type: 'Insert', tenantId: 1, table: 'accounts', row: { id: 2, owner: 'bob', balance: 5 } },
];

function run(state: KernelState, raw: readonly unknown[]) {
  return applyBatch(state, committed(state, raw.map(accept)));
}

const opened = (): KernelState => run(initialState(), accounts).state;

/** The state's content, without its position in the log. */
const content = (state: KernelState): string =>
  Buffer.from(concatBytes(encode({ ...state, position: 0, op: 0, timestamp: 0 }))).toString('hex');

const table = 'accounts';
const transfer = (amount: number, rest: object = {}) => ({
  type: 'Transaction',
  tenantId: 1,
  if: [{ table, key: { id: 1 }, where: { balance: { gte: amount } } }],
  commands: [
    { type: 'Update', table, key: { id: 1 }, set: { balance: 10 - amount } },
    { type: 'Update', table, key: { id: 2 }, set: { balance: 5 + amount } },
  ],
  ...rest,
});

const only = (outcomes: readonly Outcome[]): Outcome => {
  expect(outcomes).toHaveLength(1);
  return outcomes[0] as Outcome;
};

test('a rollback restores the table, index, tenant and history that earlier commands of its batch changed', () => {
  const insert = (id: number) => ({ type: 'Insert', table, row: { id, owner: `owner ${id}`, balance: 0 } });
  const inserts = (...ids: number[]) => ({ type: 'Transaction', tenantId: 1, commands: ids.map(insert) });
  const before = opened();
  const held = content(before);
  const together = run(before, [inserts(3, 4), inserts(5, 6), inserts(7, 8, 3), inserts(9, 4), inserts(7, 9)]);
  expect(together.outcomes.map(({ ok }) => ok)).toEqual([true, true, false, false, true]);
  const duplicate = { ...insert(3), tenantId: 1 };
  const { state } = run(opened(), [inserts(3, 4), inserts(5, 6), duplicate, duplicate, inserts(7, 9)]);
  expect(content(together.state)).toBe(content(state));
  expect(stateHash(together.state)).toBe(recomputeStateHash(state));
  expect(together.state.indexes.ascend().value.entries.size).toBe(8);
  expect(together.state.tenants.ascend().value.rows).toBe(8);
  expect(content(before)).toBe(held);
});

test('all commands take effect at one position, with one row change each and one notification', () => {
  const before = opened();
  const { state, outcomes, effects } = run(before, [transfer(7)]);
  const position = before.position + 1;
  expect(only(outcomes)).toMatchObject({ ok: true, position, result: { results: [null, null] } });
  const seen = (effects[0] as readonly Effect[]).map((effect) =>
    effect.type === 'WriteToLog'
      ? [effect.position, effect.session, effect.after?.version, effect.after?.cells[2]]
      : effect.type,
  );
  expect(seen).toEqual([[position, 7, position, 3], [position, 7, position, 12], 'NotifyClient']);
  expect(state.position).toBe(position);
});

test('a command sees the writes of earlier ones, and returns its own result', () => {
  const { outcomes } = run(opened(), [
    {
      type: 'Transaction',
      tenantId: 1,
      commands: [
        { type: 'Delete', table, key: { id: 2 } },
        { type: 'Upsert', table, row: { id: 3, owner: 'bob', balance: 0 } },
        { type: 'Upsert', table, row: { id: 3, owner: 'bob', balance: 1 }, ifVersion: accounts.length + 1 },
      ],
    },
  ]);
  expect(only(outcomes)).toMatchObject({
    ok: true,
    result: { results: [null, { inserted: true }, { inserted: false }] },
  });
});

test.each<[string, unknown, object]>([
  ['a guard whose condition fails', transfer(11), { code: 'PreconditionFailed', at: 'if[0]', actualVersion: 4 }],
  [
    'a row that must not exist',
    transfer(1, { if: [{ table, key: { id: 2 }, exists: false }] }),
    { code: 'PreconditionFailed', at: 'if[0]', expectedVersion: 0, actualVersion: 6 },
  ],
  [
    'a row that must exist',
    transfer(1, {
      if: [
        { table, key: { id: 1 } },
        { table, key: { id: 9 } },
      ],
    }),
    { code: 'PreconditionFailed', at: 'if[1]', expectedVersion: null, actualVersion: 0 },
  ],
  [
    'a row at another version',
    transfer(1, { if: [{ table, key: { id: 1 }, version: 5 }] }),
    { code: 'PreconditionFailed', at: 'if[0]', expectedVersion: 5, actualVersion: 4 },
  ],
  [
    'the last command, after changes of rows and indexes',
    {
      type: 'Transaction',
      tenantId: 1,
      commands: [
        { type: 'Delete', table, key: { id: 2 } },
        { type: 'Update', table, key: { id: 1 }, set: { owner: 'bob' } },
        { type: 'Insert', table, row: { id: 3, owner: 'bob', balance: 0 } },
      ],
    },
    { code: 'UniqueViolation', at: 'commands[2]' },
  ],
])('%s is named in the rejection, and nothing changes', (_, command, error) => {
  const before = opened();
  // In the middle of a batch, where tree nodes are changed in place before and after it.
  const touch = { type: 'Update', tenantId: 1, table, key: { id: 2 }, set: { balance: 6 } };
  const { state, outcomes, effects } = run(before, [touch, command, touch]);
  const without = run(before, [touch, { type: 'Delete', tenantId: 1, table, key: { id: 99 } }, touch]);
  expect(outcomes[1]).toMatchObject({ ok: false, error });
  expect(effects[1]).toHaveLength(1);
  expect(content(state)).toBe(content(without.state));
  expect(stateHash(state)).toBe(recomputeStateHash(state));
});

test('an idempotency id covers the whole transaction', () => {
  const command = transfer(7, { idempotencyId: 'once' });
  const { state, outcomes } = run(opened(), [command, command]);
  expect(outcomes[1]).toEqual({ ...outcomes[0], isReplay: true });
  expect(stateHash(state)).toBe(recomputeStateHash(state));
});

test.each<[string, object, string]>([
  ['a command about schemas', { commands: [{ type: 'DropTable', table }] }, 'commands[0]: type'],
  ['another tenant', { commands: [{ type: 'Delete', tenantId: 2, table, key: { id: 1 } }] }, 'commands[0]: tenantId'],
  ['an id of its own', { commands: [{ type: 'Delete', table, key: { id: 1 }, idempotencyId: 'x' }] }, 'idempotencyId'],
  ['no commands', { commands: [] }, 'commands: must be a list of 1 to 256'],
  [
    'a condition on a row that must not exist',
    { if: [{ table, key: { id: 1 }, exists: false, version: 2 }] },
    'if[0]: exists',
  ],
  ['a misspelt condition', { if: [{ table, key: { id: 1 }, wher: {} }] }, 'if[0]: wher'],
])('validation refuses %s', (_, members, message) => {
  const result = validate(transfer(1, members));
  expect(result.ok ? '' : result.error.message).toContain(message);
});

test('any transaction changes nothing if rejected, and records one change per row otherwise', () => {
  let rejected = 0;
  fc.assert(
    fc.property(commands(40), (list) => {
      let state = initialState();
      for (const command of list) {
        const next = applyBatch(state, committed(state, [command]));
        const outcome = only(next.outcomes);
        if (command.type === 'Transaction' && outcome.ok && !outcome.isReplay && command.result === undefined) {
          const changes = next.effects[0]?.filter(({ type }) => type === 'WriteToLog');
          const { results } = outcome.result as { results: readonly ({ count?: number } | null)[] };
          expect(results).toHaveLength(command.commands.length);
          const writes = results.filter((_, i) => 'table' in (command.commands[i] ?? {}));
          expect(changes).toHaveLength(writes.reduce((rows, result) => rows + (result?.count ?? 1), 0));
        }
        if (command.type === 'Transaction' && !outcome.ok && command.idempotencyId === undefined) {
          rejected++;
          expect(content(next.state)).toBe(content(state));
          expect(next.state.usedBytes).toBe(state.usedBytes);
        }
        state = next.state;
      }
      expect(stateHash(state)).toBe(recomputeStateHash(state));
    }),
    { numRuns: 60 },
  );
  expect(rejected).toBeGreaterThan(50);
});
