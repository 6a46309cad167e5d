import { escapeControls } from '@kimberlite/base';
import type { ReleaseList, ReleaseSummary } from '@kimberlite/wire';
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Alert } from '../data/loading.tsx';
import { formatCount, none } from '../format.ts';
import { AdminClient, type Answer } from '../session/admin-client.ts';
import type { NodeView, Survey } from '../session/cluster-survey.ts';
import { Card, Table } from '../widgets.tsx';

const problems = {
  'not-found': 'This node does not list releases. Upgrade it to 0.6.0 or later.',
  silent: 'No node has answered with its releases. It may still be catching up.',
} as const;

const withdrawals = { all: 'all withdrawn', unhashed: 'unhashed ones withdrawn' } as const;

function ReleaseRow({
  release,
  nodes,
}: {
  readonly release: ReleaseSummary;
  readonly nodes: readonly NodeView[];
}): VNode {
  const { id, state, entry, codeFiles, siteFiles, withdrawn } = release;
  const running = nodes.flatMap(({ replica, row }) => (row?.functionsHash === id ? replica : []));
  return (
    <tr>
      <th scope="row">
        <code>{id}</code>
      </th>
      <td class={state === 'in force' ? 'good' : ''}>{state}</td>
      <td>{running.join(', ') || none}</td>
      <td>
        <bdi class="brief">{escapeControls(entry)}</bdi>
      </td>
      <td>{formatCount(codeFiles)}</td>
      <td>
        {formatCount(siteFiles)} {withdrawn && <small>{withdrawals[withdrawn]}</small>}
      </td>
    </tr>
  );
}

/** Why a node does not run the release in force, or null if it does. */
function lagOf({ replica, row, problem }: NodeView, id: string): string | null {
  if (row?.functionsHash === id) return null;
  const failure = row?.warnings?.find(({ code }) => code === 'release-load-failed')?.message;
  return escapeControls(`Replica ${replica}: ${problem ?? failure ?? 'has not loaded the release in force'}`);
}

function Releases({ list, nodes }: { readonly list: ReleaseList; readonly nodes: readonly NodeView[] }): VNode {
  const { releases, pending, allowsDeploys } = list;
  const [inForce] = releases;
  if (!allowsDeploys)
    return (
      <p class="quiet">
        This cluster takes no releases. They need <code>deploys: allow</code> on every node.
      </p>
    );
  return (
    <>
      {pending && (
        <p class="wait">
          The deploy of <code>{pending}</code> has not finished.
        </p>
      )}
      {inForce === undefined ? (
        <p class="quiet">
          Nothing has been deployed. Run <code>kimberlite deploy</code>.
        </p>
      ) : (
        <>
          <Table
            label="Kept releases"
            bodyId="kept"
            columns={['Release', 'State', 'On replicas', 'Module', 'Code files', 'Site files']}
          >
            {releases.map((release) => (
              <ReleaseRow key={release.id} release={release} nodes={nodes} />
            ))}
          </Table>
          {nodes
            .flatMap((node) => lagOf(node, inForce.id) ?? [])
            .map((text) => (
              <p class="wait">{text}</p>
            ))}
        </>
      )}
    </>
  );
}

/**
 * Lists the application's releases. It fetches the list again only when a node has switched to another release, because
 * each request adds a line to the audit log.
 */
export function ReleasesPage({
  survey: { nodes },
  token,
}: {
  readonly survey: Survey;
  readonly token: string | null;
}): VNode {
  const [answer, setAnswer] = useState<Answer<ReleaseList> | null>(null);
  const [attempt, setAttempt] = useState(0);
  const node = nodes.find(({ row }) => row?.role === 'primary') ?? nodes.find(({ row }) => row !== null);
  const adminUrl = node?.askedUrl ?? location.origin;
  useEffect(() => {
    let isStopped = false;
    void new AdminClient(location.origin, token).releases(adminUrl).then((next) => isStopped || setAnswer(next));
    return () => {
      isStopped = true;
    };
  }, [token, adminUrl, attempt, nodes.map(({ row }) => row?.functionsHash).join()]);
  return (
    <Card
      title="Releases"
      aside={
        <>
          <code>kimberlite deploy --rollback</code> returns to the previous one.
        </>
      }
    >
      {answer === null ? (
        <p class="quiet">Loading…</p>
      ) : answer.type === 'answered' ? (
        <Releases list={answer.body} nodes={nodes} />
      ) : (
        <Alert text={answer.type === 'refused' ? answer.reason : problems[answer.type]} />
      )}
      <div class="pager">
        <button type="button" class="end" onClick={() => setAttempt(attempt + 1)}>
          Refresh
        </button>
      </div>
    </Card>
  );
}
