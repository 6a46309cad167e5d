import type { z } from 'zod';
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
export interface FunctionOptions<Role> {
  /**
   * The lowest role of a token that may call it. With `'timer'`, only timers may; with `'internal'`, only actions, routes and timers.
   * @default 'call'
   */
  readonly role?: Role;
  /**
   * Lets visitors call it without a token, in the tenants that the nodes list in `publicTenants`. It excludes `role`.
   * @default false
   */
  readonly public?: boolean;
}

/** The roles that a mutation can require. */
export type MutationRole = 'call' | 'write' | 'admin' | 'timer' | 'internal';
/** The roles that a query can require. */
export type QueryRole = 'call' | 'read' | 'write' | 'admin' | 'internal';

/** What mutations and queries have in common. */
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

/** A function's input, result and rejections. */
export interface Types<Input, Returned> {
  /** What a caller passes. */
  readonly input: Input;
  /** What the handler returns, apart from rejections. */
  readonly result: Exclude<Returned, Rejection>;
  /** The rejections that the handler returns. */
  readonly rejection: Extract<Returned, Rejection>;
}

/** The default export of a module of functions, by name. */
export type Functions = Readonly<Record<string, Mutation | Query>>;
