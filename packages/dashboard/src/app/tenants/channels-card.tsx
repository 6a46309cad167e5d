import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { formatCount } from '../format.ts';
import { linkTo } from '../route.ts';
import type { AdminClient } from '../session/admin-client.ts';
import type { NodeView } from '../session/cluster-survey.ts';
import { Card, Table } from '../widgets.tsx';
import { type ChannelSums, sumChannels } from './channel-sums.ts';
import { Pager, pageRows } from './pager.tsx';
import { usePolled } from './use-polled.ts';

const columns = ['Channel', 'Tenant', 'Subscribers', 'Present'];

async function askAll(client: AdminClient, nodes: readonly NodeView[]): Promise<ChannelSums> {
  const ask = async ({ replica, askedUrl }: NodeView) =>
    [replica, askedUrl === undefined ? ({ type: 'silent' } as const) : await client.channels(askedUrl)] as const;
  return sumChannels(await Promise.all(nodes.map(ask)));
}

interface Props {
  readonly nodes: readonly NodeView[];
  readonly token: string | null;
}

/** Null while no channel has subscribers. */
export function ChannelsCard({ nodes, token }: Props): VNode | null {
  const [chosen, setChosen] = useState(0);
  const sums = usePolled(token, nodes.map(({ askedUrl }) => askedUrl).join(), (client) => askAll(client, nodes));
  if (sums === null || sums.channels.length === 0) return null;
  const { channels, incomplete } = sums;
  const page = Math.min(chosen, Math.ceil(channels.length / pageRows) - 1);
  return (
    <Card title="Channels" aside="Now, on all nodes and for all parameters. Present subscribers have set a value.">
      <Table label="Channels" class="channels" columns={columns}>
        {channels.slice(page * pageRows, (page + 1) * pageRows).map(({ tenantId, name, subscribers, present }) => (
          <tr key={`${tenantId} ${name}`}>
            <th scope="row">{name}</th>
            <td>
              <a href={linkTo({ tenantId })}>{tenantId}</a>
            </td>
            <td>{formatCount(subscribers)}</td>
            <td>{formatCount(present)}</td>
          </tr>
        ))}
      </Table>
      {channels.length > pageRows && <Pager page={page} total={channels.length} noun="channel" onPage={setChosen} />}
      {incomplete.length > 0 && (
        <p class="wait">{`Some or all subscribers of replica ${incomplete.join(', ')} are not counted.`}</p>
      )}
    </Card>
  );
}
