import type { Checksum } from '@kimberlite/base';
import type { ChangePlace, ChangeReader, ChangesGone, LiveCall } from '@kimberlite/wire';
import type { ConnectionId } from '../context/ports.ts';

/** All that a replica keeps for a watcher. Unsent changes stay in the state, so a slow watcher costs no more memory. */
export interface Watch<State> {
  readonly connection: ConnectionId;
  readonly number: number;
  /** The key by which watches share their batches: the checksum of the filter, or the reader of a live call. */
  filter: Checksum | ChangeReader<State>;
  /** Set if the watch follows a query or a query function. It is then sent results instead of changes. */
  readonly call: LiveCall<State> | null;
  /** Picks out the changes that concern this watch. For a live call, each run replaces it. */
  reader: ChangeReader<State>;
  /**
   * - `joining`: waits for a sweep.
   * - `swept`: is in `sweep`.
   * - `parked`: had a batch that the client could not take, and waits for credit or for its connection to drain.
   * - `stale`: a live call that waits for its next run.
   * - `resting`: a live call that ignores changes for a while after a costly failure.
   */
  status: 'joining' | 'swept' | 'parked' | 'stale' | 'resting' | 'closed';
  sweep: WatchHolder<State> | null;
  /** Every change up to here has been sent. The watch's sweep may be further. */
  place: ChangePlace;
  /** The last position that the client was sent as complete. */
  reported: number;
  /** The position of the last change that was sent. The client holds changes back until their position is reported. */
  lastSent: number;
  /** The number of messages that the client can still take. For a live call, its set counts them. */
  credit: number;
  /** The reader's schema version at the last review. */
  schemaVersion: number;
  /** Set once the filter is invalid for its table. The watch ends when it has reached that position. */
  misfit: { readonly position: number; readonly message: string } | null;
}

export interface WatchHolder<State> {
  /** The place up to which the watch has been sent every change. */
  placeOf(watch: Watch<State>): ChangePlace;
  delete(watch: Watch<State>): void;
}

/** How sweeps reach the clients. */
export interface WatchOutlet<State> {
  readonly canSend: (watch: Watch<State>) => boolean;
  /** `through` is null if the body ends inside a position. */
  readonly send: (watch: Watch<State>, body: Uint8Array | null, through: number | null) => void;
  /** Takes over a watch that has left its sweep. */
  readonly park: (watch: Watch<State>) => void;
  /** Ends a watch whose filter is invalid for its table. */
  readonly endUnfit: (watch: Watch<State>, message: string) => void;
  /** Takes over a live call that is in no sweep, and whose result may have changed. */
  readonly rerun: (watch: Watch<State>) => void;
  readonly lose: (watch: Watch<State>, gone: ChangesGone) => void;
}

export const comparePlaces = (a: ChangePlace, b: ChangePlace): number => a.through - b.through || a.taken - b.taken;
