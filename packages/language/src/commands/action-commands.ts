// The commands that manage started actions: calls of actions that are stored in `$actions` and run in the background.
// They need protocol version 4.

/** The caller of the mutation that started an action. */
export type ActionCaller = { readonly id: string; readonly role: string; readonly issuer: string | null };

interface OfTenant {
  readonly tenantId: number;
  readonly idempotencyId?: string;
}

/** Stores an action, which the primary then runs at least once. */
export interface StartAction extends OfTenant {
  readonly type: 'StartAction';
  readonly name: string;
  /** The input as JSON text. */
  readonly input: string;
  /** Names the run. If `$actions` has it already, the command changes nothing. @default a new uuid */
  readonly runId?: string;
  /** The number of failed attempts after which the action has failed. @default 10 */
  readonly attempts?: number;
  /** The wait after the first failure. It doubles with each further one, up to an hour. @default 1000 */
  readonly backoffMs?: number;
  /** The earliest time of the first attempt, in microseconds since 1970. */
  readonly at?: number;
  /** Like `at`, but in milliseconds from the op's timestamp. @default 0 */
  readonly afterMs?: number;
  /** What the action sees as its caller. @default an anonymous admin */
  readonly caller?: ActionCaller;
  /** Stores the action as failed with this message, as an import does. */
  readonly error?: string;
}

/** Gives a failed action all its attempts again, or ends the wait of a pending one. */
export interface RetryAction extends OfTenant {
  readonly type: 'RetryAction';
  readonly runId: string;
}

/** Removes a started action in any state. */
export interface CancelAction extends OfTenant {
  readonly type: 'CancelAction';
  readonly runId: string;
}

export type ActionCommand = StartAction | RetryAction | CancelAction;

/** How an attempt ended. */
export type ActionEnd =
  | { readonly type: 'ok' }
  /**
   * The attempt failed. With `isFinal`, the action is not retried. From protocol version 5, `jitterPermille` lengthens
   * the wait before the retry by that many thousandths.
   */
  | { readonly type: 'failed'; readonly message: string; readonly isFinal?: boolean; readonly jitterPermille?: number }
  /** The node could not run the action. This does not count towards its `attempts`. */
  | { readonly type: 'notRun' };

/**
 * A change to one started action. It is ignored unless the row has this `version`, so a late or repeated one is
 * harmless.
 */
export interface ActionStep {
  readonly runId: string;
  readonly version: number;
  /** `lease` begins an attempt, or extends the lease that this holder has. */
  readonly event: ActionEnd | { readonly type: 'lease'; readonly holder: string };
}

/** Records the leases and the ended attempts of a tenant's actions. Only the primary issues it. */
export interface AdvanceActions {
  readonly type: 'AdvanceActions';
  readonly tenantId: number;
  readonly steps: readonly ActionStep[];
}
