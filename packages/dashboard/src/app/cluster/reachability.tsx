import type { VNode } from 'preact';
import { formatMs } from '../format.ts';
import type { NodeView } from '../session/cluster-survey.ts';
import { Card, Table } from '../widgets.tsx';

/** The round-trip time above which a link is shown as slow. It exceeds a normal round trip between continents. */
const slowRoundTripMs = 400;

function linkOf({ replica, row, overview }: NodeView, to: number): readonly [className: string, text: string] {
  if (replica === to) return ['self', ''];
  if (row?.health === undefined) return ['unknown', 'unknown'];
  const roundTripMs = overview?.roundTripsMs[to] ?? null;
  if (!row.health.contacts.includes(to)) return roundTripMs === null ? ['bad', 'down'] : ['wait', 'no reply'];
  if (roundTripMs === null) return ['good', 'yes'];
  return [roundTripMs < slowRoundTripMs ? 'good' : 'wait', formatMs(roundTripMs)];
}

/** A matrix of what each node reports about its link to each other node. */
export const Reachability = ({ nodes }: { readonly nodes: readonly NodeView[] }): VNode => (
  <Card title="Reachability" aside="Round trip between replicas">
    <Table label="Reachability" class="matrix" columns={['From', ...nodes.map(({ replica }) => `To ${replica}`)]}>
      {nodes.map((from) => (
        <tr key={from.replica}>
          <th scope="row">{from.replica}</th>
          {nodes.map(({ replica }) => {
            const [className, text] = linkOf(from, replica);
            return <td class={className}>{text}</td>;
          })}
        </tr>
      ))}
    </Table>
  </Card>
);
