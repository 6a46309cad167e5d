import { unsentBytesMax } from '../session/limits.ts';
import { connectionSpan } from '../session/session-group.ts';
import type { ConnectionNumber, SessionInput, SessionOutput } from '../session/session-types.ts';
import type { Platform, Socket } from './socket.ts';

export type SocketInput = Extract<SessionInput, { readonly type: 'connected' | 'disconnected' | 'frame' }>;
export type SocketOutput = Extract<SessionOutput, { readonly type: 'connect' | 'disconnect' | 'send' }>;

/** Carries out a session's connection outputs on real sockets, and reports their events as inputs. */
export class Sockets {
  readonly #platform: Platform;
  readonly #movedPlatform: Platform;
  readonly #report: (input: SocketInput) => void;
  readonly #open = new Map<ConnectionNumber, Socket>();
  readonly #closing = new Set<Promise<void>>();

  /**
   * `movedPlatform` dials the clusters that tenants have moved to, and `platform` the one that the client was given.
   */
  constructor(platform: Platform, report: (input: SocketInput) => void, movedPlatform: Platform = platform) {
    this.#movedPlatform = movedPlatform;
    this.#platform = platform;
    this.#report = report;
  }

  execute(output: SocketOutput): void {
    const { connection } = output;
    if (output.type === 'connect') return this.#dial(connection, output.endpoint);
    const socket = this.#open.get(connection);
    if (socket === undefined) return;
    if (output.type === 'disconnect') return this.#end(connection, socket);
    socket.send(output.frame);
    if (socket.unsentBytes() <= unsentBytesMax) return;
    this.#end(connection, socket);
    const reason = `the send buffer exceeded ${unsentBytesMax} bytes`;
    this.#platform.defer(() => this.#report({ type: 'disconnected', connection, reason }));
  }

  #end(connection: ConnectionNumber, socket: Socket): void {
    this.#open.delete(connection);
    const gone = socket.close();
    this.#closing.add(gone);
    void gone.then(() => this.#closing.delete(gone));
  }

  /** Resolves when every socket that is closing has closed. */
  async closed(): Promise<void> {
    await Promise.all(this.#closing);
  }

  #dial(connection: ConnectionNumber, endpoint: string): void {
    const current = (): boolean => this.#open.has(connection);
    const platform = connection < connectionSpan ? this.#platform : this.#movedPlatform;
    const socket = platform.dial(endpoint, {
      onOpen: () => {
        if (current()) this.#report({ type: 'connected', connection });
      },
      onFrame: (frame) => {
        if (current()) this.#report({ type: 'frame', connection, frame });
      },
      onClose: (reason) => {
        if (!current()) return;
        this.#open.delete(connection);
        this.#report({ type: 'disconnected', connection, reason });
      },
    });
    this.#open.set(connection, socket);
  }
}
