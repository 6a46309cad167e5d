import type { Server } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Closes a connection that sends more than `requestsMax` requests in one event-loop iteration. Node parses all that it
 * has read, up to 2 MiB, before any timer can fire, and that may be 60,000 requests.
 */
export function limitPipelining(server: Server, requestsMax: number, congested?: () => void): void {
  const counts = new Map<Socket, number>();
  server.prependListener('request', ({ socket }) => {
    if (counts.size === 0) setImmediate(() => counts.clear());
    const count = (counts.get(socket) ?? 0) + 1;
    counts.set(socket, count);
    if (count > requestsMax) socket.destroy();
    congested?.();
  });
}
