import type { Caller, ClientId } from '@kimberlite/base';
import type { ClientMessage, ServerMessage } from '@kimberlite/wire/client';

/**
 * On whose behalf a node makes a call. A sender with neither a `token` nor a `caller` has full access, if the serving
 * node allows that.
 */
export interface Sender {
  /** The caller's token, which the serving node verifies. */
  readonly token?: string | undefined;
  /** A visitor, or the caller of an action or a route. The serving node trusts this identity without verifying it. */
  readonly caller?: Caller | undefined;
  /**
   * Where the call came from, usually a network address. Fair scheduling uses it to tell apart senders that have no
   * token subject.
   */
  readonly address: string;
  /** Whether the request came over TLS. If so, it is forwarded only over TLS. */
  readonly isEncrypted: boolean;
  /** Whether an action or a route makes the call. */
  readonly isOfRun?: boolean;
}

/** One transmission of a request or a query. */
export interface Delivery {
  readonly client: ClientId;
  readonly sender: Sender;
  /** The latest view that the sending node knows. */
  readonly view: number;
  readonly message: Extract<ClientMessage, { readonly type: 'request' | 'query' }>;
}

export type DeliveryEnd =
  | { readonly type: 'replied'; readonly messages: readonly ServerMessage[] }
  /** The message got no answer. A `lost` message may have reached the replica, whereas an `unsent` one has not. */
  | { readonly type: 'unsent' | 'lost'; readonly why: string };

/**
 * Sends one transmission, and returns a function that cancels it. `ended` is called at most once, never synchronously,
 * and never after the cancellation.
 */
export type Deliver = (delivery: Delivery, ended: (end: DeliveryEnd) => void) => () => void;
