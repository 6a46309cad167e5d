import { afterEach, expect, it, vi } from 'vitest';
import { acquireLock } from '../src/api/lock.ts';
import { KimberliteError } from '../src/index.ts';

afterEach(() => void vi.useRealTimers());

// A timer of more than 2^31 - 1 ms fires at once, so the lock would be lost while its row remains.
it('rejects a TTL of thirty days', async () => {
  const nothing = { table: () => ({ insert: async () => ({ position: 7 }), get: async () => null }) };
  const lock = acquireLock(nothing as never, 'a', { ttlMs: 30 * 86_400_000 });
  await expect(lock).rejects.toMatchObject({ code: 'InvalidCommand' });
});

it('rejects a timeout of NaN', async () => {
  const lock = acquireLock({ table: () => ({}) } as never, 'a', { timeoutMs: Number.NaN });
  await expect(lock).rejects.toMatchObject({ code: 'InvalidCommand' });
});

it('with a timeout of 0, tries the insert and reports its error', async () => {
  const late = { code: 'Timeout', message: 'no answer', retryable: true, outcome: 'not-applied' } as const;
  const insert = () => Promise.reject(new KimberliteError(late));
  const lock = acquireLock({ table: () => ({ insert }) } as never, 'a', { timeoutMs: 0 });
  await expect(lock).rejects.toMatchObject({ message: 'no answer' });
});

// Otherwise a wait could take twice its timeout while the cluster is unreachable.
it('limits each poll of a held lock to the remaining timeout', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const untilMs = performance.now() + 1_000;
  const late: number[] = [];
  const poll = async (_key: object, { timeoutMs }: { timeoutMs: number }) => {
    late.push(performance.now() + timeoutMs - untilMs);
    return { name: 'a' };
  };
  const insert = async () => {
    const details = { code: 'DuplicateKey', message: '', retryable: false, outcome: 'not-applied' } as const;
    throw new KimberliteError(details);
  };
  const lock = acquireLock({ table: () => ({ insert, get: poll }) } as never, 'a', { timeoutMs: 1_000 });
  const refused = expect(lock).rejects.toMatchObject({ code: 'Timeout' });
  await vi.advanceTimersByTimeAsync(1_000);
  await refused;
  expect(late.length).toBeGreaterThan(2);
  expect(Math.max(...late)).toBeLessThanOrEqual(0);
});

it('an unreleased lock does not keep the process alive', async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;
  const before = timers();
  const rows = { insert: async () => ({ position: 7 }) };
  const lock = await acquireLock({ table: () => rows, transaction: async () => {} } as never, 'a', {});
  expect(timers()).toBe(before);
  await lock.release();
});

it('a failed release can be retried, and a successful one is not repeated', async () => {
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

// A failover can outlast the TTL. The caller must not then wait for its own row.
it('releases and reacquires a lock whose reply arrived after its TTL', async () => {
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
