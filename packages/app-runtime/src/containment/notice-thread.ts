import type { LookupFunction, Socket } from 'node:net';
import type { PeerCertificate } from 'node:tls';
import type { CrashNotice, NoticeTarget, RelayedNotice } from '../ports/peer-notices.ts';

export interface NoticeLinks {
  /** Replaces the connection to a peer, or with null closes it. */
  readonly dial: (peer: number, target: NoticeTarget | null) => void;
  readonly send: (notice: CrashNotice) => void;
  /**
   * Sends a pause notice to the peers that are connected now. Unlike `send`, it does not repeat the notice on later
   * connections.
   */
  readonly broadcast: (notice: { readonly pauseMs: number }) => void;
  readonly relay: (relayed: RelayedNotice) => void;
}

/**
 * Creates the watchdog's connections to the peers. They are opened in advance, because a crashing process has no time
 * for a handshake. This function's source text runs in a worker thread, so it must not refer to anything outside
 * itself.
 */
export function noticeLinks(
  hasName: (names: string | undefined, name: string) => boolean,
  closed: (peer: number, wasOpen: boolean) => void,
): NoticeLinks {
  /** Keeps a firewall from forgetting a connection that is idle for months. */
  const keepAliveMs = 30_000;
  const links = new Map<number, { readonly socket: Socket; isOpen: boolean }>();
  let current: CrashNotice = { running: null };

  function connect({ host, port, addresses, tls }: NoticeTarget, ready: () => void): Socket {
    const lookup: LookupFunction = (_host, _options, done) => process.nextTick(done, null, addresses);
    const options = { host, port, lookup, autoSelectFamily: true };
    if (tls === null) return process.getBuiltinModule('node:net').connect(options, ready);
    const checkServerIdentity = (_host: string, { subjectaltname }: PeerCertificate): Error | undefined =>
      hasName(subjectaltname, tls.peerName) ? undefined : new Error('the certificate is not that of a peer');
    const secure = { rejectUnauthorized: true, checkServerIdentity, ...options, ...tls.context };
    return process.getBuiltinModule('node:tls').connect(secure, ready);
  }

  function dial(peer: number, target: NoticeTarget | null): void {
    links.get(peer)?.socket.destroy();
    links.delete(peer);
    if (target === null) return;
    const socket = connect(target, () => socket.write(target.request, 'latin1'));
    const link = { socket, isOpen: false };
    links.set(peer, link);
    socket.setTimeout(target.timeoutMs, () => socket.destroy());
    socket.once('data', (response: Buffer) => {
      link.isOpen = response.toString('latin1', 0, 12) === 'HTTP/1.1 101';
      if (!link.isOpen) return void socket.destroy();
      socket.setTimeout(0).setNoDelay().setKeepAlive(true, keepAliveMs);
      socket.write(`${JSON.stringify(current)}\n`);
    });
    socket.on('error', () => {});
    socket.once('close', () => {
      if (links.get(peer) !== link) return;
      links.delete(peer);
      closed(peer, link.isOpen);
    });
  }

  function send(notice: CrashNotice): void {
    current = { ...current, ...notice };
    broadcast(notice);
  }

  function broadcast(notice: object): void {
    for (const { socket, isOpen } of links.values()) if (isOpen) socket.write(`${JSON.stringify(notice)}\n`);
  }

  function relay(relayed: RelayedNotice): void {
    for (const [peer, { socket, isOpen }] of links)
      if (isOpen && peer !== relayed.peer) socket.write(`${JSON.stringify({ relayed })}\n`);
  }

  return { dial, send, broadcast, relay };
}
