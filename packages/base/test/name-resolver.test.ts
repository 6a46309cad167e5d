import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NameResolver, type Resolved } from '../src/name-resolver.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp() {
  const lookups: Resolved[] = [];
  const slow: string[] = [];
  const results: (string | undefined)[] = [];
  const resolver = new NameResolver({
    lookup: (_host, done) => lookups.push(done),
    after: (delayMs, fire) => {
      const timer = setTimeout(fire, delayMs);
      return () => clearTimeout(timer);
    },
    slow: (host) => slow.push(host),
  });
  const ask = (host = 'db') => resolver.resolve(host, (error, [first]) => results.push(error?.code ?? first?.address));
  const answer = (address: string) => lookups.shift()?.(null, [{ address, family: 4 }]);
  const fail = (code: string) => lookups.shift()?.(Object.assign(new Error(code), { code }), []);
  return { resolver, lookups, slow, results, ask, answer, fail };
}

test('callers share a slow lookup, which is reported and then reused', () => {
  const { resolver, lookups, slow, results, ask, answer } = setUp();
  ask();
  vi.advanceTimersByTime(5_000);
  ask();
  expect([lookups.length, slow, resolver.isStalled('db')]).toEqual([1, ['db'], true]);
  answer('a');
  ask();
  vi.advanceTimersByTime(1);
  expect([lookups.length, results]).toEqual([0, ['a', 'a', 'a']]);
});

test('a fast lookup returns a fresh answer, and a slow one falls back to the previous answer', () => {
  const { results, ask, answer } = setUp();
  for (const [address, tookMs] of [
    ['a', 1],
    ['b', 1],
    ['c', 5_000],
    ['d', 5_000],
  ] as const) {
    ask();
    vi.advanceTimersByTime(tookMs);
    answer(address);
    vi.advanceTimersByTime(5_000);
  }
  expect(results).toEqual(['a', 'b', 'b', 'c']);
});

test('at most two lookups occupy the thread pool', () => {
  const { lookups, results, ask, answer } = setUp();
  const hosts = ['a', 'b', 'c', 'd', 'e'];
  for (const host of hosts) ask(host);
  for (const host of hosts) {
    expect(lookups.length).toBeLessThanOrEqual(2);
    answer(host);
  }
  expect(results).toEqual(hosts);
});

test('an answer outlives a DNS outage, but not the removal of its name', () => {
  const { results, ask, answer, fail } = setUp();
  ask();
  answer('a');
  for (const code of ['EAI_AGAIN', 'ENOTFOUND', 'EAI_AGAIN']) {
    ask();
    fail(code);
  }
  expect(results).toEqual(['a', 'a', 'ENOTFOUND', 'EAI_AGAIN']);
});
