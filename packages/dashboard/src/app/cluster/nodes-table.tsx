import type { StatusRow } from '@kimberlite/wire';
import type { ComponentChildren, VNode } from 'preact';
import { formatCount, formatMs, none, plural } from '../format.ts';
import type { NodeView, Survey } from '../session/cluster-survey.ts';
import { Card, Table } from '../widgets.tsx';
import { conditionOf } from './verdict.ts';

/** `head` is the highest commit that any node reported. */
const figures: Readonly<Record<string, (row: StatusRow, head: number) => ComponentChildren>> = {
  View: ({ view }) => view,
  Op: ({ op }) => formatCount(op),
  Commit: ({ commit }) => formatCount(commit),
  // Nodes answer at different moments, so their commits differ under load even if all are caught up.
  Lag: ({ health, commit }, head) =>
    plural(health?.isCaughtUp && health.hasQuorum ? health.lag : Math.max(health?.lag ?? 0, head - commit), 'op'),
  'State hash': ({ stateHash, stateHashOp }) =>
    stateHash && <code>{`${stateHash.slice(0, 12)} @ ${stateHashOp}`}</code>,
  Clock: ({ clockOffsetUs }) => (clockOffsetUs === null ? none : formatMs(clockOffsetUs / 1000)),
  Version: ({ version }) => version,
};

function NodeRow({ node, head }: { readonly node: NodeView; readonly head: number }): VNode {
  const { replica, endpoint, row, problem } = node;
  const [tone, condition] = row === null ? ['bad', problem] : conditionOf(row);
  return (
    <tr>
      <th scope="row">
        {replica} <span class="quiet">{endpoint}</span>
      </th>
      <td data-label="Role">{row?.role ? <span class={`role ${row.role}`}>{row.role}</span> : none}</td>
      <td data-label="Status" colSpan={row === null ? Object.keys(figures).length + 1 : 1}>
        <span class={`dot ${tone}`}>{condition}</span>
      </td>
      {row !== null && Object.entries(figures).map(([label, show]) => <td data-label={label}>{show(row, head)}</td>)}
    </tr>
  );
}

function warningsOf({ warnings = [], diskRoom, damageFound, damageRepaired }: StatusRow): readonly string[] {
  return [
    ...warnings.map(({ code, message }) => `(${code}): ${message}`),
    ...(diskRoom === 'enough' ? [] : [`(disk): ${diskRoom === 'none' ? 'the disk is full' : 'disk space is low'}`]),
    ...(damageFound > damageRepaired
      ? [`(disk): ${plural(damageFound - damageRepaired, 'damaged item')} to repair`]
      : []),
  ];
}

export function NodesTable({ survey: { cluster, nodes } }: { readonly survey: Survey }): VNode {
  const rows = nodes.flatMap(({ row }) => row ?? []);
  const head = Math.max(0, ...rows.map(({ commit }) => commit));
  const aside = (
    <>
      Cluster <code id="cluster">{cluster ?? none}</code>
    </>
  );
  return (
    <Card title="Nodes" aside={aside}>
      <Table
        label="Nodes"
        class="nodes"
        bodyId="replicas"
        columns={['Replica', 'Role', 'Status', ...Object.keys(figures)]}
      >
        {nodes.map((node) => (
          <NodeRow key={node.replica} node={node} head={head} />
        ))}
      </Table>
      <ul id="warnings" aria-label="Warnings">
        {rows.flatMap((row) => warningsOf(row).map((text) => <li>{`Warning from replica ${row.replica} ${text}`}</li>))}
      </ul>
    </Card>
  );
}
