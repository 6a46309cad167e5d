import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';

/** Interval between samples of the event loop's lag. The library's 10 ms would wake an idle node more than all else. */
const lagSampleMs = 100;

const lagStatistics = ['min', 'max', 'mean', 'p50', 'p90', 'p99'] as const;

/** Registers prom-client's `process_` and `nodejs_` metrics. */
export function collectProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: lagSampleMs });
  for (const statistic of lagStatistics) {
    const gauge = registry.getSingleMetric(`nodejs_eventloop_lag_${statistic}_seconds`);
    if (gauge instanceof Gauge) excludeSampleInterval(gauge);
  }
}

/**
 * Subtracts the sampling interval from an event-loop lag gauge. prom-client reports the whole time between two samples,
 * but only the excess is lag.
 */
function excludeSampleInterval(gauge: Gauge): void {
  const read = gauge.get.bind(gauge);
  gauge.get = async () => {
    const metric = await read();
    const values = metric.values.map(({ labels, value }) => ({
      labels,
      value: Math.max(0, value - lagSampleMs / 1000),
    }));
    return { ...metric, values };
  };
}
