import type { Socket } from 'node:net';
import { ok } from '@kimberlite/base';
import type { Codec, ConnectionErrorCode } from '@kimberlite/wire';
import type { Authenticator, Login, LoginResult } from '../security/authenticator.ts';
import { relayCaller } from '../fleet/relay.ts';
import type { Visitors } from '../security/visitors.ts';
import { unauthenticatedBytesMax } from '../network/socket-limits.ts';
import { remoteAddressOf } from '../network/client/proxy-protocol.ts';
import type { Source } from '../network/client/source.ts';

export interface ClientLoginOptions {
  readonly authenticator: Authenticator;
  /** Reads the token in the first frame. */
  readonly tokenOf: (frame: Uint8Array) => string | undefined;
  readonly socket: Socket;
  readonly source: Source;
  readonly visitors: Visitors;
  /** Called when the login succeeds, with the frames that were held back meanwhile, starting with the hello. */
  readonly accepted: (login: Login, frames: readonly Uint8Array[]) => void;
  readonly refused: (code: ConnectionErrorCode, message: string) => void;
}

export function helloToken(codec: Pick<Codec, 'decodeClientFrame'>, frame: Uint8Array): string | undefined {
  const messages = codec.decodeClientFrame(frame);
  const first = messages.ok ? messages.value[0] : undefined;
  return first?.type === 'hello' ? first.token : undefined;
}

/** Destroys the socket if it sends more than a login needs. Returns a function that lifts the limit. */
export function limitUntilLogin(socket: Socket, exceeded: () => void = () => {}): () => void {
  let bytes = 0;
  const count = (chunk: Buffer): void => {
    bytes += chunk.length;
    if (bytes <= unauthenticatedBytesMax) return;
    exceeded();
    socket.destroy();
  };
  socket.prependListener('data', count);
  return () => socket.off('data', count);
}

/** Holds back a new connection's frames until the token in its hello has been checked. */
export class ClientLogin {
  private readonly options: ClientLoginOptions;
  private readonly frames: Uint8Array[] = [];
  private readonly liftLimit: (() => void) | undefined;

  constructor(options: ClientLoginOptions) {
    this.options = options;
    if (!options.authenticator.isRequired) return;
    this.liftLimit = limitUntilLogin(options.socket, () =>
      options.refused('too-large', `more than ${unauthenticatedBytesMax} bytes before login; wait for the welcome`),
    );
  }

  receive(frame: Uint8Array): void {
    if (this.frames.push(frame) > 1) return;
    const result = this.login(this.options.tokenOf(frame));
    if (result instanceof Promise) void result.then((settled) => this.finish(settled));
    else this.finish(result);
  }

  private login(token: string | undefined): LoginResult | Promise<LoginResult> {
    const { authenticator, socket, source, visitors } = this.options;
    if (source.relayKey !== undefined) return ok({ credentials: { caller: relayCaller, isVerified: true } });
    const credentials = token === undefined ? visitors.credentialsOf(source.address) : undefined;
    return credentials === undefined ? authenticator.login(token, remoteAddressOf(socket)) : ok({ credentials });
  }

  private finish(result: LoginResult): void {
    if (!result.ok) return this.options.refused(result.error.code, result.error.message);
    this.liftLimit?.();
    this.options.accepted(result.value, this.frames.splice(0));
  }
}
