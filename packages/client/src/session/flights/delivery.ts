import type { Caller, ClientId } from '@kimberlite/base';
import type { ClientMessage, ServerMessage } from '@kimberlite/wire/client';

/**
 * For whom a node makes a call. Without a `token` and a `caller`, it is unrestricted where the serving node allows
 * that.
 */
export interface Sender {
  /** The serving node verifies it. */
  readonly token?: string | undefined;
  /** A visitor, or the caller of an action or a route. The serving node trusts this identity without verifying it. */
  readonly caller?: Caller | undefined;
  /** Identifies a sender without a subject for fair scheduling. */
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
 * Returns a function that gives the delivery up. `ended` is called at most once: never after that, and never before the
 * return.
 */
export type Deliver = (delivery: Delivery, ended: (end: DeliveryEnd) => void) => () => void;
