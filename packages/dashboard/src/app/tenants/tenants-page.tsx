import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Survey } from '../session/cluster-survey.ts';
import { Card } from '../widgets.tsx';
import { ChannelsCard } from './channels-card.tsx';
import { Pager, pageRows } from './pager.tsx';
import { type Sorting, TenantsTable } from './tenants-table.tsx';
import { usePolled } from './use-polled.ts';

const problems = {
  refused: 'This node has refused the token.',
  'not-found': 'This node does not report tenants. That needs tables, and release 0.4.0 or later.',
  silent: 'This node does not answer, or has not loaded its state.',
} as const;

interface Props {
  readonly survey: Survey;
  readonly token: string | null;
}

/** Shows one node's tenants: the primary's, unless the user has chosen another that answers. */
function TenantsCard({ survey, token }: Props): VNode {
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
  const adminUrl = node?.askedUrl ?? location.origin;
  const answer = usePolled(token, `${adminUrl} ${query}`, (client) => client.tenants(adminUrl, `${query}`));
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
          <Pager page={page} total={answer.body.total} noun="tenant" onPage={(to) => setView({ ...view, page: to })} />
        </>
      ) : (
        <p class={answer === null ? 'quiet' : 'wait'}>{answer === null ? 'Loading…' : problems[answer.type]}</p>
      )}
    </Card>
  );
}

export const TenantsPage = ({ survey, token }: Props): VNode => (
  <>
    <TenantsCard survey={survey} token={token} />
    <ChannelsCard nodes={survey.nodes} token={token} />
  </>
);
