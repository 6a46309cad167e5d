import type { Omittable } from '@kimberlite/base';
import type { z } from 'zod';
import type { ActionContext, RouteContext } from './action-types.ts';
import type { MutationContext, QueryContext } from './context.ts';

// Definitions are plain data, because the module may import another copy of this package than the node runs.

/** What `reject` returns. */
export interface Rejection<Code extends string = string, Details = unknown> {
  /** Tells a rejection from a result. */
  readonly [rejectionMark]: true;
  /** The code that the caller receives. */
  readonly code: Code;
  /** Further data for the caller. */
  readonly details: Details;
}

/** @internal */
export const rejectionMark: unique symbol = Symbol.for('kimberlite.rejection');

/** @internal */
export const isRejection = (value: unknown): value is Rejection =>
  typeof value === 'object' && value !== null && rejectionMark in value;

/** Who may call a function. */
export interface FunctionOptions<Role, Public extends boolean = boolean> {
  /**
   * The lowest role of a token that may call it. With `'timer'`, only timers may; with `'internal'`, only actions,
   * routes and timers.
   * @default 'call'
   */
  readonly role?: Role;
  /**
   * Lets visitors call it without a token, in the tenants that the nodes list in `publicTenants`. It excludes `role`.
   * @default false
   */
  readonly public?: Public;
}

/** The roles that a mutation can require. */
export type MutationRole = 'call' | 'write' | 'admin' | 'timer' | 'internal';
/** The roles that a query can require. */
export type QueryRole = 'call' | 'read' | 'write' | 'admin' | 'internal';

/** The roles that an action can require. With `'internal'`, only a mutation can start it. */
export type ActionRole = 'call' | 'write' | 'admin' | 'internal';
/** The roles that a route can require. */
export type RouteRole = 'call' | 'read' | 'write' | 'admin';

/** What mutations, queries and actions have in common. */
export interface Definition<Context, Input, Returned> {
  /** Checks the input of each call. */
  readonly input: z.ZodType<unknown, Input>;
  /** Runs with the checked input. */
  readonly handler: (context: Context, input: never) => Returned;
  /** Where the function was defined, for the log. */
  readonly site: string;
  /** Whether visitors may call it. */
  readonly public?: boolean;
}

/** A function that may write, returned by `mutation`. */
export interface Mutation<Input = unknown, Returned = unknown, Role = MutationRole>
  extends Definition<MutationContext, Input, Returned> {
  /** Tells a mutation from a query. */
  readonly kind: 'mutation';
  /** The lowest role that may call it. */
  readonly role: Role;
  /** Exists only as a type, from which clients derive theirs. */
  readonly types?: Types<Input, Returned>;
}

/** A function that only reads, returned by `query`. */
export interface Query<Input = unknown, Returned = unknown, Role = QueryRole>
  extends Definition<QueryContext, Input, Returned> {
  /** Tells a query from a mutation. */
  readonly kind: 'query';
  /** The lowest role that may call it. */
  readonly role: Role;
  /** Exists only as a type, from which clients derive theirs. */
  readonly types?: Types<Input, Returned>;
}

/** One subscriber that is present in a channel. */
export interface Present<Value = unknown> {
  /** Identifies the subscription, so it tells two tabs of one user apart. It stays the same through reconnects. */
  readonly id: string;
  /** The subscriber's `caller.id`. */
  readonly user: string;
  /** What the subscriber has set. */
  readonly value: Value;
}

/** What a channel adds to a query's definition. */
export interface ChannelRules {
  /** Checks each message. */
  readonly message: z.ZodType;
  /** Checks each presence value. Null if the channel has no presence. */
  readonly presence: z.ZodType | null;
  /** Whether each subscriber receives its own inbox. */
  readonly isInbox: boolean;
}

/** The types of a channel's messages and presence values. */
export interface ChannelTypes {
  /** The parameters that a mutation publishes to. */
  readonly address: unknown;
  /** What a mutation publishes. */
  readonly published: unknown;
  /** What a subscriber receives. */
  readonly message: unknown;
  /** The presence value that a subscriber sets. */
  readonly offered: unknown;
  /** The presence value that subscribers see. */
  readonly presence: unknown;
}

