import type { TimeShares } from '@kimberlite/base';
import type { ChangeReader, LiveCall, ServerMessage } from '@kimberlite/wire';
import type { ConnectionId } from '../context/ports.ts';
import type { Watch } from '../watches/watch.ts';

/** A live call in its set. Times are on the monotonic clock. */
export interface LiveMember<State> {
  readonly watch: Watch<State>;
  readonly call: LiveCall<State>;
  /** Whether the next round must run the call even if no row has changed: it is new, outdated or due for a retry. */
  mustRun: boolean;
  /** How many runs in a row have failed and need a retry. */
  failures: number;
  /** When a failed call runs again, even if no row has changed. */
  retryAtMs: number;
  /** When the call's watch leaves the status `resting`, in which it ignores changes after a costly failure. */
  restUntilMs: number;
}

/** What live calls need from the watches and the replica. */
export interface LivePorts<State> {
  readonly position: (state: State) => number;
  readonly nowMs: () => number;
  /** Requests a call of `LiveSets.tick`. */
  readonly setTimer: (afterMs: number) => void;
  /** Queues a message for the end of the event-loop iteration. */
  readonly send: (connection: ConnectionId, message: ServerMessage) => void;
  /** Keeps the applied state cheap to read while later commands are applied. */
  readonly branch: () => void;
  readonly segments: {
    /** The time of all reads from the disk so far. */
    readonly readUs: number;
    /** Keeps the segments of the applied state on disk until the result is called. */
    hold(): () => void;
  };
  /** The replica's record of the time that callers use. Undefined until it has booted. */
  readonly shares: () => TimeShares | undefined;
  readonly isCongested: (connection: ConnectionId) => boolean;
  /** Requests a call of `LiveSets.work` for a topic. */
  readonly activate: (topic: string) => void;
  /** Makes a topic's sweeps read up to the applied state. */
  readonly wake: (topic: string) => void;
  /** Whether all of a topic's sweeps have reached the position, and no watch waits to join one. */
  readonly isSwept: (topic: string, position: number) => boolean;
  /** Whether a topic's sweeps are waiting for a lost segment. */
  readonly isStalled: (topic: string) => boolean;
  /** Requests the next review, even if nothing is committed until then. */
  readonly needReview: () => void;
  /** Starts to look for changes after the watch's place. */
  readonly join: (watch: Watch<State>) => void;
  readonly filterBytesMax: (watch: Watch<State>) => number;
  /** Returns false if it has ended the watch instead. */
  readonly replaceReader: (watch: Watch<State>, reader: ChangeReader<State>) => boolean;
}

/** Takes a member out of its sweep, and makes the next round run it. */
export function invalidate<State>(member: LiveMember<State>): void {
  member.watch.sweep?.delete(member.watch);
  member.watch.status = 'stale';
  member.mustRun = true;
}
