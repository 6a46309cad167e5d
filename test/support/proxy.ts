import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface ProxyOptions {
  /** The loopback port to forward to, or a function that picks it for the nth connection. */
  readonly to: number | ((nth: number) => number);
  /** The port to listen on. Default: any free one. */
  readonly port?: number;
  /** Limits the bytes that travel towards `to`. Answers are not limited. */
  readonly limit?: { readonly bytes: number; readonly everyMs: number };
}

export interface Proxy {
  readonly address: { readonly host: string; readonly port: number };
  /** Drops data and closes silently until `restore`. A connection that is opened meanwhile never carries data. */
  readonly cut: () => void;
  readonly restore: () => void;
  readonly close: () => void;
}

/** Starts a TCP proxy on loopback. It has no health checks. */
export async function startProxy({ to, port = 0, limit }: ProxyOptions): Promise<Proxy> {
  const host = '127.0.0.1';
  const sockets: Socket[] = [];
  let isCut = false;

  function forward(source: Socket, target: Socket, write: (bytes: Buffer) => void): void {
    const wasCut = isCut;
    const isOpen = (): boolean => !wasCut && !isCut;
    source.on('data', (bytes: Buffer) => isOpen() && write(bytes));
    source.on('close', () => isOpen() && target.destroySoon());
    // The close that follows an error is passed on.
    source.on('error', () => {});
    sockets.push(source);
  }

  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port: typeof to === 'number' ? to : to(sockets.length / 2), noDelay: true });
    forward(near, far, limit === undefined ? (bytes) => far.write(bytes) : limitedWriter(far, limit));
    forward(far, near, (bytes) => near.write(bytes));
  });
  await once(server.listen(port, host), 'listening');
  return {
    address: { host, port: (server.address() as AddressInfo).port },
    cut: () => void (isCut = true),
    restore: () => void (isCut = false),
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function limitedWriter(target: Socket, limit: NonNullable<ProxyOptions['limit']>): (bytes: Buffer) => void {
  let waiting = Buffer.alloc(0);
  const timer = setInterval(() => {
    target.write(waiting.subarray(0, limit.bytes));
    waiting = waiting.subarray(limit.bytes);
  }, limit.everyMs);
  target.once('close', () => clearInterval(timer));
  return (bytes) => {
    waiting = Buffer.concat([waiting, bytes]);
  };
}
