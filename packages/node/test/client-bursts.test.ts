import { setImmediate as nextIteration } from 'node:timers/promises';
import { replicaId } from '@kimberlite/base';
import { afterEach, describe, expect, test, vi } from 'vitest';
import {
  InputScheduler,
  inputsPerIteration,
  iterationMs,
  largeStepBytes,
  type Steps,
} from '../src/network/client/input-scheduler.ts';
import { decodePauseNotice, encodePauseNotice, noticeMs, PauseNotices } from '../src/peers/pause-notices.ts';
import { NodeTimers } from '../src/platform/timers.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** A scheduler on a clock that only its steps and `pass` advance. */
function scheduler() {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const done: string[] = [];
  const inputs = new InputScheduler();
  /** The first letter of `name` is the tenant, and the first two are the caller. */
  const add = (name: string, stepsMs: readonly number[], bytes = 0): void => {
    function* steps(): Steps {
      for (const [i, ms] of stepsMs.entries()) {
        if (i > 0) yield bytes;
        nowMs += ms;
      }
      done.push(name);
    }
    inputs.add({ tenant: name[0], caller: name.slice(0, 2) }, steps(), bytes);
  };
  const pass = async (ms: number): Promise<void> => {
    nowMs += ms;
    vi.advanceTimersByTime(ms);
    await nextIteration();
  };
  return { add, pass, done, inputs };
}

describe('the time for inputs', () => {
  test('an HTTP caller does not rest for competing with the connection that relays its commands', () => {
    const { add, done, inputs } = scheduler();
    inputs.add({ tenant: 'A', caller: 'relay', isRelayed: true }, [].values());
    add('A1 first', [3 * iterationMs], largeStepBytes);
    expect([done, vi.getTimerCount()]).toEqual([['A1 first'], 0]);
  });

  test("a burst is handled in slices, and a caller's later inputs do not overtake it", async () => {
    const { add, pass, done } = scheduler();
    const names = Array.from({ length: 2.5 * inputsPerIteration }, (_, i) => `A1 ${i}`);
    for (const name of names) add(name, [0]);
    expect(done).toHaveLength(inputsPerIteration);
    await pass(0);
    add('A1 last', [0]);
    expect(done).toHaveLength(2 * inputsPerIteration);
    await pass(0);
    expect(done).toEqual([...names, 'A1 last']);
  });

  test.each([
    ['a caller', (i) => `A${i}`, 'Ax'],
    ['a tenant', (i) => `${i}1`, 'B1'],
  ])('%s without a backlog does not wait for a round of the backlogs', async (_, nameOf, light) => {
    const { add, pass, done } = scheduler();
    for (let i = 0; i < 10; i++) add(nameOf(i), Array(100).fill(1));
    for (let i = 0; i < 3; i++) await pass(0);
    add(light, [1]);
    await pass(0);
    expect(done).toEqual([light]);
  });

  test.each([1, 0])('a flood of new callers whose inputs take %i ms leaves time for a backlog', async (ms) => {
    const { add, pass, done } = scheduler();
    add('A1', Array(iterationMs + 1).fill(1));
    for (let i = 0; i < 2 * inputsPerIteration; i++) add(`A${String.fromCodePoint(256 + i)}`, [ms]);
    await pass(0);
    expect(done).toContain('A1');
  });

  test.each([1, 3, 5])(
    'new callers leave time for a backlog of their tenant, beside %i other tenants',
    async (others) => {
      const { add, pass, done } = scheduler();
      for (let i = 0; i < others; i++) add(`${i}1`, Array(2_000).fill(others === 1 ? iterationMs : 1));
      add('A1', Array(10).fill(1));
      for (let i = 0, sent = 0; i < 300; i++) {
        while (sent < done.length + 2 && sent < 2 * i) add(`A${String.fromCodePoint(256 + sent++)}`, [0.1]);
        await pass(0);
      }
      expect(done).toContain('A1');
    },
  );

  test('is bounded in an iteration, and shared between tenants before their callers', async () => {
    const { add, pass, done, inputs } = scheduler();
    for (let caller = 0; caller < 10; caller++) add(`A${caller}`, Array(100).fill(1));
    add('Ax', [1]);
    add('B1', [1]);
    expect(inputs.totalMs).toBe(iterationMs);
    await pass(0);
    expect([inputs.totalMs, done]).toEqual([2 * iterationMs, ['B1']]);
    await pass(0);
    await pass(0);
    expect(done).toEqual(['B1', 'Ax']);
  });

  test("a long step delays its caller, and its tenant's other large inputs, but no one else", async () => {
    const { add, pass, done } = scheduler();
    add('B1 first', [0]);
    add('A1 costly', [iterationMs + 100], largeStepBytes);
    add('A1 next', [0]);
    add('A2 large', [0], largeStepBytes);
    add('A3 small', [0]);
    add('B1 large', [0], largeStepBytes);
    await pass(0);
    expect(done.splice(0).sort()).toEqual(['A1 costly', 'A3 small', 'B1 first', 'B1 large']);
    await pass(100);
    expect(done.splice(0)).toEqual(['A2 large']);
    await pass(200);
    expect(done).toEqual(['A1 next']);
  });

  test('a caller does not rest if it is alone, or if the process stalled during a small step', async () => {
    const { add, pass, done } = scheduler();
    add('A1 alone', [100], largeStepBytes);
    add('A1 next', [0]);
    await pass(0);
    add('B1 stalled', [100]);
    add('B1 next', [0]);
    await pass(0);
    expect(done).toHaveLength(4);
  });

  test('steps that throw reject only their own promise', async () => {
    const inputs = new InputScheduler();
    function* steps(isBroken: boolean): Steps<string> {
      yield 0;
      if (isBroken) throw new Error('broken');
      return 'fine';
    }
    const runs = [true, false].map((isBroken) => inputs.run({ tenant: 1, caller: 1 }, steps(isBroken)));
    expect(await Promise.allSettled(runs)).toMatchObject([{ status: 'rejected' }, { value: 'fine' }]);
  });
});

