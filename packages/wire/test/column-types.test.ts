import { sha256Hasher } from '@kimberlite/base';
import { expect, it } from 'vitest';
import { decodeChanges, encodeChanges } from '../src/client/changes.ts';
import {
  decodeOutcomes,
  decodeQueryAnswer,
  encodeCommands,
  encodeCompactGet,
  encodeShapedCommand,
  joinCommands,
} from '../src/index.ts';
import { applyBody, machine, withTables } from './compact-calls.ts';

const at = { tenantId: 1, table: 'accounts' } as const;
const id = '0199f1c2-7b3e-7a41-9c55-3f0d2e8b6a17';
const row = { id, balance: '10' };
const create = { type: 'CreateTable', ...at, columns: { id: 'uuid', balance: 'decimal' }, primaryKey: ['id'] } as const;

const accounts = () => applyBody(withTables(), encodeCommands([create, { type: 'Insert', ...at, row }]), 3).state;

function codesOf(applied: ReturnType<typeof applyBody>) {
  const outcomes = decodeOutcomes(machine.restoreReply(applied.storedReply ?? applied.reply)).value;
  return outcomes.map((outcome) => outcome.error?.code ?? 'ok');
}

it('a prepared guard compares each call’s operands by value', () => {
  const guarded = (balance: object) =>
    encodeShapedCommand({
      type: 'Increment',
      ...at,
      key: { id: id.toUpperCase() },
      add: { balance: '0.0' },
      where: { balance, id: id.toUpperCase() },
    });
  const calls = [
    ...['9', '100', 9.5, '10.00', 11n, '-20', 'ten', null].map((gte) => guarded({ gte })),
    ...[
      ['1', '10.0'],
      [1, 100],
      [10, '2'],
    ].map((values) => guarded({ in: values })),
  ];
  const failed = 'PreconditionFailed';
  expect(codesOf(applyBody(accounts(), joinCommands(calls), 3))).toEqual([
    ...['ok', failed, 'ok', 'ok', failed, 'ok', 'TypeMismatch', 'ok'],
    ...['ok', failed, 'ok'],
  ]);
});

it('compact answers and changes name only types that released clients know', () => {
  const types = { id: 'text', balance: 'text' };
  const answer = decodeQueryAnswer(machine.query(accounts(), encodeCompactGet(1, 'accounts', { id }, undefined)));
  expect(answer.value.value).toMatchObject({ rows: [row], types });
  const columns = Object.entries(create.columns).map(([name, type]) => ({ name, type, nullable: false }));
  const change = {
    position: 1,
    timestamp: 1,
    session: 1,
    table: 't',
    change: 'insert',
    before: null,
    after: row,
  } as const;
  expect(decodeChanges(encodeChanges([{ ...change, columns }])).value).toEqual([{ ...change, types }]);
});

it('an admitted table with the new types is rejected while protocol version 2 is in force', () => {
  const body = new Uint8Array(encodeCommands([create]));
  const state = withTables();
  expect(machine.admit(body, sha256Hasher(body)).ok).toBe(true);
  expect(codesOf(applyBody(state, body, 2))).toEqual(['InvalidCommand']);
});
