import type { Caller } from '@kimberlite/base';
import { decodeQueryAnswer, packStable } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { defineMachine } from '../src/index.ts';
import { TestReplica, unwrap } from './replica.ts';

const limited = (_state: number, _input: unknown, limit = 10): number => limit;
const paged = (_state: number, _from = 0, limit = 20): number => limit;
const mine = (_state: number, _filter = {}, { caller }) => caller.id;

const replica = new TestReplica(
  defineMachine({
    name: 'test',
    version: 1,
    initial: () => 0,
    commands: {},
    apply: (state) => ({ state }),
    queries: { me: (_state, _input, { caller }) => caller.id, limited, paged, mine },
  }),
).propose();

function ask(name: string, claimed: unknown, caller?: Caller): unknown {
  const { machine, state } = replica;
  const present = { state, caller, sessions: () => [], latestUs: () => 0, examined: () => {} };
  const body = packStable({ type: 'Ask', name, input: null, ...(claimed !== undefined && { caller: claimed }) });
  return JSON.parse(String(unwrap(unwrap(decodeQueryAnswer(machine.query(state, body, present)))).rows[0]?.['json']));
}

const grant = { role: 'read', tenantId: 'all', tables: null } as const;
const holder = { ...grant, issuer: null, tokenId: null, issuedAtMs: 0, expiresAtMs: 1 };

test.each([
  { subject: 'ada', claimed: 'ada', id: 'ada' },
  { subject: 'ada', claimed: 'bob', id: 'ada' },
  { subject: 'ada', claimed: 'anonymous:1', id: 'ada' },
  { subject: 'ada', claimed: undefined, id: 'ada' },
  { subject: null, claimed: 'anonymous:1', id: 'anonymous:1' },
  { subject: null, claimed: 'bob', id: 'anonymous:' },
  { subject: null, claimed: undefined, id: 'anonymous:' },
])('with a token for $subject, a query that claims $claimed comes from $id', ({ subject, claimed, id }) => {
  expect(ask('me', claimed, { ...holder, subject })).toBe(id);
});

test('without a token, a query comes from the id that it claims, if that is valid', () => {
  expect(['bob', undefined, 7, ''].map((claimed) => ask('me', claimed))).toEqual([
    'bob',
    ...Array(3).fill('anonymous:'),
  ]);
});

test("a query's own third parameter keeps its default", () => {
  expect(['limited', 'paged', 'mine'].map((name) => ask(name, 'ada'))).toEqual([10, 20, 'ada']);
});
