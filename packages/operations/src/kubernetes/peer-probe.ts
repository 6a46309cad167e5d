import { connect } from 'node:net';
import type { Address, NodeConfig } from '@kimberlite/node';

/** The timeout for connecting to a peer. It allows for a DNS lookup and a TCP retransmission. */
const probeTimeoutMs = 5000;

export function listens({ host, port }: Address): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, signal: AbortSignal.timeout(probeTimeoutMs) });
    socket.on('error', () => resolve(false));
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

/** Whether the peer port of any other replica accepts a connection. */
export async function anyPeerListens({
  replica,
  replicas,
}: Pick<NodeConfig, 'replica' | 'replicas'>): Promise<boolean> {
  return (await Promise.all(replicas.filter((_, index) => index !== replica).map(listens))).includes(true);
}
