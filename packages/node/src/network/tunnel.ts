import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { clientSilentTicksMax, closeGraceMs, livenessTickMs } from './socket-limits.ts';
import { refuseUpgrade } from './websocket-upgrade.ts';

/**
 * The idle timeout of a tunnel to another node. That node drops silent clients itself, but a tunnel whose client has
 * stopped reading never sees the close. The timeout is longer than that node's, and than any operator action.
 */
const idleMaxMs = 2 * clientSilentTicksMax * livenessTickMs;

/**
 * Copies bytes both ways between a client and a connected target until either side closes. A side is read only as fast
 * as the other accepts, so a tunnel holds no more than its stream buffers.
 */
export function joinSockets(client: Duplex, target: Socket): void {
  target.setTimeout(idleMaxMs, () => target.destroy());
  client.pipe(target);
  target.pipe(client, { end: false });
}

/**
 * When either socket closes, closes the other. If the target never answered, the client gets an HTTP error from
 * `explain`.
 */
export function closeTogether(client: Duplex, target: Socket, explain: (cause: string) => string): void {
  let cause = 'the connection was closed';
  target.on('error', (error: NodeJS.ErrnoException) => {
    cause = error.code ?? error.message;
  });
  client.once('close', () => target.destroy());
  target.once('close', () => {
    if (client.destroyed) return;
    client.unpipe(target);
    client.resume();
    if (target.bytesRead === 0 && !client.readableEnded) return refuseUpgrade(client, 502, explain(cause));
    client.end();
    setTimeout(() => client.destroy(), closeGraceMs).unref();
  });
}
