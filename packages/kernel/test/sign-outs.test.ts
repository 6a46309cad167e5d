import { sessionTokenMsMax } from '@kimberlite/base';
import { revocationGraceUs, revocationsMax } from '@kimberlite/language';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { validateInVersion } from '../../language/src/validation/validate.ts';
import {
  isSignedOut,
  recomputeStateHash,
  signOutsBetween,
  signOutsOf,
  stateHash,
  withLaterSignOuts,
} from '../src/index.ts';
import { Copying, newSource, Side, valuesOf } from './move-copy/copying.ts';

const isOut = ({ state }, token) =>
  isSignedOut(state, { claims: '{}', tenantId: 1, subject: null, session: null, issuedAtMs: 0, ...token });
const namesOf = (length, prefix) => Array.from({ length }, (_, i) => `${prefix}-${i}`);

test("a sign-out covers a subject's earlier tokens and all of a session, in one tenant", () => {
  const side = newSource();
  for (const at of [5_000, 1_000]) side.do('SignOut', { subject: 'ada', at });
  side.do('SignOut', { sessions: ['tab'] });
  for (const token of [
    { subject: 'ada', issuedAtMs: 5 },
    { session: 'tab', issuedAtMs: 1e12 },
  ])
    expect([1, 2, null].map((tenantId) => isOut(side, { tenantId, ...token }))).toEqual([true, false, false]);
  for (const token of [{ subject: 'ada', issuedAtMs: 6 }, { subject: 'tab' }, { session: 'ada' }])
    expect(isOut(side, token)).toBe(false);
});

test.each([
  { type: 'SetQuota', tenantId: 1, quotaBytes: 1 },
  { type: 'SetQuota', tenantId: 1, quotaRows: 0 },
  { type: 'SetBudget', budgetBytes: 1 },
])('after %j, a sign-out may use what its transaction has freed, and no more', (limit) => {
  const [side, table] = [newSource(), 'logins'];
  const columns = [
    { name: 'id', type: 'int' },
    { name: 'agent', type: 'text' },
  ];
  const rowOf = (id) => ({ id, agent: 'a'.repeat(100) });
  side.do('CreateTable', { table, columns, primaryKey: ['id'] });
  side.do('Insert', { table, row: rowOf(1) });
  side.apply(limit);
  const remove = { type: 'Delete', table, key: { id: 1 } };
  const insert = { type: 'Insert', table, row: rowOf(2) };
  const signOut = { type: 'SignOut', sessions: ['tab'] };
  const transact = (...commands) => side.do('Transaction', { commands });
  for (const commands of [[signOut], [remove, insert], [remove, signOut, insert]])
    expect(() => transact(...commands)).toThrow(/SetQuota|SetBudget/);
  side.version = 5;
  expect(() => transact(remove, signOut)).toThrow(/SetQuota|SetBudget/);
  side.version = 6;
  transact(remove, signOut);
  expect(isOut(side, { session: 'tab' })).toBe(true);
  expect(recomputeStateHash(side.state)).toBe(stateHash(side.state));
});

test('random transactions never grow a full tenant, and always end a session', () => {
  const table = 'logins';
  const id = fc.integer({ min: 1, max: 12 });
  const remove = (each) => ({ type: 'Delete', table, key: { id: each } });
  const signOut = (...ids) => ({ type: 'SignOut', sessions: ids.map((each) => `tab-${each}`) });
  const row = fc.record({ id, agent: fc.nat(600).map((length) => 'a'.repeat(length)) });
  const part = fc.oneof(
    id.map(remove),
    fc.uniqueArray(id, { minLength: 1, maxLength: 3 }).map((ids) => signOut(...ids)),
    row.map((each) => ({ type: 'Upsert', table, row: each })),
    fc.array(row, { minLength: 1, maxLength: 3 }).map((rows) => ({
      type: 'InsertMany',
      table,
      rows: rows.map((each) => ({ ...each, id: each.id + 12 })),
    })),
  );
  const limits = fc.constantFrom(
    ['usedBytes', { type: 'SetQuota', tenantId: 1, quotaBytes: 1 }],
    ['rows', { type: 'SetQuota', tenantId: 1, quotaRows: 0 }],
    ['usedBytes', { type: 'SetBudget', budgetBytes: 1 }],
  );
  const transactions = fc.array(fc.tuple(id, fc.array(part, { maxLength: 4 })), { minLength: 6 });
  const property = fc.property(limits, transactions, ([measure, limit], list) => {
    const side = newSource();
    side.create(table, { agent: 'text' });
    side.do('CreateIndex', { table, index: 'by_agent', columns: ['agent'] });
    side.fill(table, 13, () => ({ agent: 'a'.repeat(200) }), 0);
    // The table of sign-outs is exempt.
    side.do('SignOut', { subject: 'ada' });
    side.apply(limit);
    const size = () => valuesOf(side.state.tenants)[0][measure];
    for (const [first, rest] of list) {
      const before = size();
      const commands = [remove(first), signOut(first), ...rest];
      if (side.try({ type: 'Transaction', tenantId: 1, commands }).ok) expect(size()).toBeLessThanOrEqual(before);
      else expect(size()).toBe(before);
    }
    side.do('Transaction', { commands: [remove(0), signOut(0)] });
    expect(isOut(side, { session: 'tab-0' })).toBe(true);
    side.check();
  });
  fc.assert(property, { seed: 1, numRuns: 100, endOnFailure: true });
});

