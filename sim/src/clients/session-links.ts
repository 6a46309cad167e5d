import { assert, replicasMax } from '@kimberlite/base';
import type { SessionInput, SessionOutput } from '@kimberlite/client';
import type { ClientLinks } from './client-links.ts';

export const endpointOf = (node: number): string => `ws://sim-${node}:7001`;

type LinkInput = Extract<SessionInput, { readonly type: 'connected' | 'disconnected' | 'frame' }>;
type LinkOutput = Extract<SessionOutput, { readonly type: 'connect' | 'disconnect' | 'send' }>;

/** Executes the connection outputs of one SDK session on simulated links instead of sockets. */
export class SessionLinks {
  private readonly links: ClientLinks;
  private readonly client: number;
  private readonly onInput: (input: LinkInput) => void;
  private readonly isStream: boolean;
  private readonly connections = new Map<number, number>();

  constructor(links: ClientLinks, client: number, onInput: (input: LinkInput) => void, isStream = false) {
    this.links = links;
    this.client = client;
    this.onInput = onInput;
    this.isStream = isStream;
  }

  execute(output: LinkOutput): void {
    if (output.type === 'connect') return this.dial(output.connection, output.endpoint);
    const link = this.connections.get(output.connection);
    if (link === undefined) return;
    if (output.type === 'send') return this.links.sendToNode(link, output.frame);
    this.connections.delete(output.connection);
    this.links.closeFromClient(link);
  }

  /** Closes every connection. The session receives no further inputs from them. */
  leave(): void {
    const links = [...this.connections.values()];
    this.connections.clear();
    for (const link of links) this.links.closeFromClient(link);
  }

  private dial(connection: number, endpoint: string): void {
    const node = Array.from({ length: replicasMax }, (_, i) => i).find((i) => endpointOf(i) === endpoint);
    assert(node !== undefined, () => `the session connects to an unknown endpoint: ${endpoint}`);
    let link = -1;
    const current = (): boolean => this.connections.get(connection) === link;
    link = this.links.dial(this.client, node, {
      opened: () => current() && this.onInput({ type: 'connected', connection }),
      received: (frame) => current() && this.onInput({ type: 'frame', connection, frame }),
      closed: () => {
        if (!current()) return;
        this.connections.delete(connection);
        this.onInput({ type: 'disconnected', connection, reason: 'closed' });
      },
      isStream: this.isStream,
    });
    this.connections.set(connection, link);
  }
}
