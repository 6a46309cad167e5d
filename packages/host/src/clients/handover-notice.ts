import { isInForce, type ReplicaId } from '@kimberlite/base';
import { primaryIn, type Replica } from '@kimberlite/vsr';
import type { ConnectionId } from '../context/ports.ts';
import type { Connections } from './connections.ts';
import type { Responses } from './responses.ts';

/**
 * The most clients that are notified. With more, the next primary would still be busy with their handshakes when its
 * view starts.
 */
export const notifiedClientsMax = 64;

/**
 * Names the next primary to the clients that wrote last, so that their handshakes with it happen while writes continue.
 * A client reports that it has connected by asking for the status. The notice is only a hint: no request moves before
 * the view changes.
 */
export class HandoverNotice<State> {
  private readonly connections: Connections;
  private readonly responses: Responses<State>;
  private awaited: readonly ConnectionId[] = [];

  constructor(connections: Connections, responses: Responses<State>) {
    this.connections = connections;
    this.responses = responses;
  }

  /** Whether a notified client has yet to connect to the successor. */
  get isPending(): boolean {
    return this.awaited.some((connection) => this.connections.isOpen(connection));
  }

  send(replica: Replica<State>, isUp: (peer: ReplicaId) => boolean): void {
    const { group, view, self, intake } = replica;
    const order = group.voters.map((_, i) => primaryIn(group, view + 1 + i) as ReplicaId);
    const successor = order.find((voter) => voter !== self && isUp(voter));
    this.awaited = [];
    if (successor === undefined || !intake.serving) return;
    this.awaited = this.latestWriters(replica);
    for (const connection of this.awaited)
      this.responses.send(connection, { type: 'view', successor, ...this.responses.currentView() });
  }

  confirm(connection: ConnectionId): void {
    if (this.awaited.includes(connection)) this.awaited = this.awaited.filter((other) => other !== connection);
  }

  private latestWriters({ clientTable }: Replica<State>): ConnectionId[] {
    const writers = [...this.connections.clients()].flatMap(([client, connection]) => {
      const lastOp = clientTable.sessions.get(client)?.lastOp;
      // Skip connections that stand for one forwarded call (`SingleCall`). A `view` message would end such a call
      // before its reply, and the node that made it would have to send it again.
      if (lastOp === undefined || this.responses.singleCalls.has(connection)) return [];
      return isInForce('prepared-handovers', this.connections.versionOf(connection)) ? { connection, lastOp } : [];
    });
    return writers
      .sort((a, b) => b.lastOp - a.lastOp)
      .slice(0, notifiedClientsMax)
      .map(({ connection }) => connection);
  }
}
