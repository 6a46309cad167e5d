import { escapeControls } from '@kimberlite/base';
import type { VNode } from 'preact';
import { Loaded, SourceContext, useLoad, useSource } from '../data/loading.tsx';
import { formatCount, plural } from '../format.ts';
import type { Survey } from '../session/cluster-survey.ts';
import { type Scope, scopeOf } from '../session/token.ts';
import { Card, Table } from '../widgets.tsx';
import { countFailures, type FailureCounts, totalOf } from './failure-counts.ts';
import { FailureList } from './failure-list.tsx';
import { actions, timers } from './work-kinds.ts';

/** The most tenants that the overview lists. */
const listedMax = 200;

function TenantWork({ tenantId, scope }: { readonly tenantId: number; readonly scope: Scope }): VNode {
  const counts = useLoad((reader, signal) => countFailures(reader, tenantId, signal));
  const [tenant] = counts.value ?? [];
  const shared = { tenantId, mayRetry: scope.isAdmin, recount: counts.reload };
  const ofTimers =
    tenant && `${formatCount(tenant.failedTimers)} failed, ${formatCount(tenant.retryingTimers)} still being retried`;
  return (
    <div class="stack">
      <nav class="trail" aria-label="Location">
        {scope.tenantId === null && <a href="#work">All tenants</a>}
        <a href={`#work?tenant=${tenantId}`} aria-current="page">{`Tenant ${tenantId}`}</a>
        {!scope.isAdmin && <span class="quiet end">A retry needs the admin role.</span>}
      </nav>
      {tenant?.heldAt != null && (
        <p class="wait">
          This tenant's work is held. Nothing runs until <code>kimberlite work release</code>.
        </p>
      )}
      <FailureList kind={timers} summary={ofTimers ?? ''} {...shared} />
      <FailureList kind={actions} summary={tenant ? `${formatCount(tenant.failedActions)} failed` : ''} {...shared} />
    </div>
  );
}

function TenantsTable({ all }: { readonly all: readonly FailureCounts[] }): VNode {
  const tenants = all
    .filter((each) => totalOf(each) > 0 || each.heldAt !== null)
    .sort((a, b) => totalOf(b) - totalOf(a));
  if (tenants.length === 0) return <p class="quiet">No timer or action has failed.</p>;
  return (
    <>
      <Table
        label="Failed work by tenant"
        bodyId="failing"
        columns={['Tenant', 'Failed timers', 'Being retried', 'Failed actions']}
      >
        {tenants.slice(0, listedMax).map(({ tenantId, name, heldAt, failedTimers, retryingTimers, failedActions }) => (
          <tr key={tenantId}>
            <th scope="row">
              <a class="brief" href={`#work?tenant=${tenantId}`}>{`${tenantId} · ${escapeControls(name)}`}</a>
              {heldAt !== null && <span class="wait"> held</span>}
            </th>
            {[failedTimers, retryingTimers, failedActions].map((count) => (
              <td>{formatCount(count)}</td>
            ))}
          </tr>
        ))}
      </Table>
      {tenants.length > listedMax && (
        <p class="quiet">
          <code>kimberlite work list</code> shows {plural(tenants.length - listedMax, 'more tenant')}.
        </p>
      )}
    </>
  );
}

function AllTenants(): VNode {
  const counts = useLoad((reader, signal) => countFailures(reader, 0, signal));
  return (
    <Card title="Failed work" aside="Select a tenant to see and retry its timers and actions.">
      <Loaded from={counts}>
        {(all) => (
          <>
            <TenantsTable all={all} />
            <div class="pager">
              <button type="button" class="end" onClick={counts.reload}>
                Refresh
              </button>
            </div>
          </>
        )}
      </Loaded>
    </Card>
  );
}

interface Props {
  readonly survey: Survey;
  readonly token: string | null;
  readonly tenantId: number | undefined;
  readonly onRefused: (reason: string) => void;
}

/** The failed timers and started actions. */
export function WorkPage({ survey, token, tenantId: asked, onRefused }: Props): VNode {
  const source = useSource(survey, token, onRefused);
  const scope = scopeOf(token);
  const tenantId = asked ?? scope.tenantId;
  if (survey.cluster === null) return <p class="bad">No node answers this browser.</p>;
  return (
    <SourceContext.Provider value={source}>
      {tenantId === null ? <AllTenants /> : <TenantWork key={tenantId} tenantId={tenantId} scope={scope} />}
    </SourceContext.Provider>
  );
}
