import type { NodeTenants } from '@kimberlite/wire';
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { formatCount, plural } from '../format.ts';
import { AdminClient, type Answer } from '../session/admin-client.ts';
import type { Survey } from '../session/cluster-survey.ts';
import { Card } from '../widgets.tsx';
import { type Sorting, TenantsTable } from './tenants-table.tsx';

const pageRows = 50;
const periodMs = 5000;
/** The debounce delay of the search box. Each request makes the node go through all tenants. */
const typingMs = 150;

const problems = {
  refused: 'This node has refused the token.',
  'not-found': 'This node does not report tenants. That needs tables, and release 0.4.0 or later.',
  silent: 'This node does not answer, or has not loaded its state.',
} as const;

/** Polls a node for its list of tenants. The previous answer stays until the next has arrived. */
function useTenants(token: string | null, adminUrl: string, query: string): Answer<NodeTenants> | null {
  const [answer, setAnswer] = useState<Answer<NodeTenants> | null>(null);
  useEffect(() => {
    const client = new AdminClient(location.origin, token);
    let isStopped = false;
    const poll = async (): Promise<void> => {
      const next = isStopped || document.hidden ? null : await client.tenants(adminUrl, query);
      if (isStopped) return;
      if (next !== null) setAnswer(next);
      setTimeout(poll, periodMs);
    };
    setTimeout(poll, typingMs);
    return () => {
      isStopped = true;
    };
  }, [token, adminUrl, query]);
  return answer;
}

interface PagerProps {
  readonly page: number;
  readonly total: number;
  readonly onPage: (page: number) => void;
}

function Pager({ page, total, onPage }: PagerProps): VNode {
  const pages = Math.max(1, Math.ceil(total / pageRows));
  // Use `aria-disabled`, because a disabled button would lose the keyboard's focus.
  const turn = (label: string, to: number): VNode => (
    <button type="button" aria-disabled={to < 0 || to >= pages} onClick={() => to >= 0 && to < pages && onPage(to)}>
      {label}
    </button>
  );
  return (
    <div class="pager">
      {turn('Previous', Math.min(page, pages) - 1)}
      {turn('Next', page + 1)}
      <span class="quiet">{`Page ${formatCount(page + 1)} of ${formatCount(pages)}`}</span>
      <span class="quiet end" role="status">
        {plural(total, 'tenant')}
      </span>
    </div>
  );
}

/** Shows one node's tenants: the primary's, unless the user has chosen another that answers. */
export function TenantsPage({ survey, token }: { readonly survey: Survey; readonly token: string | null }): VNode {
  const [chosen, setChosen] = useState<number | null>(null);
  const [view, setView] = useState<Sorting & { readonly search: string; readonly page: number }>({
    sort: 'time',
    order: 'desc',
    search: '',
    page: 0,
  });
  const nodes = survey.nodes.filter(({ row }) => row !== null);
  const node =
    nodes.find(({ replica }) => replica === chosen) ?? nodes.find(({ row }) => row?.role === 'primary') ?? nodes[0];
  const { page, ...asked } = view;
  const query = new URLSearchParams({ ...asked, offset: `${page * pageRows}`, limit: `${pageRows}` });
  const answer = useTenants(token, node?.askedUrl ?? location.origin, `${query}`);
  return (
    <Card
      title="Tenants"
      aside="Load on one node in the last minute. Time is a share of that node's, and the later columns are its parts."
    >
      <div class="fields">
        <label>
          <span>Id, name or state</span>
          <input
            type="search"
            maxLength={256}
            value={view.search}
            onInput={(event) => setView({ ...view, search: event.currentTarget.value, page: 0 })}
          />
        </label>
        <label>
          <span>Node</span>
          <select value={node?.replica} onChange={(event) => setChosen(Number(event.currentTarget.value))}>
            {nodes.map(({ replica, row }) => (
              <option key={replica} value={replica}>{`Replica ${replica} (${row?.role})`}</option>
            ))}
          </select>
        </label>
      </div>
      {answer?.type === 'answered' ? (
        <>
          <TenantsTable
            tenants={answer.body.tenants}
            sorting={view}
            onSort={(sorting) => setView({ ...view, ...sorting, page: 0 })}
          />
          <Pager page={page} total={answer.body.total} onPage={(to) => setView({ ...view, page: to })} />
        </>
      ) : (
        <p class={answer === null ? 'quiet' : 'wait'}>{answer === null ? 'Loading…' : problems[answer.type]}</p>
      )}
    </Card>
  );
}
