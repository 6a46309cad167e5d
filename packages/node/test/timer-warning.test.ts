import { initialState } from '@kimberlite/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { timerWarnings } from '../src/monitoring/timer-warning.ts';

test('a node with many tenants scans them for its warnings once a second', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const edit = {};
  let { tenants } = initialState();
  for (let tenantId = 1; tenantId <= 1_000; tenantId++)
    tenants = tenants.set(
      String(tenantId),
      { tenantId, move: null, heldAt: null, failedTimers: 2, retryingTimers: 0 },
      edit,
    );
  const ascend = vi.fn(() => tenants.ascend());
  const state = { ...initialState(), tenants: { size: tenants.size, ascend } };
  const host = { inspect: () => ({ state, execution: { stateLoaded: true } }) };
  for (const scans of [1, 1, 2]) {
    expect(timerWarnings({ host })).toEqual([
      { code: 'timers-failed', message: expect.stringMatching(/^2000 timers/) },
    ]);
    expect(ascend).toHaveBeenCalledTimes(scans);
    vi.advanceTimersByTime(600);
  }
});
