import type { Sender } from '@kimberlite/client/embedded';
import type { CallResult } from '@kimberlite/client/internal';

/** A handler's call to a query or a mutation. */
export interface HandlerCall {
  readonly name: string;
  readonly input: string;
  readonly idempotencyKey: string | undefined;
  readonly retryRejected: boolean | undefined;
  readonly level: { readonly type: 'linearizable' };
}

export interface FunctionResult {
  readonly result: CallResult;
  readonly isQuery: boolean;
}

/** Takes the calls of actions and routes to the primary. */
export interface CallGateway {
  isMutation(name: string): boolean;
  /** `deadlineMs` is a `performance.now()` value. */
  call(
    to: { readonly sender: Sender; readonly tenantId: number; readonly deadlineMs: number },
    call: HandlerCall,
  ): Promise<FunctionResult>;
}
