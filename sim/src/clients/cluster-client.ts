import {
  type CommandInput,
  isCrowdedOut,
  type KernelError,
  type Outcome,
  type Query,
  type QueryAnswer,
} from '@kimberlite/kernel';
import type { ReadLevel } from '@kimberlite/vsr';
import type { QueryCall } from '@kimberlite/wire';

/** The result of a command. `not-applied` guarantees that the command is in no log and never will be. */
export type CommandEnd =
  /** `op` is null for a rejection through the SDK, which does not report it. */
  | { readonly type: 'outcome'; readonly op: number | null; readonly outcome: Outcome }
  | { readonly type: 'not-applied' | 'unknown' };

/** Whether the command has changed nothing, and is likely to succeed when it is sent again. */
export const mustRepeat = (end: CommandEnd): boolean =>
  end.type === 'outcome' &&
  !end.outcome.ok &&
  (end.outcome.error.code === 'Conflict' || isCrowdedOut(end.outcome.error));

export type QueryEnd =
  | { readonly type: 'answer'; readonly op: number; readonly answer: QueryAnswer }
  /** `error` is set if the state machine rejected the query. */
  | { readonly type: 'failed'; readonly error?: KernelError };

/** A client of the simulated cluster, as the workload sees it. Every call ends in exactly one `done`. */
export interface ClusterClient {
  readonly start: () => void;
  /** The number of unfinished calls. */
  readonly inFlight: number;
  readonly submit: (command: CommandInput, done: (end: CommandEnd) => void) => void;
  /** Runs a query, or calls a query function. It is linearizable unless the client supports a weaker `level`. */
  readonly ask: (query: Query | QueryCall, done: (end: QueryEnd) => void, level?: ReadLevel) => void;
  /** Kills the process. Calls in flight end as `unknown`. The next process must not reuse the client id. */
  readonly crash: () => void;
  /** Starts a new process after `crash`. */
  readonly restart: () => void;
  /** Stops permanently. No call may be in flight. */
  readonly stop: () => void;
}
