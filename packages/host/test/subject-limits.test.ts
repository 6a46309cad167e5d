import type { Caller } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { CallRates, ratedSubjectsMax } from '../src/clients/subject-limits.ts';

const callerOf = (changes: Partial<Caller> = {}): Caller => ({
  ...{ role: 'call', tenantId: 1, tables: null, issuer: null, subject: 'ada' },
  ...{ tokenId: null, issuedAtMs: 0, expiresAtMs: 0, ...changes },
});

function ratesOf(callsPerSecond: number) {
  const clock = { ms: 0 };
  const rates = new CallRates(
    () => ({ callsPerSecond, liveQueries: 1, roles: ['call'] }),
    () => clock.ms * 1000,
  );
  return { rates, clock };
}

test('a subject in a tight loop gets its burst and then its rate', () => {
  const { rates, clock } = ratesOf(100);
  const ada = callerOf();
  const callsUntilRefused = (): number => {
    let calls = 0;
    for (; rates.waitMs(ada) === 0; calls++) rates.charge(ada, 1);
    return calls;
  };
  expect(callsUntilRefused()).toBe(400);
  let calls = 0;
  while (clock.ms < 10_000) {
    clock.ms += rates.waitMs(ada);
    calls += callsUntilRefused();
  }
  expect([clock.ms, calls]).toEqual([10_000, 1_000]);
});

test("a subject's tokens share its rate, and no other caller is affected", () => {
  const { rates } = ratesOf(100);
  const others = [{ subject: 'bob' }, { tenantId: 2 }, { issuer: 'other' }];
  const unlimited = [{ subject: null }, { role: 'write' }] as const;
  for (const changes of [{}, ...unlimited]) rates.charge(callerOf(changes), 500);
  expect(rates.waitMs(callerOf({ tokenId: 'refreshed' }))).toBe(1_500);
  for (const changes of [...others, ...unlimited]) expect(rates.waitMs(callerOf(changes))).toBe(0);
});

test('calls that did not run are given back', () => {
  const { rates } = ratesOf(100);
  rates.charge(callerOf(), 500);
  rates.refund(callerOf(), 499);
  expect(rates.waitMs(callerOf())).toBe(0);
});

test('idle subjects are forgotten, and the number of busy ones is bounded', () => {
  const { rates, clock } = ratesOf(100);
  for (let i = 0; i < ratedSubjectsMax + 10; i++) rates.charge(callerOf({ subject: `user-${i}` }), 1);
  expect(rates.size).toBe(ratedSubjectsMax);
  clock.ms += 10;
  rates.charge(callerOf(), 1);
  expect(rates.size).toBe(1);
});
