import { Gauge, Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { collectProcessMetrics } from '../src/metrics/process-metrics.ts';

it('reports the lag of the event loop without the interval between samples', async () => {
  const registry = new Registry();
  collectProcessMetrics(registry);
  const name = 'nodejs_eventloop_lag_p99_seconds';
  const gauge = registry.getSingleMetric(name);
  if (!(gauge instanceof Gauge)) throw new Error(`${name} is missing`);
  for (const [betweenSamples, lag] of [
    [0.35, 0.25],
    [0.099, 0],
  ] as const) {
    gauge.set(betweenSamples);
    const text = await registry.getSingleMetricAsString(name);
    expect(Number(text.split(' ').at(-1))).toBeCloseTo(lag, 6);
  }
});
