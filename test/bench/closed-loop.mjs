import { setTimeout as sleep } from 'node:timers/promises';
import { startCpuMeter } from './cpu-time.mjs';
import { latencyFigures } from './offered-load.mjs';

/**
 * Each caller waits for `call(lane, step)` before it starts the next. A call that resolves to false does not count.
 * With `processes`, the figures include their CPU time per call.
 */
export async function closedLoop(call, { callers, warmUp, seconds }, processes) {
  let isRunning = true;
  const latencies = [];
  const lanes = Array.from({ length: callers }, async (_, lane) => {
    let calledMs = performance.now();
    for (let step = 0; isRunning; step++) {
      const counts = (await call(lane, step)) !== false;
      const nowMs = performance.now();
      if (counts) latencies.push(nowMs - calledMs);
      calledMs = nowMs;
    }
  });
  await sleep(warmUp * 1000);
  const cpuPerCall = processes && startCpuMeter(await processes());
  latencies.length = 0;
  const beganMs = performance.now();
  let worstSecond = Number.POSITIVE_INFINITY;
  for (let left = seconds; left > 0; left--) {
    const [count, fromMs] = [latencies.length, performance.now()];
    await sleep(Math.min(left, 1) * 1000);
    worstSecond = Math.min(worstSecond, Math.round((1000 * (latencies.length - count)) / (performance.now() - fromMs)));
  }
  isRunning = false;
  const perSecond = Math.round((1000 * latencies.length) / (performance.now() - beganMs));
  const cpu = cpuPerCall?.(latencies.length);
  const { p50Ms, p99Ms } = latencyFigures(Float64Array.from(latencies));
  await Promise.all(lanes);
  return { perSecond, worstSecond, p50Ms, p99Ms, ...cpu };
}
