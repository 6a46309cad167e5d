import { afterEach, expect, it, vi } from 'vitest';
import { acquireLock } from '../src/api/lock.ts';
import { KimberliteError } from '../src/index.ts';

afterEach(() => void vi.useRealTimers());

// A timer of more than 2^31 - 1 ms fires at once: such a lock was lost within a millisecond, and its row stayed for its whole time.
it('refuses a lock for thirty days, instead of losing it at once', async () => {
  const nothing = { table: () => ({ insert: async () => ({ position: 7 }), get: async () => null }) };
  const lock = acquireLock(nothing as never, 'a', { ttlMs: 30 * 86_400_000 });
  await expect(lock).rejects.toMatchObject({ code: 'InvalidCommand' });
});

// It said that somebody else had the lock, and had not asked.
it('refuses a time to wait that is none', async () => {
  const lock = acquireLock({ table: () => ({}) } as never, 'a', { timeoutMs: Number.NaN });
  await expect(lock).rejects.toMatchObject({ code: 'InvalidCommand' });
});

// So it did with no time at all.
it('asks for a lock before it says that another has it', async () => {
  const late = { code: 'Timeout', message: 'no answer', retryable: true, outcome: 'not-applied' } as const;
  const insert = () => Promise.reject(new KimberliteError(late));
  const lock = acquireLock({ table: () => ({ insert }) } as never, 'a', { timeoutMs: 0 });
  await expect(lock).rejects.toMatchObject({ message: 'no answer' });
});

// Each look could take as long as the whole wait: with the cluster gone, a lock was given up after twice its time.
it('gives no look at a lock more time than is left of the wait', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const untilMs = performance.now() + 1_000;
  const late: number[] = [];
  const look = async (_key: object, { timeoutMs }: { timeoutMs: number }) => {
    late.push(performance.now() + timeoutMs - untilMs);
    return { name: 'a' };
  };
  const insert = async () => {
    const details = { code: 'DuplicateKey', message: '', retryable: false, outcome: 'not-applied' } as const;
    throw new KimberliteError(details);
  };
  const lock = acquireLock({ table: () => ({ insert, get: look }) } as never, 'a', { timeoutMs: 1_000 });
  const refused = expect(lock).rejects.toMatchObject({ code: 'Timeout' });
  await vi.advanceTimersByTimeAsync(1_000);
  await refused;
  expect(late.length).toBeGreaterThan(2);
  expect(Math.max(...late)).toBeLessThanOrEqual(0);
});

// A program that closed its client and forgot a lock went on for as long as the lock would have lived.
it('keeps no process alive for a lock that was not given back', async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;
  const before = timers();
  const rows = { insert: async () => ({ position: 7 }) };
  const lock = await acquireLock({ table: () => rows, transaction: async () => {} } as never, 'a', {});
  expect(timers()).toBe(before);
  await lock.release();
});

// The second attempt said that all was well, and nobody could have the lock for the rest of its time.
it('gives a lock back that it could not give back before', async () => {
  const given: string[] = [];
  const transaction = async () => {
    given.push('asked');
    const late = { code: 'Timeout', message: '', retryable: true, outcome: 'not-applied' } as const;
    if (given.length === 1) throw new KimberliteError(late);
  };
  const rows = { insert: async () => ({ position: 7 }) };
  const lock = await acquireLock({ table: () => rows, transaction } as never, 'a', {});
  await expect(lock.release()).rejects.toMatchObject({ code: 'Timeout' });
  await lock.release();
  await lock.release();
  expect(given).toHaveLength(2);
});

// A failover took longer than the lock lives: then the caller waited for a holder that was itself.
it('does not wait for a lock that came to it too late', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  let isHeld = false;
  let inserts = 0;
  const insert = async () => {
    if (inserts++ === 0) vi.advanceTimersByTime(5_000);
    isHeld = true;
    return { position: inserts };
  };
  const transaction = async () => void (isHeld = false);
  const rows = { insert, get: async () => (isHeld ? { name: 'a' } : null) };
  const asked = acquireLock({ table: () => rows, transaction } as never, 'a', { ttlMs: 3_000 });
  await vi.advanceTimersByTimeAsync(500);
  const lock = await Promise.race([asked, Promise.resolve(null)]);
  expect(lock?.token).toBe(2);
  await lock?.release();
});
