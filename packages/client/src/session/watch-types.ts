import type { ClientId, ClusterId, RandomState } from '@kimberlite/base';
import type { ClientCodec, MemberAddress, WatchedChange } from '@kimberlite/wire/client';
import type { CallFailure } from './failure.ts';
import type { ClientTiming } from './limits.ts';
import type { SessionInput, SessionOptions, SessionOutput } from './session-types.ts';

/** Identifies a watch. The caller chooses it and must not reuse it. */
export type WatchId = number;

/** Options for {@link WatchSession}. */
export interface WatchSessionOptions extends Pick<SessionOptions, 'credentials' | 'nearest' | 'requiresTls'> {
  readonly endpoints: readonly string[];
  /** Must differ from the id used for calls, because a node replies to each id on one connection. */
  readonly client: ClientId;
  readonly codec: ClientCodec;
  readonly random: RandomState;
  /** The cluster to which the watched positions refer, or null if it is not known yet. */
  readonly cluster: ClusterId | null;
  readonly timing?: Partial<ClientTiming>;
  /** As in `SessionOptions`. */
  readonly forwarding?: boolean;
  /** An endpoint that the client's calls have reached: the fallback when an advertised address does not answer. */
  readonly reached?: string | null;
}

/** An event for {@link WatchSession.step}. */
export type WatchInput =
  /**
   * Starts a watch after position `after`, with a `body` from `encodeChangeFilter`. Pass the current `members`: an idle
   * watch session has no connection, so it misses membership changes.
   */
  | {
      readonly type: 'watch';
      readonly watch: WatchId;
      readonly body: Uint8Array;
      readonly after: number;
      readonly members?: readonly MemberAddress[];
      /** Leaves out the batches that only report progress, and reports `isAltered` instead. */
      readonly isQuiet?: boolean;
    }
  /** The consumer took a batch, which frees buffer capacity for another. */
  | { readonly type: 'taken'; readonly watch: WatchId }
  | { readonly type: 'unwatch'; readonly watch: WatchId }
  | Extract<SessionInput, { readonly type: 'connected' | 'disconnected' | 'frame' | 'tick' | 'close' }>;

/** An action or result for the caller of {@link WatchSession.step} to handle. */
export type WatchOutput =
  | Extract<SessionOutput, { readonly type: 'connect' | 'disconnect' | 'send' }>
  /** All new changes up to position `through`. An empty list reports progress. */
  | {
      readonly type: 'changes';
      readonly watch: WatchId;
      readonly changes: readonly WatchedChange[];
      readonly through: number;
      /** Only for a quiet watch: its table's definition may have changed. This is not a batch, and needs no `taken`. */
      readonly isAltered?: true;
    }
  | { readonly type: 'watch-failed'; readonly watch: WatchId; readonly failure: CallFailure };
