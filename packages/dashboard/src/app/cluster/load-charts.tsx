import type { VNode } from 'preact';
import { formatMs, formatRate } from '../format.ts';
import { Card } from '../widgets.tsx';
import { Chart } from './chart.tsx';
import type { LoadSeries } from './load-series.ts';
import type { MergedEvent } from './timeline.ts';

interface Props {
  readonly series: LoadSeries;
  readonly events: readonly MergedEvent[];
}

export function LoadCharts({ series, events }: Props): VNode {
  const views = events.filter(({ kind, level }) => kind === 'view' && level === 'info');
  // Mark each view change once, at the time of its earliest report, because a replica that was down reports it late.
  // The events are newest first, and the map keeps the last entry for each message.
  const marksMs = [...new Map(views.map(({ message, timeMs }) => [message, timeMs])).values()];
  const shared = { timesMs: series.timesMs, marksMs };
  return (
    <div class="pair">
      <Card title="Throughput" aside="Per second; vertical lines are new views">
        <Chart
          {...shared}
          label="Commands and reads per second over time"
          scale="linear"
          format={formatRate}
          lines={[
            { label: 'Commands', colour: '--first', values: series.commandsPerSecond },
            { label: 'Reads', colour: '--second', isDashed: true, values: series.readsPerSecond },
          ]}
        />
      </Card>
      <Card title="Latency" aside="Inside the slowest node">
        <Chart
          {...shared}
          label="Latency of writes, reads and disk syncs over time"
          scale="logarithmic"
          format={formatMs}
          lines={[
            { label: 'Write p50', colour: '--first', values: series.writeMedianMs },
            { label: 'Write p99', colour: '--third', values: series.writeP99Ms },
            { label: 'Read p99', colour: '--second', isDashed: true, values: series.readP99Ms },
            { label: 'Sync p99', colour: '--quiet', isDashed: true, values: series.syncP99Ms },
          ]}
        />
      </Card>
    </div>
  );
}
