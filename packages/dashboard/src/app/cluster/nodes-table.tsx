import { epochOf, escapeControls, viewInEpoch } from '@kimberlite/base';
import {
  describeAgreement,
  describeDivergence,
  describeStateSync,
  lastRestoreDrill,
  type StateAgreement,
  type StateComparison,
  type StatusRow,
} from '@kimberlite/wire';
import type { ComponentChildren, VNode } from 'preact';
import { formatCount, formatMs, none, plural } from '../format.ts';
import type { NodeView, Survey } from '../session/cluster-survey.ts';
import { Card, Figure, Table } from '../widgets.tsx';
import { certificateExpiry } from './upkeep.ts';
import { conditionOf } from './verdict.ts';

/** The cluster-wide values against which one node's lag and state hash are shown. */
interface Others {
  /** The highest commit that any node reported. */
  readonly head: number;
  readonly states: StateAgreement;
}

const stateLabels: Readonly<Record<StateComparison['result'], readonly [tone: string, text: string]>> = {
  agrees: ['good', 'agrees'],
  differs: ['bad', 'differs'],
  quarantined: ['bad', 'untrusted'],
  'not-compared': ['quiet', 'not compared'],
};

function stateOf({ replica }: StatusRow, { states }: Others): VNode {
  const [tone, text] = stateLabels[states.replicas.find((each) => each.replica === replica)?.result ?? 'not-compared'];
  return <span class={tone}>{text}</span>;
}

type Figures = Readonly<Record<string, (row: StatusRow, others: Others, node: NodeView) => ComponentChildren>>;

const commonFigures: Figures = {
  Epoch: ({ view }) => epochOf(view),
  View: ({ view }) => viewInEpoch(view),
  Op: ({ op }) => formatCount(op),
  Commit: ({ commit }) => formatCount(commit),
  // Trust the lag that a caught-up node reports. Nodes answer at different moments, so their commits differ under load
  // even if all are caught up.
  Lag: ({ health, commit }, { head }) =>
    plural(health?.isCaughtUp && health.hasQuorum ? health.lag : Math.max(health?.lag ?? 0, head - commit), 'op'),
  State: stateOf,
  Clock: ({ clockOffsetUs }) => (clockOffsetUs === null ? none : formatMs(clockOffsetUs / 1000)),
  Version: ({ version }) => version,
};

const zoneFigures: Figures = { Zone: ({ zone }) => zone ?? none };

const tlsFigures: Figures = {
  Certificate: (_row, _others, node) => {
    const expiry = certificateExpiry(node);
    return expiry === null ? none : <Figure {...expiry} />;
  },
};

interface NodeRowProps {
  readonly node: NodeView;
  readonly figures: Figures;
  readonly others: Others;
}

function NodeRow({ node, figures, others }: NodeRowProps): VNode {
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
      {row !== null &&
        Object.entries(figures).map(([label, show]) => <td data-label={label}>{show(row, others, node)}</td>)}
    </tr>
  );
}

function warningsOf(row: StatusRow): readonly string[] {
  const { warnings = [], diskRoom, damageFound, damageRepaired, divergence } = row;
  return [
    ...(divergence ? [`(quarantined): ${describeDivergence(divergence)}`] : []),
    ...warnings.map(({ code, message }) => `(${code}): ${escapeControls(message)}`),
    ...(diskRoom === 'enough' ? [] : [`(disk): ${diskRoom === 'none' ? 'the disk is full' : 'disk space is low'}`]),
    ...(damageFound > damageRepaired
      ? [`(disk): ${plural(damageFound - damageRepaired, 'damaged item')} to repair`]
      : []),
  ];
}

interface NodesTableProps {
  readonly survey: Survey;
  readonly states: StateAgreement;
}

export function NodesTable({ survey: { cluster, nodes }, states }: NodesTableProps): VNode {
  const rows = nodes.flatMap(({ row }) => row ?? []);
  const head = Math.max(0, ...rows.map(({ commit }) => commit));
  const figures = {
    ...(rows.some(({ zone }) => zone !== undefined) && zoneFigures),
    ...commonFigures,
    ...(nodes.some((node) => certificateExpiry(node) !== null) && tlsFigures),
  };
  const aside = (
    <>
      Cluster <code id="cluster">{cluster ?? none}</code>
    </>
  );
  const drill = lastRestoreDrill(rows);
  return (
    <Card title="Nodes" aside={aside}>
      <Table
        label="Nodes"
        class="nodes"
        bodyId="replicas"
        columns={['Replica', 'Role', 'Status', ...Object.keys(figures)]}
      >
        {nodes.map((node) => (
          <NodeRow key={node.replica} node={node} figures={figures} others={{ head, states }} />
        ))}
      </Table>
      {states.replicas.length > 1 && (
        <p id="states" class={states.verdict === 'differ' ? 'bad' : 'quiet'}>
          {describeAgreement(states)}
        </p>
      )}
      {drill && <p class="quiet">{`A restore drill last passed on ${new Date(drill.passedAtMs).toLocaleString()}.`}</p>}
      {rows.map(
        ({ replica, stateSync }) =>
          stateSync && <p class="wait">{`Replica ${replica} is ${describeStateSync(stateSync)}.`}</p>,
      )}
      <ul id="warnings" aria-label="Warnings">
        {rows.flatMap((row) => warningsOf(row).map((text) => <li>{`Warning from replica ${row.replica} ${text}`}</li>))}
      </ul>
    </Card>
  );
}
