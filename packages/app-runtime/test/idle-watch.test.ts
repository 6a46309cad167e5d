import { expect, it, onTestFinished, vi } from 'vitest';
import { IdleWatch } from '../src/actions/child/idle-watch.ts';

it('reports a waiting run once, unless it has ended or the process has grown', () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const reported = [];
  const watch = new IdleWatch(
    (run) => run !== 'busy',
    (run) => reported.push(run),
  );
  for (const run of ['poll', 'busy', 'ended']) watch.add(run);
  vi.advanceTimersByTime(500);
  watch.delete('ended');
  vi.advanceTimersByTime(2000);
  watch.add('download');
  // Untouched pages take no real memory.
  const file = new ArrayBuffer(2 ** 30);
  vi.advanceTimersByTime(2000);
  expect([reported, file.byteLength]).toEqual([['poll'], 2 ** 30]);
});
