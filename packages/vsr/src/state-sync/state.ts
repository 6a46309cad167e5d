import type { CheckpointRef, Checksum } from '@kimberlite/base';
import type { CheckpointContent, ContentDecoder } from '../checkpoint/content.ts';
import type { CheckpointOfferMessage } from '../protocol/message.ts';
import type { TimesUs } from '../retransmission/state.ts';

/** A checkpoint that is being read and decoded, part by part, between other events. */
export interface Loading<S> {
  readonly ref: CheckpointRef;
  readonly why: 'boot' | 'sync';
  /** The index of the next part to decode. */
  next: number;
  /** Parts below this have been asked for. */
  asked: number;
  /** Parts that are read but not yet fully decoded. */
  readonly early: Map<number, Uint8Array>;
  /** Bytes of the next part that are decoded. */
  decoded: number;
  readonly decoder: ContentDecoder<S>;
  /**
   * Whether the disk has all of the checkpoint's segments. A boot assumes so without checking, which keeps the boot
   * time independent of the state's size.
   */
  segments: 'assumed' | 'unknown' | 'fetching';
  /** The segment that the last attempt to open the state could not read. */
  lost: Checksum | null;
}

/** A part request in flight. */
interface Flight {
  readonly sentUs: number;
  readonly asked: TimesUs;
}

export interface Syncing<S> {
  /**
   * `asking`: collecting offers. `manifest`: waiting for the target's list of parts. `opening`: the disk is listing
   * missing parts. `fetching`: transferring them. `loading`: decoding, and fetching segments. `ready`: waiting for the
   * head to reach the checkpoint. `installing`: waiting for the superblock write.
   */
  readonly phase: 'asking' | 'manifest' | 'opening' | 'fetching' | 'loading' | 'ready' | 'installing';
  /** Rounds of requests that produced no confirmed offer. */
  readonly rounds: number;
  /** The target is the damaged local checkpoint. No peer offers it, but peers may have its missing parts. */
  readonly isOwn: boolean;
  /** Set if state sync began because no peer could supply the next op, although it is not trimmed. */
  readonly isLogDamaged: boolean;
  /** What each replica offered, by id. */
  readonly offers: ReadonlyMap<number, CheckpointOfferMessage['offers']>;
  readonly target: CheckpointRef | null;
  /** A quorum is known to have had the target. */
  readonly vouched: boolean;
  /** Parts not asked for yet, ascending. */
  readonly missing: readonly number[];
  readonly flights: ReadonlyMap<number, Flight>;
  /** The number of parts being written. */
  readonly storing: number;
  readonly content: CheckpointContent<S> | null;
  /** The round-robin index. It advances after each failed request, so that the next goes to another peer. */
  readonly turn: number;
  /**
   * How often the fetch has timed out without progress. Each time lengthens the timeout, because on a slow link a
   * single part may need longer.
   */
  readonly silences: number;
  /** The time of the last progress. */
  readonly heardUs: number;
}

export interface StateSyncState<S> {
  loading: Loading<S> | null;
  syncing: Syncing<S> | null;
}

export const createStateSyncState = <S>(): StateSyncState<S> => ({ loading: null, syncing: null });

export const cloneStateSyncState = <S>(stateSync: StateSyncState<S>): StateSyncState<S> => ({ ...stateSync });
