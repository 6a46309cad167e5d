import type { Crc32, Hasher } from '@kimberlite/base';

/** One WebSocket, whichever platform it is of. */
export interface Socket {
  readonly send: (frame: Uint8Array) => void;
  /** Of what was sent, what still waits here. */
  readonly unsentBytes: () => number;
  /** Ends it; `closed` resolves when it is gone, at the latest after `closeGraceMs`. */
  readonly close: () => Promise<void>;
}

export interface SocketListener {
  readonly onOpen: () => void;
  readonly onFrame: (frame: Uint8Array) => void;
  /** Exactly once, also when the dial fails. */
  readonly onClose: (reason: string) => void;
}

/** What the shell needs of the platform. */
export interface Platform {
  /** The caller sets the timeout and closes the socket. `ca` holds the trusted authorities in PEM format. */
  readonly dial: (endpoint: string, listener: SocketListener, ca?: string) => Socket;
  /** Whether dials of this endpoint are stalled on a slow DNS lookup. A browser does not reveal that. */
  readonly awaitsDns: (endpoint: string) => boolean;
  /** Runs `turn` once what can run now has run: where calls of one turn are gathered. */
  readonly defer: (turn: () => void) => void;
  readonly hasher: Hasher;
  readonly crc32: Crc32;
  /** Of the web page that this runs in: nodes let in only the pages that they know. Null: in none. */
  readonly origin: string | null;
}

/** The longest that a timeout is extended for DNS: three unresponsive servers, each tried twice for 5 s. */
export const lookupWaitMaxMs = 30_000;
export const awaitsDnsText = 'the DNS lookup has not finished';

/** How long a closing handshake may take before the socket is cut. */
export const closeGraceMs = 250;

export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code } = error as { readonly code?: unknown };
  return error.message !== '' ? error.message : typeof code === 'string' ? code : error.name;
}

/**
 * A dial that never throws. A page that came over https may not dial an endpoint without TLS, and the members of a cluster may
 * tell of one: browsers throw then. It is an endpoint like any other that cannot be reached.
 */
export function safely(dial: Platform['dial'], defer: Platform['defer']): Platform['dial'] {
  return (endpoint, listener, ca) => {
    try {
      return dial(endpoint, listener, ca);
    } catch (error) {
      defer(() => listener.onClose(describeError(error)));
      return { send: () => undefined, unsentBytes: () => 0, close: () => Promise.resolve() };
    }
  };
}
