import { describeModuleDifference, type FunctionTotals } from '@kimberlite/wire';
import type { VNode } from 'preact';
import { formatCount, formatMs, none } from '../format.ts';
import type { NodeView } from '../session/cluster-survey.ts';
import { Card, Table } from '../widgets.tsx';

const columns = ['Function', 'Kind', 'Calls', 'Rejected', 'Refused', 'Errors', 'Mean time', 'Total time'];

/** `totals` has one entry for each node whose module has the function. */
function FunctionRow({ name, totals }: { readonly name: string; readonly totals: readonly FunctionTotals[] }): VNode {
  const sum = (field: Exclude<keyof FunctionTotals, 'name' | 'kind'>): number =>
    totals.reduce((total, each) => total + each[field], 0);
  const calls = sum('ok') + sum('rejected') + sum('refused') + sum('failed');
  return (
    <tr>
      <th scope="row">{name}</th>
      <td class="quiet">{totals[0]?.kind}</td>
      <td>{formatCount(calls)}</td>
      <td>{formatCount(sum('rejected'))}</td>
      <td>{formatCount(sum('refused'))}</td>
      <td class={sum('failed') > 0 ? 'bad' : ''}>{formatCount(sum('failed'))}</td>
      <td>{calls === 0 ? none : formatMs(sum('tookMs') / calls)}</td>
      <td>{calls === 0 ? none : formatMs(sum('tookMs'))}</td>
    </tr>
  );
}

/** Null if no node has functions. */
export function FunctionsTable({ nodes }: { readonly nodes: readonly NodeView[] }): VNode | null {
  const totals = nodes.flatMap(({ overview }) => overview?.functions ?? []);
  if (totals.length === 0) return null;
  const rows = nodes.flatMap(({ row }) => row ?? []);
  const difference = describeModuleDifference(rows);
  const hash = difference === null ? rows[0]?.functionsHash : undefined;
  const aside = (
    <>
      {hash !== undefined && (
        <>
          Module <code>{hash}</code>.{' '}
        </>
      )}
      Since each node started
    </>
  );
  return (
    <Card title="Functions" aside={aside}>
      <Table label="Functions" columns={columns}>
        {[...new Set(totals.map(({ name }) => name))].sort().map((name) => (
          <FunctionRow key={name} name={name} totals={totals.filter((each) => each.name === name)} />
        ))}
      </Table>
      {difference !== null && <p class="wait">{difference}</p>}
    </Card>
  );
}
