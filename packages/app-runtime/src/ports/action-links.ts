import type { Credentials } from '@kimberlite/host';

/** What the client port knows of a connection that carries calls to actions. */
export interface ActionSocket {
  readonly address: string;
  /** The credentials with which the connection has logged in. */
  readonly credentials: () => Credentials | undefined;
  readonly send: (frame: Uint8Array) => void;
  readonly badFrame: (what: string) => void;
}

/** Serves the calls of one such connection. */
export interface ServedActions {
  /** Whether none of the connection's actions is running. */
  readonly isIdle: boolean;
  /** Once set, new calls are refused with `reason`, and `close` is called when the last running action has ended. */
  ending: { readonly reason: string; readonly close: () => void } | null;
  /** The token in the connection's first frame. */
  tokenOf(frame: Uint8Array): string | undefined;
  /** Yields promises that never reject. The connection's later frames must wait for them. */
  receive(frame: Uint8Array): Generator<Promise<unknown>, void>;
  close(): void;
}
