import { expect, test } from 'vitest';
import { callerKey, TimeShares } from '../src/index.ts';

test('ranks by the tenant first and then by the caller, and forgets old use', () => {
  const shares = new TimeShares();
  shares.charge(1, 'heavy', 200, 0);
  shares.charge(1, 'light', 1, 0);
  shares.charge(2, 'alone', 100, 0);
  const ranks = (nowMs) =>
    [
      [3, 'new'],
      [2, 'alone'],
      [1, 'light'],
      [1, 'heavy'],
    ].map(([tenant, caller]) => shares.rank(tenant, caller, nowMs));
  expect([...new Set(ranks(0))]).toEqual(ranks(0).toSorted((a, b) => a - b));
  expect(ranks(3_000)).toEqual([0, 0, 0, 0]);
});

test('slow handlers get at most half of the time, shared by tenants and then by callers', () => {
  const shares = new TimeShares();
  const callers = [
    [1, 'a'],
    [2, 'b'],
    [2, 'c'],
    [2, 'd'],
  ].map(([tenant, key]) => ({ tenant, key, usedMs: 0 }));
  const endMs = 60_000;
  for (let nowMs = 0; nowMs < endMs; nowMs++) {
    const next = callers.find(({ tenant, key }) => shares.waitMs(tenant, key, nowMs) === 0);
    if (next === undefined) continue;
    nowMs += 50;
    next.usedMs += 50;
    shares.noteHandler(next.tenant, next.key, 50, nowMs);
  }
  const [a, ...others] = callers.map(({ usedMs }) => usedMs / endMs);
  expect(a).toBeCloseTo(1 / 4, 1);
  for (const share of others) expect(share).toBeCloseTo(1 / 12, 1);
  expect([shares.waitMs(1, 'a', 2 * endMs), shares.hasSlowCallers]).toEqual([0, false]);
});

test('any number of slow callers leave half of the time', () => {
  const shares = new TimeShares();
  const callers = Array.from({ length: 60 }, (_, i) => String(i));
  let usedMs = 0;
  for (let nowMs = 0; nowMs < 60_000; nowMs += 5) {
    const [next] = callers.filter((caller) => shares.waitMs(1, caller, nowMs) === 0);
    if (next === undefined) continue;
    callers.push(...callers.splice(callers.indexOf(next), 1));
    shares.noteHandler(1, next, 90, (nowMs += 90));
    if (nowMs > 20_000) usedMs += 90;
  }
  expect(usedMs / 40_000).toBeCloseTo(0.5, 1);
});

test('a quick handler delays nothing, and a clone is independent', () => {
  const shares = new TimeShares();
  shares.noteHandler(1, 'a', 5, 0);
  const clone = shares.clone();
  clone.noteHandler(1, 'a', 40, 0);
  expect([shares, clone, clone.clone()].map((each) => each.waitMs(1, 'a', 0))).toEqual([0, 40, 40]);
});

test("a subject's connections are one caller, and those without a subject are not", () => {
  const keys = [{ subject: 'ada', issuer: null }, { subject: null }, undefined].map(
    (caller) => new Set(['one', 'two'].map((client) => callerKey(caller, client))).size,
  );
  expect(keys).toEqual([1, 2, 2]);
});

test("a tenant's slow handlers and bulk writes take turns, and hold back no other tenant", () => {
  const shares = new TimeShares();
  shares.noteHandler(1, 'slow', 40, 40);
  expect(shares.holdsBulk(1, 41)).toBe(false);
  shares.startBulk(1, 50);
  expect([shares.waitMs(1, 'slow', 100), shares.waitMs(1, 'quick', 100)]).toEqual([450, 0]);
  expect(shares.clone().waitMs(1, 'slow', 550)).toBe(0);
  shares.endBulk(120);
  expect(shares.waitMs(1, 'slow', 120)).toBe(0);
  expect([shares.holdsBulk(1, 120), shares.holdsBulk(2, 120), shares.holdsBulk(1, 270)]).toEqual([true, false, false]);
  shares.noteHandler(1, 'slow', 40, 160);
  expect([shares.holdsBulk(1, 189), shares.holdsBulk(1, 190)]).toEqual([true, false]);
  shares.noteHandler(1, 'slow', 40, 240);
  expect(shares.holdsBulk(1, 240)).toBe(false);
});

test('a caller stays slow for three quick handlers, and waits a bounded time after long ops', () => {
  const shares = new TimeShares();
  shares.noteHandler(1, 'a', 40, 40);
  const waits = [20, 50, 400].map((tookMs) => {
    shares.noteApplied(tookMs, 100);
    return shares.waitMs(1, 'a', 100);
  });
  expect(waits).toEqual([0, 100, 450]);
  const afterQuick = [1, 2, 3].map(() => {
    shares.noteHandler(1, 'a', 1, 100);
    return shares.waitMs(1, 'a', 100);
  });
  expect(afterQuick).toEqual([450, 450, 0]);
});

test('a bulk op that was not held back does not take the turn of a waiting slow caller', () => {
  const shares = new TimeShares();
  shares.noteHandler(1, 'slow', 40, 40);
  shares.startBulk(1, 50);
  expect(shares.waitMs(1, 'slow', 100)).toBe(450);
  shares.endBulk(120);
  shares.startBulk(1, 120);
  expect(shares.waitMs(1, 'slow', 125)).toBe(0);
});
