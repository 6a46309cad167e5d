import { assert, replicasMax } from '@kimberlite/base';
import type { SessionInput, SessionOutput } from '@kimberlite/client';
import type { ClientLinks } from './client-links.ts';

const firstPort = 7001;

/** `site` is the number of the cluster within its run. */
export const endpointOf = (node: number, site = 0): string => `ws://sim-${node}:${firstPort + site}`;

/** The links to the only cluster of a run, or to each of them. */
export type Reachable = ClientLinks | readonly ClientLinks[];

type LinkInput = Extract<SessionInput, { readonly type: 'connected' | 'disconnected' | 'frame' }>;
type LinkOutput = Extract<SessionOutput, { readonly type: 'connect' | 'disconnect' | 'send' }>;

/** Executes the connection outputs of one SDK session on simulated links instead of sockets. */
export class SessionLinks {
  private readonly sites: readonly ClientLinks[];
  private readonly client: number;
  private readonly onInput: (input: LinkInput) => void;
  private readonly isStream: boolean;
  private readonly connections = new Map<number, { readonly links: ClientLinks; readonly link: number }>();

  constructor(links: Reachable, client: number, onInput: (input: LinkInput) => void, isStream = false) {
    this.sites = [links].flat();
    this.client = client;
    this.onInput = onInput;
    this.isStream = isStream;
  }

  execute(output: LinkOutput): void {
    if (output.type === 'connect') return this.dial(output.connection, output.endpoint);
    const open = this.connections.get(output.connection);
    if (open === undefined) return;
    const { links, link } = open;
    if (output.type === 'send') return links.sendToNode(link, output.frame);
    this.connections.delete(output.connection);
    links.closeFromClient(link);
  }

  /** Closes every connection. The session receives no further inputs from them. */
  leave(): void {
    const open = [...this.connections.values()];
    this.connections.clear();
    for (const { links, link } of open) links.closeFromClient(link);
  }

  private dial(connection: number, endpoint: string): void {
    const site = Number(endpoint.split(':').at(-1)) - firstPort;
    const links = this.sites[site];
    const node = Array.from({ length: replicasMax }, (_, i) => i).find((i) => endpointOf(i, site) === endpoint);
    assert(links !== undefined && node !== undefined, () => `the session connects to an unknown endpoint: ${endpoint}`);
    let link = -1;
    const current = (): boolean => this.connections.get(connection)?.link === link;
    link = links.dial(this.client, node, {
      opened: () => current() && this.onInput({ type: 'connected', connection }),
      received: (frame) => current() && this.onInput({ type: 'frame', connection, frame }),
      closed: () => {
        if (!current()) return;
        this.connections.delete(connection);
        this.onInput({ type: 'disconnected', connection, reason: 'closed' });
      },
      isStream: this.isStream,
    });
    this.connections.set(connection, { links, link });
  }
}
