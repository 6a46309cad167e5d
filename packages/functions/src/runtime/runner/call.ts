import type { Work } from '@kimberlite/adapter';
import type { SignIn } from '@kimberlite/base';
import type { CallFailureKind } from '@kimberlite/kernel';
import type { AnswerMoment } from '@kimberlite/wire';
import type { CallerOrVisitor } from '../../context.ts';
import type { CallIdentity } from '../callers/derived-ids.ts';
import type { Address } from './module-channels.ts';

/** Selects what to run of a definition. A call without one runs the guard and then the handler. */
export type CallPart =
  /** The guard alone. For a channel, `noteAddress` first receives where its messages are. */
  | { readonly type: 'guard'; readonly noteAddress?: (address: Address) => void }
  /** The handler alone. Its result must reach only callers whom the guard allows. */
  | { readonly type: 'handler' }
  /** A channel's presence schema, on these values. The result lists what `checkedPresence` returns for each. */
  | { readonly type: 'presence'; readonly values: readonly string[] };

export interface Call {
  readonly part?: CallPart | undefined;
  readonly kind: 'mutation' | 'query';
  readonly tenantId: number;
  readonly name: string;
  readonly input: string;
  readonly caller: CallerOrVisitor;
  /** The caller's sign-in. A mutation must not run if an earlier one in the log has revoked it. */
  readonly signIn?: SignIn | undefined;
  /** Whether the caller may learn why a handler failed. The reason can quote any row of the tenant. */
  readonly seesReasons: boolean;
  /** Whether an action or a route calls, so that the function's role does not apply. */
  readonly isInternal?: boolean;
  readonly isRevoked?: boolean;
  /** Whether an input error can list its fields. */
  readonly listsFields?: boolean;
  /** The functions that the token is limited to. Admission checks this, except for the parts of a batch. */
  readonly listed?: readonly string[] | null | undefined;
  /** Accumulates the cost of all runs of a query. A mutation instead gets a new `Work` for each run. */
  readonly work?: Work;
  /**
   * If set, the ids of the actions that a mutation starts are derived from this identity instead of from the time, so
   * that a repeated call gives the same ids.
   */
  readonly identity?: CallIdentity | undefined;
  /**
   * If set, a query's result is encoded directly as an answer with this position and timestamp, instead of as JSON
   * text.
   */
  readonly answersAt?: AnswerMoment | undefined;
}

/** How a call ended, as a Transaction's `result` and `failure`. */
export interface Ending {
  readonly result: string;
  readonly failure?: CallFailureKind;
  /** Replaces `result` if the call has `answersAt`, and has succeeded. */
  readonly answer?: Uint8Array;
  /** The function did not run to its end, so a timer tries again. */
  readonly isTerminated?: true;
}

/** The call has changed nothing, and must run again. */
export const notRun: Ending = { result: '', failure: 'NotRun' };
