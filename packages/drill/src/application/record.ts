// What a drill records of an application. Times are on the clock of the drill's `performance.now()`.
import type { DrillProject, WorkRecord } from './stage.ts';

export interface ApplicationOptions {
  /** The workload module. */
  readonly file: string;
  readonly project: DrillProject;
  /** Overrides the module's number of users. */
  readonly users?: number;
  readonly seed: number;
}

/** The workload module is faulty. The message gives its file and line. */
export class WorkloadError extends Error {
  override readonly name = 'WorkloadError';
}

/** `refused` is the application's own answer, such as a rejection or status 403. The last two are failures. */
export type CallOutcome = 'ok' | 'refused' | 'not-applied' | 'unknown';

export interface UserCall {
  readonly user: number;
  readonly kind: 'function' | 'route';
  /** For a route, the method and the path, with `:id` in place of each id. */
  readonly name: string;
  /** The beginning of the input's JSON. The requests of sign-in have neither input nor result. */
  readonly input: string;
  /** The beginning of the result's JSON, or of the error's message. */
  readonly result: string;
  readonly outcome: CallOutcome;
  /** The code of the rejection or error, or the HTTP status. Absent if the call succeeded. */
  readonly code?: string;
  readonly startedAt: number;
  readonly endedAt: number;
  /** The call's position in the log. Only mutations and actions have a position. */
  readonly position?: number;
}

/** Counts every call of one name. */
export interface CallTotals extends Pick<UserCall, 'kind' | 'name'> {
  readonly outcomes: Readonly<Record<CallOutcome, number>>;
  /** The refused and the failed calls, by code. */
  readonly refusals: Readonly<Record<string, number>>;
  readonly failures: Readonly<Record<string, number>>;
  readonly longest: UserCall;
  readonly firstFailure: UserCall | null;
}

/**
 * A time in which a live query kept its result, while a fresh call gave another or none. It may have begun a quarter of
 * a second earlier.
 */
export interface Standstill {
  readonly user: number;
  readonly startedAt: number;
  readonly endedAt: number;
}

export interface LiveTotals {
  readonly name: string;
  readonly followers: number;
  readonly results: number;
  /** Results with an earlier position than the one before. */
  readonly wentBack: number;
  /** Followers whose last result differed from a fresh call's. */
  readonly stale: number;
  /**
   * Whether the final live results were compared with fresh calls. False if the drill ended early, or if fresh calls
   * differ from each other.
   */
  readonly wasCompared: boolean;
  readonly longestStandstill: Standstill | null;
}

/**
 * `order`: a subscriber receives only what has committed, once and in order. `completeness`: it misses nothing until its
 * removal. `removal`: it receives nothing that committed while the guard refused it, and its subscription then ends.
 */
export type ChannelCheck = 'order' | 'completeness' | 'removal';

export interface ChannelTotals {
  readonly name: string;
  readonly subscriptions: number;
  /** The messages that subscribers received. */
  readonly messages: number;
  /** The subscriptions that the guard allowed, and later ended. */
  readonly removals: number;
  /** How often a subscriber was told that it had missed messages. That fails no check. */
  readonly gaps: number;
  readonly violations: Readonly<Record<ChannelCheck, number>>;
  /** The checks that could not be made for every message. A warning gives the reason. */
  readonly unchecked: readonly ChannelCheck[];
}

/** What was written at one position. */
export interface Commit {
  /** An estimate, which is late by as long as the cluster was idle before the check. */
  readonly at: number;
  /** `call` is any mutation that a user, a route or an action has called. */
  readonly cause: 'call' | 'timer' | 'expiry';
  /** The first few changed rows. */
  readonly changes: string;
}

export interface Violation {
  /** The first position at which the invariant was seen to fail. It is exact if `heldAt` is the one before. */
  readonly position: number;
  /** When the drill saw it. */
  readonly at: number;
  /** The first few things that the invariant returned. */
  readonly message: string;
  /** The commit that broke the invariant. Absent unless `position` is exact. */
  readonly commit?: Commit | undefined;
}

export interface InvariantResult {
  readonly name: string;
  /** Its file and line. */
  readonly place: string;
  readonly isFinal: boolean;
  /** How many times the invariant was checked. */
  readonly checks: number;
  /** The last position, before any violation, at which it held. */
  readonly heldAt: number | null;
  readonly violation: Violation | null;
}

export interface InvariantRecord extends InvariantResult {
  /**
   * The last few thousand calls that began before the violation was seen, and the earlier writes since the invariant
   * last held, in the order of their ends. Some have later positions.
   */
  readonly callsBefore: readonly UserCall[];
}

export interface ApplicationRecord {
  /** The path of the workload module, relative to the project. */
  readonly file: string;
  readonly release: string;
  readonly users: number;
  readonly seed: number;
  readonly totals: readonly CallTotals[];
  /** The first thousand calls that failed. */
  readonly failedCalls: readonly UserCall[];
  readonly live: readonly LiveTotals[];
  readonly channels: readonly ChannelTotals[];
  readonly invariants: readonly InvariantRecord[];
  readonly work: WorkRecord;
  /** What is wrong with the workload module, with its file and line. */
  readonly moduleError: string | null;
  /** All that fails the drill, including `moduleError`, the violations and the problems of `work`. */
  readonly problems: readonly string[];
  /** Findings that do not fail the drill, such as a function that refused every call. */
  readonly warnings: readonly string[];
}
