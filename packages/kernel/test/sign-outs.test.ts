import { sessionTokenMsMax } from '@kimberlite/base';
import { revocationGraceUs, revocationsMax } from '@kimberlite/language';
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
import { Copying, newSource, Side } from './move-copy/copying.ts';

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