/** Messages and presence for subscribers, returned by `channel` and `inbox`. Called as a query, it lists who is present. */
export interface Channel<Input = unknown, T extends ChannelTypes = ChannelTypes, Denied = never, Role = QueryRole>
  extends Query<Input, Present<T['presence']>[] | Denied, Role> {
  /** Tells a channel from a query. `types` exists only as a type. */
  readonly channel: ChannelRules & { readonly types?: T };
}

/** Undefined for any definition but a channel's. @internal */
export const channelRulesOf = (definition: object | undefined): ChannelRules | undefined =>
  (definition as Partial<Channel> | undefined)?.channel;

/**
 * Limits the attempts of a started action, in all tenants of a cluster together. Awaited calls neither count nor wait.
 */
export interface AttemptLimits {
  /**
   * The most attempts that run at once.
   * @default a share of the primary's `actionsMax`
   */
  readonly concurrency?: number | undefined;
  /**
   * The attempts that begin in a second, evenly spaced. It may be a fraction.
   * @default no limit
   */
  readonly perSecond?: number | undefined;
}

/** An asynchronous function that may use the network, returned by `action`. */
export interface Action<Input = unknown, Returned = unknown, Role = ActionRole>
  extends Definition<ActionContext, Input, unknown>,
    AttemptLimits {
  /** Tells an action from the other functions. */
  readonly kind: 'action';
  /** The lowest role that may await it. */
  readonly role: Role;
  /** Milliseconds after which an attempt fails. */
  readonly timeoutMs: number;
  /** Exists only as a type, from which clients derive theirs. */
  readonly types?: Types<Input, Returned>;
}

/** A handler of HTTP requests, returned by `route`. */
export interface Route extends Pick<Action, 'site' | 'public' | 'timeoutMs'> {
  /** Tells a route from the other functions. */
  readonly kind: 'route';
  /** The method and the path that it serves. */
  readonly pattern: string;
  /** Answers a request. */
  readonly handler: (context: RouteContext, request: Request) => Response | Promise<Response>;
  /** The lowest role that may use it. */
  readonly role: RouteRole;
}

/** A definition whose handler may call the functions of `App`. */
export interface Calls<App> {
  /** Where the function was defined, for the log. */
  readonly site: string;
  /** Exists only as a type, through which `defineFunctions` gives `call` its types. */
  readonly calls?: (app: App) => void;
}

/** Makes the compiler infer a module's mutations and queries before it checks a handler that calls them. */
export interface Calling<App> extends Calls<App> {
  /** Exists only as a type. The compiler postpones a generic call whose result has a signature. */
  (unused: never): never;
}

/** What `action` returns. */
export interface DefinedAction<Input, Returned, Role, App> extends Action<Input, Returned, Role>, Calling<App> {}

/** What `route` returns. */
export interface DefinedRoute<App> extends Route, Calling<App> {}

/** A function's input, result and rejections. */
export interface Types<Input, Returned> {
  /** What a caller passes. */
  readonly input: Input;
  /** What the handler returns, apart from rejections. */
  readonly result: Exclude<Returned, Rejection>;
  /** The rejections that the handler returns. */
  readonly rejection: Extract<Returned, Rejection>;
}

// The next two types keep code written for release 0.3.0 compiling, which reads `input` and calls `handler` on any
// member of `Functions`. They declare `handler` as a method, whose parameters are bivariant, so they are assignable to
// and from `Action` and `Route`.

/** An {@link Action} in {@link Functions}. */
export interface ListedAction extends Omit<Action, 'handler'> {
  /** Needs an `ActionContext`. */
  handler(context: ActionContext | MutationContext, input: never): unknown;
}

/** A {@link Route} in {@link Functions}. It has no `input`, so test `kind` before you read that. */
export interface ListedRoute extends Omit<Route, 'handler'>, Omittable<Pick<Action, 'input'>>, Pick<Action, 'types'> {
  /** Needs a `RouteContext`. */
  handler(context: RouteContext | MutationContext, request: Request): Response | Promise<Response>;
}

/** The default export of a module of functions, by name. */
export type Functions = Readonly<Record<string, Mutation | Query | ListedAction | ListedRoute>>;
