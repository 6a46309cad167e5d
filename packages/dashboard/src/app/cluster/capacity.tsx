import type { VNode } from 'preact';
import { formatBytes, formatTime, none } from '../format.ts';
import type { NodeView } from '../session/cluster-survey.ts';
import { Card, Table } from '../widgets.tsx';

/** The shares of a limit from which a meter changes colour. */
const waitShare = 0.8;
const badShare = 0.95;

interface MeterProps {
  readonly usedBytes: number;
  readonly limitBytes: number | null;
  /** Set if reaching the limit is normal. */
  readonly mayFill?: boolean;
}

function Meter({ usedBytes, limitBytes, mayFill = false }: MeterProps): VNode {
  if (limitBytes === null) return <>{formatBytes(usedBytes)}</>;
  const share = Math.min(1, usedBytes / Math.max(1, limitBytes));
  const tone = mayFill || share < waitShare ? '' : share < badShare ? 'wait' : 'bad';
  return (
    <div class={`meter ${tone}`}>
      {formatBytes(usedBytes)} <span class="quiet">of {formatBytes(limitBytes)}</span>
      <div class="bar">
        <div style={{ width: `${share * 100}%` }} />
      </div>
    </div>
  );
}

const Misses = ({ count, readUs }: { readonly count: number; readonly readUs: number }): VNode => (
  <span title="Reads from the disk since the node started, and their mean time">
    {count.toLocaleString('en-US')} {count > 0 && <span class="quiet">× {(readUs / count / 1000).toFixed(2)} ms</span>}
  </span>
);

function CapacityRow({ node: { replica, row, overview } }: { readonly node: NodeView }): VNode {
  const capacity = overview?.capacity;
  const freeBytes = capacity?.diskSpareBytes ?? capacity?.diskFreeBytes ?? null;
  const cache = capacity?.cache;
  const meters = {
    State: capacity?.state && <Meter usedBytes={capacity.state.usedBytes} limitBytes={capacity.state.budgetBytes} />,
    Cache: cache && <Meter usedBytes={cache.usedBytes} limitBytes={cache.limitBytes} mayFill />,
    Misses: cache && <Misses count={cache.misses} readUs={cache.readUs} />,
    Heap: capacity && <Meter usedBytes={capacity.heapLiveBytes} limitBytes={capacity.heapLimitBytes} />,
    Memory: capacity && <Meter usedBytes={capacity.residentBytes} limitBytes={capacity.memoryLimitBytes} />,
    Disk: row && (
      <Meter usedBytes={row.diskUsedBytes} limitBytes={freeBytes === null ? null : row.diskUsedBytes + freeBytes} />
    ),
  };
  return (
    <tr>
      <th scope="row">{replica}</th>
      {Object.entries(meters).map(([label, meter]) => (
        <td data-label={label}>{meter ?? none}</td>
      ))}
    </tr>
  );
}

function lastBackupOf(nodes: readonly NodeView[]): string {
  const timesMs = nodes.flatMap(({ overview }) => overview?.capacity.lastBackupMs ?? []);
  return timesMs.length === 0 ? 'No network backup reported' : `Last backup: ${formatTime(Math.max(...timesMs))}`;
}

export const Capacity = ({ nodes }: { readonly nodes: readonly NodeView[] }): VNode => (
  <Card title="Capacity" aside={lastBackupOf(nodes)}>
    <Table
      label="Capacity"
      class="capacity"
      columns={['Replica', 'State', 'Cache', 'Misses', 'Heap', 'Memory', 'Disk']}
    >
      {nodes.map((node) => (
        <CapacityRow key={node.replica} node={node} />
      ))}
    </Table>
  </Card>
);