test('it needs protocol version 5 and valid names', () => {
  const isValid = (members, version = 5) => validateInVersion({ type: 'SignOut', tenantId: 1, ...members }, version).ok;
  expect([4, 5].map((version) => isValid({ subject: 'a' }, version))).toEqual([false, true]);
  const wrong = [{}, { subject: '' }, { subject: 'a', sessions: [] }, { subject: 'a', ttlMs: -1 }];
  for (const sessions of ['a', [null], ['a'.repeat(257)], namesOf(1_001, 'a')]) wrong.push({ sessions });
  expect(wrong.filter((members) => isValid(members))).toEqual([]);
});

test("sign-outs pass the limit of the cluster's list, and expire", { timeout: 120_000 }, () => {
  const side = newSource();
  for (const ttlMs of [undefined, 1]) side.do('SignOut', { subject: 'ada', ttlMs });
  const { usedBytes } = side.state;
  for (let i = 0; i <= revocationsMax / 1_000; i++) side.do('SignOut', { sessions: namesOf(1_000, i) });
  expect(side.state.revocations.entries.size).toBe(0);
  side.timestamp += sessionTokenMsMax * 1000;
  side.apply({ type: 'TimerFired' });
  expect(['0-0', '100-999'].map((session) => isOut(side, { session }))).toEqual([true, true]);
  for (let i = 0; i < 2_000 && side.state.usedBytes > usedBytes; i++) {
    side.timestamp += revocationGraceUs;
    side.apply({ type: 'TimerFired' });
  }
  expect([side.state.usedBytes, isOut(side, { subject: 'ada' })]).toEqual([usedBytes, true]);
});

test('the names between two states are known unless they are too many, or the states are unrelated', () => {
  const side = newSource();
  side.do('SignOut', { subject: 'earlier' });
  const mark = side.state.revocations.signOuts;
  const since = ({ state }) => signOutsBetween(mark, state.revocations.signOuts);
  side.do('SignOut', { sessions: ['a', 'b'] });
  expect(since(side)).toEqual(new Set(['a', 'b']));
  side.do('SignOut', { sessions: namesOf(127, 'c') });
  expect([since(side), since(newSource())]).toEqual([null, null]);
});

test('sign-outs survive a move, and a restore to an earlier state', () => {
  const [source, target] = [newSource(), new Side()];
  source.do('SignOut', { sessions: ['tab'] });
  const restored = withLaterSignOuts(newSource().state, [...signOutsOf(source.state)]);
  expect(recomputeStateHash(restored.state)).toBe(stateHash(restored.state));
  new Copying(source, target).finish();
  expect([target, restored].map((side) => isOut(side, { session: 'tab' }))).toEqual([true, true]);
});

test('under protocol version 4 a move rejects sign-outs, as the replicas of that release do', () => {
  const [source, target] = [newSource(), new Side()];
  source.do('SignOut', { sessions: ['tab'] });
  target.version = 4;
  const copying = new Copying(source, target);
  expect(() => copying.catchUp()).toThrow('the part is malformed');
  target.version = 5;
  copying.finish();
});
