import type { Subscribe } from '../live/subscribe.ts';
import type { KimberliteError } from '../session/failure.ts';

/** What a client's types need of a channel's definition. */
export interface ChannelTypes {
  /** What a subscriber receives. */
  readonly message: unknown;
  /** The presence value that a subscriber sets. */
  readonly offered: unknown;
  /** The presence value that subscribers see. */
  readonly presence: unknown;
}

/** One message of a channel. */
export interface ChannelMessage<Message = unknown> {
  /** What the mutation has published. Subscribers share it, so do not modify it. */
  readonly message: Message;
  /** Identifies the message in its channel, for example as a React key. */
  readonly id: string;
  /** The position of the mutation. */
  readonly position: number;
  /** The cluster's time for the mutation, in microseconds since 1970. */
  readonly timestamp: number;
}

/** The state of a subscription's messages. */
export interface ChannelSnapshot<Message = unknown> {
  /** `ready` once the guard has allowed the subscriber. It stays so while the client reconnects. */
  readonly status: 'loading' | 'ready' | 'failed';
  /** The latest messages, oldest first. `keep` says how many. */
  readonly messages: readonly ChannelMessage<Message>[];
  /** How often messages may have been missed, as when the cluster's history no longer had them. */
  readonly gaps: number;
  /**
   * Why it has failed. `FunctionRejected` means that the guard has refused the subscriber, which ends the subscription.
   * After an error that may pass, it continues without a gap.
   */
  readonly error: KimberliteError | undefined;
}

/** One subscriber that is present in a channel. */
export interface PresenceEntry<Value = unknown> {
  /** Identifies the subscription, so it tells two tabs of one user apart. It stays the same through reconnects. */
  readonly id: string;
  /** The subscriber's `caller.id`, which the node has attached. */
  readonly user: string;
  /** What the subscriber has set. */
  readonly value: Value;
  /** Whether it is this subscription's own entry. */
  readonly isSelf: boolean;
}

/** Who is present in a channel. */
export interface PresenceSnapshot<Value = unknown> {
  /** `loading` until the first list has arrived, and `failed` while the subscription has failed. */
  readonly status: 'loading' | 'ready' | 'failed';
  /** The subscribers that have set a value. An unchanged entry stays the same object. */
  readonly present: readonly PresenceEntry<Value>[];
  /** Why the subscription has failed, or why this subscriber's latest value was refused. */
  readonly error: KimberliteError | undefined;
}

/** Options for a subscription to a channel. */
export interface SubscribeOptions {
  /**
   * Receives the messages after this position, such as that of a query's result or of the last message handled.
   * @default the position at which it subscribes
   */
  readonly from?: number | undefined;
  /**
   * How many of the latest messages the snapshot holds.
   * @default 100
   */
  readonly keep?: number | undefined;
  /** Closes the subscription. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The messages and the presence of one channel, until it is closed. Messages arrive once and in order, through
 * reconnects, failovers and deploys, and together with the live results that their mutation has changed.
 */
export interface ChannelSubscription<T extends ChannelTypes = ChannelTypes>
  extends AsyncIterable<ChannelMessage<T['message']>>,
    Disposable {
  /** Calls `listener` whenever the snapshot changes, and returns a function that unsubscribes it. */
  readonly subscribe: Subscribe<ChannelSnapshot<T['message']>>;
  /** Returns the latest state, which is the same object until it changes. */
  readonly getSnapshot: () => ChannelSnapshot<T['message']>;
  /** Who is present, as a store of its own. A slow viewer skips values, and sees the newest. */
  readonly presence: {
    readonly subscribe: Subscribe<PresenceSnapshot<T['presence']>>;
    readonly getSnapshot: () => PresenceSnapshot<T['presence']>;
  };
  /** Calls `listener` with each further message, and returns a function that stops that. */
  onMessage(listener: (message: T['message'], details: ChannelMessage<T['message']>) => void): () => void;
  /**
   * Sets this subscriber's presence value, or removes it with `undefined`. Call it as often as you like: the newest value
   * is sent at most 50 times a second.
   * @throws {@link KimberliteError} with `RequestTooLarge` above 1,024 bytes as JSON.
   */
  setPresence(value: T['offered'] | undefined): void;
  /** Resolves once the guard has allowed the subscriber, and rejects if the subscription fails first. */
  ready(): Promise<void>;
  /**
   * Yields each message. The first loop also gets those that have arrived before it, unless a listener has. Leaving the loop closes the subscription.
   * @throws {@link KimberliteError} with `FunctionRejected` if the guard refuses the subscriber, or `Resync` at a gap.
   */
  [Symbol.asyncIterator](): AsyncGenerator<ChannelMessage<T['message']>, undefined>;
  /** Ends the subscription and its presence. */
  close(): void;
}

/** The cluster's clock, which keeps running without further requests. */
export interface ClusterClock {
  /** The cluster's time, within `errorMs`. */
  now(): Date;
  /** Half of the round trip with which the clock was read. */
  readonly errorMs: number;
}
