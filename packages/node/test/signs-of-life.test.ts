import { replicaId } from '@kimberlite/base';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { bulkArrivals } from '../src/peers/bulk-arrivals.ts';
import { PauseNotices } from '../src/peers/pause-notices.ts';
import { NodeTimers } from '../src/platform/timers.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const stepMs = 10;
/** What a link of that speed delivers in a step. */
const megabits = (perSecond: number): number => perSecond * 125 * stepMs;

function backup() {
  let hasFired = false;
  const timers = new NodeTimers(() => (hasFired = true));
  const heartbeat = (): void => timers.set('heartbeat-timeout', 200);
  return {
    heartbeat,
    arrive: bulkArrivals(timers, () => 'heartbeat-timeout'),
    notices: new PauseNotices({ timers, broadcast: () => {}, primary: () => 0 }),
    /** Calls `step` until the timeout fires, and returns that time to the nearest 100 ms. */
    timeoutMs(step: (ms: number) => unknown): number {
      heartbeat();
      for (let ms = 0; ms < 100_000; ms += stepMs) {
        if (hasFired) return Math.round(ms / 100) * 100;
        step(ms);
        vi.advanceTimersByTime(stepMs);
      }
      return Number.POSITIVE_INFINITY;
    },
  };
}

describe('data from the primary', () => {
  test.each([
    ['holds the timeout until a second after a long transfer', 2.5, 5_000, 6_000],
    ['adds nothing after a short burst', 1_000, 10, 200],
    ['does not help a primary that trickles', 0.1, Number.POSITIVE_INFINITY, 200],
    ['replaces heartbeats only for a while', 10, Number.POSITIVE_INFINITY, 30_200],
  ])('%s', (_, speed, untilMs, expectedMs) => {
    const { arrive, timeoutMs } = backup();
    expect(timeoutMs((ms) => ms < untilMs && arrive(megabits(speed)))).toBe(expectedMs);
  });

  test.each([70, 3_000])('counts for nothing after the next heartbeat, at %d ms', (atMs) => {
    const { arrive, heartbeat, timeoutMs } = backup();
    const firedMs = timeoutMs((ms) => (ms < atMs ? arrive(megabits(10)) : ms === atMs && heartbeat()));
    expect(firedMs).toBeCloseTo(atMs + 200, -2);
  });

  test('does not add to a pause notice', () => {
    const { arrive, notices, timeoutMs } = backup();
    notices.received(replicaId(0), 2_000);
    expect(timeoutMs((ms) => ms < 1_000 && arrive(megabits(10)))).toBe(2_200);
  });
});

describe('a slow op', () => {
  /** The notices of a primary that is blocked for that long, by their time. */
  function noticesOf(busyMs: number, announce: (notices: PauseNotices) => void): Map<number, number> {
    const sent = new Map<number, number>();
    const broadcast = (pauseMs: number) => sent.set(performance.now(), pauseMs);
    const notices = new PauseNotices({ timers: new NodeTimers(() => {}), broadcast, primary: () => 0 });
    const now = vi.spyOn(performance, 'now');
    for (let ms = 0; ms <= busyMs; ms += 100) {
      now.mockReturnValue(ms);
      announce(notices);
    }
    now.mockRestore();
    return sent;
  }

  test.each([
    ['keeps its view for as long as its reads go on', (each: PauseNotices) => each.announceProgress(), 62_200],
    ['has 30 seconds for other work', (each: PauseNotices) => each.announce(Number.POSITIVE_INFINITY), 29_700],
  ])('%s', (_, announce, expectedMs) => {
    const sent = noticesOf(60_000, announce);
    const { notices, timeoutMs } = backup();
    expect(timeoutMs((ms) => sent.has(ms) && notices.received(replicaId(0), sent.get(ms) ?? 0))).toBe(expectedMs);
  });

  test('does not hide a failure just after it for as long again', () => {
    const { notices, timeoutMs } = backup();
    notices.received(replicaId(0), 20_000);
    expect(timeoutMs(() => {})).toBe(2_200);
  });
});
