import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import type { Upgrade } from '../websocket-upgrade.ts';

export type OpenLocal = (isEncrypted: boolean, isRelay?: boolean) => Duplex;

/** A port that only this process can reach. Returns a function that opens a connection to it. */
export function createLocalPort(upgraded: (upgrade: Upgrade) => void): OpenLocal {
  const server = createServer().on('upgrade', (request, socket, head) => upgraded({ request, socket, head }));
  return (isEncrypted, isRelay = false) => {
    const [near, far] = LocalSocket.pair(isEncrypted);
    far.isRelay = isRelay;
    server.emit('connection', far);
    return near;
  };
}

/** One end of a connection within this process. Like a TCP socket, it delivers later, copies, and has backpressure. */
class LocalSocket extends Duplex {
  /** As on a `TLSSocket`: the caller behind this connection came over TLS. */
  readonly encrypted: boolean;
  isRelay = false;
  private other: LocalSocket = this;
  /** Completes the other end's write once this end wants more. */
  private resumeWriter: (() => void) | null = null;

  private constructor(encrypted: boolean) {
    super({ allowHalfOpen: false });
    this.encrypted = encrypted;
  }

  static pair(encrypted: boolean): readonly [LocalSocket, LocalSocket] {
    const [a, b] = [new LocalSocket(encrypted), new LocalSocket(encrypted)];
    a.other = b;
    b.other = a;
    return [a, b];
  }

  override _read(): void {
    const resume = this.resumeWriter;
    this.resumeWriter = null;
    resume?.();
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    // Deliver in a later iteration, so that neither end is re-entered while it is sending.
    setImmediate(() => {
      if (this.other.destroyed || bytes.length === 0) return done();
      this.other.resumeWriter = done;
      if (this.other.push(bytes)) this.other._read();
    });
  }

  override _final(done: () => void): void {
    this.other.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // Close the other end only after the writes that are on their way to it.
    setImmediate(() => this.other.destroy());
    done(error);
  }
}

export const isLocal = (socket: Duplex): boolean => socket instanceof LocalSocket;
export const isLocalRelay = (socket: Duplex): boolean => socket instanceof LocalSocket && socket.isRelay;
