import type { LookupAddress } from 'node:dns';
import type { SecureContextOptions } from 'node:tls';

/**
 * What the watchdog reports to the peers, as one line of JSON, so that they avoid a function that crashes nodes. A
 * function is identified by its module's hash and its name, as in the file `crashed-functions`.
 */
export interface CrashNotice {
  /** The function that is running and might crash the sender, or null once that run has ended. */
  readonly running?: string | null | undefined;
  /** Whether peers should take the `running` function for the cause if the sender dies now. */
  readonly isBlamed?: boolean | undefined;
  /** The functions in which earlier processes of the sender have died. */
  readonly died?: readonly string[] | undefined;
}

/** A peer's notice that is passed on to the other peers. Null says that its connection has ended. */
export interface RelayedNotice {
  readonly peer: number;
  readonly notice: CrashNotice | null;
}

/** How to open the connection for notices to one peer. The main thread has resolved its name and signed the request. */
export interface NoticeTarget {
  readonly host: string;
  readonly port: number;
  readonly addresses: readonly LookupAddress[];
  readonly request: string;
  readonly timeoutMs: number;
  /** Null for plain text. The peer's certificate must have `peerName`. */
  readonly tls: { readonly context: SecureContextOptions; readonly peerName: string } | null;
}

/** Sends notices to the peers, even while the node's main thread is blocked. */
export interface NoticeSender {
  /** Calls `callback` once there are functions to watch. */
  whenWatching(callback: () => void): void;
  /** Replaces the connection to a peer, or with null closes it. */
  dial(peer: number, target: NoticeTarget | null, closed: (wasOpen: boolean) => void): void;
  announcePause(pauseMs: number): void;
  /** Passes one peer's notice on to the others. */
  relay(relayed: RelayedNotice): void;
}

/** Takes the peers' notices. */
export interface NoticeReceiver {
  received(peer: number, notice: CrashNotice): void;
  /** Called when the connection on which a peer sends its notices has ended. */
  lost(peer: number): void;
}