describe('a pause notice', () => {
  function node() {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'performance'] });
    const fired: string[] = [];
    const sent: number[] = [];
    const timers = new NodeTimers((timer) => fired.push(timer));
    const notices = new PauseNotices({ timers, broadcast: (ms) => sent.push(ms), primary: () => 0 });
    /** How long a timeout of 200 ms takes. */
    const timeoutMs = (timer: 'heartbeat-timeout' | 'abdicate'): number => {
      const startMs = performance.now();
      timers.set(timer, 200);
      while (fired.pop() !== timer) vi.advanceTimersByTime(10);
      return Math.floor((performance.now() - startMs) / 100) * 100;
    };
    return { notices, sent, timeoutMs };
  }

  test('of the primary delays one timeout of a backup, and only for a while', () => {
    const { notices, timeoutMs } = node();
    notices.received(replicaId(0), 700);
    notices.received(replicaId(0), 100);
    expect([timeoutMs('heartbeat-timeout'), timeoutMs('heartbeat-timeout')]).toEqual([900, 200]);
    notices.received(replicaId(0), 700);
    vi.advanceTimersByTime(noticeMs);
    expect(timeoutMs('heartbeat-timeout')).toBe(200);
  });

  test('grows while one piece of work goes on, and then delays the timeout again', () => {
    const { notices, sent, timeoutMs } = node();
    const now = vi.spyOn(performance, 'now');
    for (const atMs of [0, 100, 1_500, 3_000]) {
      now.mockReturnValue(atMs);
      notices.announce(Number.POSITIVE_INFINITY);
    }
    now.mockRestore();
    expect(sent).toEqual([2_000, 3_500, 5_000]);
    for (const [i, pauseMs] of [...sent, 2_000].entries())
      setTimeout(() => notices.received(replicaId(0), pauseMs), i * 1_500);
    expect(timeoutMs('heartbeat-timeout')).toBe(5_200);
    notices.announce(Number.POSITIVE_INFINITY);
    expect(sent.at(-1)).toBe(2_000);
  });

  test("of a backup does not hide the primary's failure", () => {
    const { notices, timeoutMs } = node();
    notices.received(replicaId(2), 700);
    expect([timeoutMs('heartbeat-timeout'), timeoutMs('abdicate')]).toEqual([200, 900]);
  });

  test('is sent for large inputs only, and is bounded', () => {
    const { notices, sent } = node();
    for (const kibibytes of [1, 63, 128, 128, 64, 512, 4096]) notices.announceInput(kibibytes * 1024);
    expect(sent).toEqual([256, 1024, 2000]);
    const payloads = [encodePauseNotice(128), encodePauseNotice(1e6), '', 'pause -1', 'pause'];
    expect(payloads.map(decodePauseNotice)).toEqual([128, 30_000, null, null, null]);
  });
});

test('a timer can be fired while sockets are being read, but only once and when it is due', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const fired: string[] = [];
  const timers = new NodeTimers((timer) => fired.push(timer));
  try {
    timers.set('heartbeat', 40);
    timers.fireIfDue('heartbeat');
    expect(fired).toEqual([]);
    now.mockReturnValue(41);
    timers.fireIfDue('heartbeat');
    timers.fireIfDue('heartbeat');
    expect(fired).toEqual(['heartbeat']);
  } finally {
    timers.close();
    now.mockRestore();
  }
});
