import type { Omittable } from '@kimberlite/base';
import type { ReadOptions, WriteOptions } from '../calls/call-types.ts';
import type { LiveOptions } from '../live/live-types.ts';
import type { CallerOptions } from './caller-options.ts';
import type { ChannelTypes, SubscribeOptions, ChannelSubscription } from './channel-types.ts';
import type { LiveCall } from './live-call.ts';
import type { MutationOptions } from './mutation-options.ts';

// A client's types are derived from the `kind`, `role` and `types` members of each function's definition, so the SDK
// need not import the package that defines functions.

/** What a client's types need of a function's definition. */
export interface FunctionTypes {
  /** What a caller passes. */
  readonly input: unknown;
  /** What the handler returns, apart from rejections. */
  readonly result: unknown;
  /** The rejections that the handler returns. */
  readonly rejection: unknown;
}

/** The module of a client that was given no type. Any name may be called with any input. */
export type AnyFunctions = Readonly<Record<string, unknown>>;

/** A mutation that has committed. */
export interface MutationCommitted<Result> {
  /** Tells a result from a rejection. */
  readonly ok: true;
  /** What the handler returned. */
  readonly result: Result;
  /** The call's sequence number in the cluster. A query with `{ atLeast: position }` sees its writes. */
  readonly position: number;
  /** The cluster's time for the call, in microseconds since 1970. */
  readonly timestamp: number;
}

/** A mutation whose handler returned `reject(…)`. It changed nothing. */
export interface MutationRejected<Code = string, Details = unknown> {
  /** Tells a rejection from a result. */
  readonly ok: false;
  /** The code that the handler passed to `reject`. */
  readonly error: Code;
  /** The details that the handler passed to `reject`. */
  readonly details: Details;
  /** The call's sequence number in the cluster. */
  readonly position: number;
}

/** How a mutation ended. Check `ok` first; `error` then narrows `details`. */
export type MutationOutcome<Result = unknown, Rejection = { readonly code: string; readonly details: unknown }> =
  | MutationCommitted<Result>
  | (Rejection extends { readonly code: infer Code; readonly details: infer Details }
      ? MutationRejected<Code, Details>
      : never);

export type { CallerOptions, MutationOptions };
export type * from './channel-types.ts';

/** The arguments of a call. The input may be omitted if its schema accepts `undefined` or `{}`. */
export type CallArguments<Input, Options> = undefined extends Input
  ? [input?: Input, options?: Options]
  : Record<never, never> extends Input
    ? [input?: Input, options?: Options]
    : [input: Input, options?: Options];

/**
 * Calls a mutation, which commits exactly once, also across a failover. Resolves with its result or its rejection.
 * @throws {@link KimberliteError} with `InvalidCommand` if the input does not match the schema, `FunctionFailed` if the
 * handler threw, or the error of a write that the tables rejected. None of these changes anything.
 */
export type MutationCall<T extends FunctionTypes> = (
  ...args: CallArguments<T['input'], MutationOptions>
) => Promise<MutationOutcome<T['result'], T['rejection']>>;

/**
 * Awaits an action, which runs at most once. Resolves with its result or its rejection, and with the position of its
 * last call.
 * @throws {@link KimberliteError} with `FunctionFailed` if it threw, timed out or was lost with its node. It may then
 * have done part of its work.
 */
export type ActionCall<T extends FunctionTypes> = (
  ...args: CallArguments<T['input'], WriteOptions & CallerOptions>
) => ReturnType<MutationCall<T>>;

/** A query function. */
export interface QueryCall<T extends FunctionTypes> {
  /**
   * Runs the query, and resolves with what its handler returned. It is linearizable unless `consistency` says
   * otherwise.
   * @throws {@link KimberliteError} with `FunctionRejected` if the handler returned `reject(…)`. The error's `details`
   * then has `code` and `details`.
   */
  (...args: CallArguments<T['input'], ReadOptions & CallerOptions>): Promise<T['result']>;
  /**
   * Follows the query: yields its current result, and a new one whenever a change to something that it read alters the
   * result.
   * @example
   * for await (const orders of api.myOrders.live()) render(orders);
   */
  live(...args: CallArguments<T['input'], LiveOptions>): LiveCall<T['result']>;
}

/** A channel. */
export interface ChannelCall<T extends FunctionTypes, C extends ChannelTypes> {
  /** Lists who is present, if the guard allows the caller. */
  (...args: CallArguments<T['input'], ReadOptions & CallerOptions>): Promise<T['result']>;
  /**
   * Subscribes to the channel with these parameters.
   * @example
   * for await (const { message } of api.room.subscribe({ room: 'lobby' })) show(message);
   */
  subscribe(...args: CallArguments<T['input'], SubscribeOptions>): ChannelSubscription<C>;
}

/** A function of unknown kind. A mutation resolves with a {@link MutationOutcome}, and a query with its value. */
export type UntypedCall = QueryCall<FunctionTypes> &
  Omittable<Pick<ChannelCall<FunctionTypes, ChannelTypes>, 'subscribe'>> &
  ((input: unknown, options: MutationOptions) => Promise<unknown>);

/** The functions of a module by name, without those that no client may call. */
export type FunctionsApi<App> = {
  readonly [Name in keyof App as App[Name] extends { readonly role: 'timer' | 'internal' } | { readonly kind: 'route' }
    ? never
    : Name]: App[Name] extends {
    readonly kind: infer Kind;
    readonly types?: infer T extends FunctionTypes;
  }
    ? Kind extends 'query'
      ? App[Name] extends { readonly channel: { readonly types?: infer C extends ChannelTypes } }
        ? ChannelCall<T, C>
        : QueryCall<T>
      : Kind extends 'action'
        ? ActionCall<T>
        : MutationCall<T>
    : UntypedCall;
};
