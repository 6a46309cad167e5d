import { protocolVersion } from '@kimberlite/base';
import { revocationsMax } from '@kimberlite/language';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { validateInVersion } from '../../language/src/validation/validate.ts';
import {
  beginRestore,
  finishRestore,
  isRevoked,
  isSignedOut,
  LaterHistory,
  signOutsBetween,
  WithLaterHistory,
} from '../src/index.ts';
import { Copying, newSource, Side } from './move-copy/copying.ts';

const generated = { id: { type: 'int', generated: 'id' } };

function nextId(side: Side, table: string, tenantId = 1) {
  side.create(table, generated, { tenantId, ifNotExists: true });
  side.do('Insert', { tenantId, table, row: {} });
  return side.rows(table, { tenantId }).at(-1).id;
}

/** Restores the source's present state, after `work` has changed it. */
function restoreBefore(source: Side, work: () => void, [version, versionMax] = [protocolVersion, protocolVersion]) {
  const [target, later] = [source.reloaded().state, new LaterHistory()];
  work();
  later.noteAll(source.state, protocolVersion);
  const carried = new WithLaterHistory(target, later, version, versionMax);
  const side = new Side(finishRestore(beginRestore(carried.state, 'c'.repeat(32)), restoredAtMs * 1000));
  side.timestamp = (restoredAtMs + 1000) * 1000;
  side.check();
  return { side, carried };
}

const restoredAtMs = 1.7e12;
const isOut = ({ state }, token) =>
  isSignedOut(state, { claims: '{}', tenantId: 1, subject: null, session: null, issuedAtMs: 0, ...token });

test('ids continue in old tables, in later tables and in later tenants, also over a quota', () => {
  const source = newSource();
  nextId(source, 'old');
  source.do('SetQuota', { quotaRows: 1 });
  const issue = (side: Side) => {
    side.do('SetQuota', { quotaRows: null });
    side.do('CreateTenant', { tenantId: 2, name: 'two' });
    return [nextId(side, 'old'), nextId(side, 'later'), nextId(side, 'users', 2)];
  };
  const { side } = restoreBefore(source, () => expect(issue(source)).toEqual([2, 1, 1]));
  expect([side.rows('later'), side.rows('users', { tenantId: 2 })]).toEqual(['TableNotFound', 'TenantNotFound']);
  expect(issue(side)).toEqual([3, 2, 2]);
  side.check();
});

test('the ids of a discarded table move with their tenant', () => {
  const source = newSource();
  const { side } = restoreBefore(source, () => nextId(source, 'moved'));
  const target = new Side();
  new Copying(side, target).finish();
  expect(nextId(target, 'moved')).toBe(2);
  target.check();
});

test.each([
  [{ name: 'two' }, true],
  [{ name: 'other', imported: true }, true],
  [{ name: 'two', imported: true }, false],
])("creating %j with a lost tenant's id ends that tenant's tokens: %s", (members, isEnded) => {
  const source = newSource();
  const { side } = restoreBefore(source, () => source.do('CreateTenant', { tenantId: 2, name: 'two' }));
  const mark = side.state.revocations.signOuts;
  side.do('CreateTenant', { tenantId: 2, ...members });
  expect([-1, 1].map((ms) => isOut(side, { tenantId: 2, issuedAtMs: restoredAtMs + ms }))).toEqual([isEnded, false]);
  expect(signOutsBetween(mark, side.state.revocations.signOuts) === null).toBe(isEnded);
  expect(isOut(side, {})).toBe(false);
});

test('the version rises only for a record that needs it, and never above a held one', () => {
  const restore = (table: string, versionMax: number) => {
    const source = newSource();
    nextId(source, 'old');
    const { carried, side } = restoreBefore(source, () => nextId(source, table), [5, versionMax]);
    return [carried.version, carried.leftOut.tables.length, nextId(side, table)];
  };
  expect([restore('old', 6), restore('later', 6), restore('later', 5)]).toEqual([
    [5, 0, 3],
    [6, 0, 2],
    [5, 1, 1],
  ]);
});

test('CarryOver lowers nothing, keeps to its tenant, and changes nothing if it is rejected', () => {
  const side = newSource();
  for (const at of [5_000, 1_000]) {
    const entries = [['subject', 'ada', at, null]];
    side.do('CarryOver', { lastIds: [['users', at]], signOuts: entries, revocations: entries });
  }
  const ada = { tokenId: null, subject: 'ada', issuedAtMs: 5 };
  const tokens = [{ tenantId: 1 }, { tenantId: 2 }, { tenantId: 1, issuedAtMs: 6 }].map((each) => ({
    ...ada,
    ...each,
  }));
  expect(tokens.map((token) => isRevoked(side.state, token))).toEqual([true, false, false]);
  expect(tokens.map((token) => isOut(side, token))).toEqual([true, false, false]);
  side.do('SetQuota', { quotaRows: 2 });
  const tooMuch = {
    type: 'CarryOver',
    tenantId: 1,
    lastIds: [
      ['users', 9_000],
      ['more', 1],
    ],
  };
  expect(side.try(tooMuch).error.code).toBe('QuotaExceeded');
  expect(nextId(side, 'users')).toBe(5_001);
  side.check();
});

test('a full list of revocations can be imported and read, but not exceeded', { timeout: 120_000 }, () => {
  const side = newSource();
  const add = (page: number) =>
    side.try({
      type: 'CarryOver',
      tenantId: 0,
      revocations: Array.from({ length: 1000 }, (_, i) => ['tokenId', `${page}-${i}`, 1, null]),
    }).ok;
  for (let page = 0; page < revocationsMax / 1000; page++) expect(add(page)).toBe(true);
  expect([add(-1), add(0)]).toEqual([false, true]);
  expect(side.rows('$revocations', { tenantId: 0, limit: 1000 })).toHaveLength(1000);
});

test('CarryOver needs protocol version 6, and whatever passes its validation leaves a sound state', () => {
  expect([5, 6].map((version) => validateInVersion({ type: 'CarryOver', tenantId: 1 }, version).ok)).toEqual([
    false,
    true,
  ]);
  const side = newSource();
  const kind = fc.constantFrom('subject', 'session', 'tenant', 'tokenId', 'subjectHash');
  const name = fc.constantFrom('a', '*', '', '$timers', '\ud800', `${'a'.repeat(32)}/1`, `${'a'.repeat(32)}/all`);
  const number = fc.constantFrom(0, -0, 7, -1, 0.5, null, Number.MAX_SAFE_INTEGER);
  const item = fc.oneof(fc.tuple(kind, name, number, number), fc.tuple(name, number), fc.jsonValue());
  const member = fc.constantFrom('lastIds', 'signOuts', 'revocations');
  for (const [tenantId, list, each] of fc.sample(fc.tuple(fc.nat(1), member, item), { seed: 1, numRuns: 5000 }))
    side.try({ type: 'CarryOver', tenantId, [list]: [each] });
  expect(side.rows('$signOuts').length).toBeGreaterThan(0);
  side.check();
});
