import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { TokenSource } from '../src/access/token-source.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Valid for 100 s. */
function mint(skewSeconds = 0): string {
  const iat = Date.now() / 1000 + skewSeconds;
  return `h.${Buffer.from(JSON.stringify({ iat, exp: iat + 100, kimberlite: {} })).toString('base64url')}.s`;
}

async function started(token: () => unknown, forMs: number): Promise<TokenSource> {
  const source = new TokenSource(token);
  source.request();
  source.request();
  await vi.advanceTimersByTimeAsync(forMs);
  return source;
}

test.each([0, 86_400, -86_400])('refreshes once before expiry with a clock skew of %i s', async (skew) => {
  const token = vi.fn(() => mint(skew));
  (await started(token, 99_000)).close();
  expect([token.mock.calls.length, vi.getTimerCount()]).toEqual([2, 0]);
});

test('keeps the old token while early refreshes fail, and stops trying at its expiry', async () => {
  const token = vi.fn().mockReturnValueOnce(mint()).mockRejectedValue(new Error('down'));
  const source = await started(token, 200_000);
  expect([source.request(), source.problem, vi.getTimerCount()]).toEqual([null, null, 0]);
  expect(token.mock.calls.length).toBeGreaterThan(2);
});

test.each([
  ['no result within 10000 ms', () => new Promise(() => {})],
  ['failed: bad h.[token]', () => Promise.reject(new Error(`bad ${mint()}`))],
  ['of type object, not a string', () => ({ token: mint() })],
  ['not a bare JWT', () => '<html>'],
])('reports "%s" and does not retry unasked', async (problem, token) => {
  const source = await started(token, 11_000);
  expect([source.problem, vi.getTimerCount()]).toEqual([expect.stringContaining(problem), 0]);
});

test('limits the rate of attempts while every token is refused', async () => {
  const token = vi.fn(() => mint());
  const source = await started(token, 0);
  for (let ms = 0; ms < 10_000; ms += 20) {
    source.request();
    await vi.advanceTimersByTimeAsync(20);
    if (source.current() !== null) source.refused(source.current(), 'no');
  }
  expect(token.mock.calls.length).toBeGreaterThan(5);
  expect(token.mock.calls.length).toBeLessThan(20);
});
