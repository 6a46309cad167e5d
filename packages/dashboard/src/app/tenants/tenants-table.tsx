import type { TenantReport, TenantSort } from '@kimberlite/wire';
import type { ComponentChildren, VNode } from 'preact';
import { BriefValue } from '../data/value-view.tsx';
import { formatBytes, formatCount, formatRate, none } from '../format.ts';
import { linkTo } from '../route.ts';
import { Table } from '../widgets.tsx';

export interface Sorting {
  readonly sort: TenantSort;
  readonly order: 'asc' | 'desc';
}

interface Column extends Sorting {
  readonly title: string;
  readonly show: (tenant: TenantReport) => ComponentChildren;
}

const rate = (perSecond: number): string => (perSecond < 0.1 ? '<0.1' : formatRate(Math.round(perSecond * 10) / 10));
const percent = (share: number): string => (share < 0.001 ? '<0.1%' : `${(100 * share).toFixed(1)}%`);

const figure = (
  title: string,
  sort: Exclude<TenantSort, 'name' | 'state'>,
  format: (value: number) => string,
): Column => ({
  title,
  sort,
  order: 'desc',
  show: (tenant) => (tenant[sort] === 0 ? none : format(tenant[sort])),
});

function showName({ tenantId, name, state }: TenantReport): ComponentChildren {
  const text = name === '' ? none : <BriefValue value={name} type="text" />;
  return /^(active|frozen|leaving)/.test(state) ? <a href={linkTo({ tenantId })}>{text}</a> : text;
}

const showState = ({ state, endpoints }: TenantReport): VNode => (
  <>
    <span class={state === 'active' || state === 'moved' ? 'quiet' : 'wait'}>{state}</span>
    {endpoints.length > 0 && (
      <small title={endpoints.join(', ')}>{` ${state.startsWith('arriving') ? 'from' : 'to'} ${endpoints[0]}`}</small>
    )}
  </>
);

/** Each column's `order` is the sort order that the first click on its header selects. */
const columns: readonly Column[] = [
  { title: 'Id', sort: 'tenantId', order: 'asc', show: ({ tenantId }) => tenantId },
  { title: 'Name', sort: 'name', order: 'asc', show: showName },
  { title: 'State', sort: 'state', order: 'desc', show: showState },
  figure('Size', 'usedBytes', formatBytes),
  figure('Rows', 'rows', formatCount),
  figure('Calls/s', 'calls', rate),
  figure('Errors/s', 'errors', rate),
  figure('Misses/s', 'misses', rate),
  figure('Time', 'time', percent),
  figure('Writes', 'write', percent),
  figure('Queries', 'query', percent),
  figure('Functions', 'function', percent),
  figure('Live', 'live', percent),
  figure('Timers', 'timer', percent),
];

interface Props {
  readonly tenants: readonly TenantReport[];
  readonly sorting: Sorting;
  readonly onSort: (sorting: Sorting) => void;
}

export function TenantsTable({ tenants, sorting, onSort }: Props): VNode {
  const isAscending = sorting.order === 'asc';
  const heading = ({ title, sort, order }: Column): VNode => {
    const isSorted = sort === sorting.sort;
    const next: Sorting = { sort, order: isSorted ? (isAscending ? 'desc' : 'asc') : order };
    return (
      <button type="button" aria-pressed={isSorted} onClick={() => onSort(next)}>
        {isSorted ? `${title} ${isAscending ? '↑' : '↓'}` : title}
      </button>
    );
  };
  return (
    <Table label="Tenants" class="tenants" columns={columns.map(heading)}>
      {tenants.map((tenant) => (
        <tr key={tenant.tenantId}>
          {columns.map(({ show }, i) => (i === 0 ? <th scope="row">{show(tenant)}</th> : <td>{show(tenant)}</td>))}
        </tr>
      ))}
    </Table>
  );
}
