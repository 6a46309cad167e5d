import type { CheckpointRef } from '@kimberlite/base';
import type { CheckpointContent } from '../checkpoint/content.ts';
import type { CheckpointOfferMessage } from '../protocol/message.ts';
import type { StateDecoder } from '../protocol/state-machine.ts';
import type { TimesUs } from '../retransmission/state.ts';

/** A checkpoint that is being read and decoded, part by part, between other events. */
export interface Loading<S> {
  readonly ref: CheckpointRef;
  readonly why: 'boot' | 'sync';
  /** The next part to decode; parts before it are. */
  next: number;
  /** Parts below this have been asked for. */
  asked: number;
  /** Read before their turn. */
  readonly early: Map<number, Uint8Array>;
  /** Bytes of the next part that are decoded. */
  decoded: number;
  readonly decoder: Required<StateDecoder<CheckpointContent<S>>>;
}

/** A part that was asked for. */
interface Flight {
  readonly sentUs: number;
  readonly asked: TimesUs;
}

export interface Syncing<S> {
  /**
   * asking: which checkpoints are there. manifest: one is chosen, its list of parts is awaited. opening: the disk says
   * which parts are here already. fetching. loading: all parts are here. ready: decoded, waits for the head to reach
   * it. installing: the superblock is about to name it.
   */
  readonly phase: 'asking' | 'manifest' | 'opening' | 'fetching' | 'loading' | 'ready' | 'installing';
  /** How often everybody was asked, and nothing was found that a quorum vouches for. */
  readonly rounds: number;
  /** The target is the own damaged one, which nobody offers: others may have the parts that are missing. */
  readonly isOwn: boolean;
  /** The others' logs reach back to the next op, and nobody can read it. */
  readonly isLogDamaged: boolean;
  /** What each replica offered, by id. */
  readonly offers: ReadonlyMap<number, CheckpointOfferMessage['offers']>;
  readonly target: CheckpointRef | null;
  /** A quorum is known to have had the target. */
  readonly vouched: boolean;
  /** Parts not asked for yet, ascending. */
  readonly missing: readonly number[];
  readonly flights: ReadonlyMap<number, Flight>;
  /** Parts that wait for the disk. */
  readonly storing: number;
  readonly content: CheckpointContent<S> | null;
  /** Rises with each request that goes unanswered or is answered badly: the next goes to another peer. */
  readonly turn: number;
  /** How often nothing came for too long. A part may take longer than that, so each time more is waited. */
  readonly silences: number;
  /** When something arrived last. */
  readonly heardUs: number;
}

export interface StateSyncState<S> {
  loading: Loading<S> | null;
  syncing: Syncing<S> | null;
}

export const createStateSyncState = <S>(): StateSyncState<S> => ({ loading: null, syncing: null });

export const cloneStateSyncState = <S>(stateSync: StateSyncState<S>): StateSyncState<S> => ({ ...stateSync });
