import type { Omittable } from '@kimberlite/base';
import type { CallTiming, Known, TableDefinition } from '@kimberlite/client/internal';
import type { JsonValue, Row } from '@kimberlite/kernel';
import type { MutationTable, QueryTable, UntypedMutationTable, UntypedQueryTable } from './table-types.ts';

/** Who called a function. It has the members of a machine's caller, and more. */
export interface FunctionCaller {
  /** The subject of the token. It is `'anonymous'` if there is no subject, and `'timer'` for a timer. */
  readonly id: string;
  /** The role of the token. A node without authentication reports `'admin'`. */
  readonly role: 'call' | 'read' | 'write' | 'admin' | 'timer';
  /** The issuer of the token, if it names one. */
  readonly issuer: string | null;
  /**
   * The token's claims except `kimberlite`, such as `sid` or `email`. Absent without a token, and in timers and started
   * actions. It is not enumerable, so storing or returning the caller leaves it out.
   */
  readonly claims?: { readonly [name: string]: JsonValue };
}

/** A caller who may have no token. */
export interface CallerOrVisitor extends Omit<FunctionCaller, 'role'> {
  /** The role of the token. It is `'visitor'` without one, but a node without authentication reports `'admin'`. */
  readonly role: FunctionCaller['role'] | 'visitor';
}

/** The context of a public function or a middleware, whose caller may be a visitor. */
export type PublicContext<Context, Public = true> = [Public] extends [true]
  ? { [Name in keyof Context]: Name extends 'caller' ? Context[Name] | CallerOrVisitor : Context[Name] }
  : Context;

/** The first argument of a query's handler. */
export interface QueryContext {
  /** Reads the tenant's tables. It is valid until the handler returns. */
  readonly tx: QueryTransaction;
  /** Who called. */
  readonly caller: FunctionCaller;
  /** The tenant that the call is for. */
  readonly tenantId: number;
}

/** The first argument of a mutation's handler. */
export interface MutationContext extends QueryContext {
  /** Reads and writes the tenant's tables, topics and timers. It is valid until the handler returns. */
  readonly tx: MutationTransaction;
  /** The commit's timestamp, by the cluster's clock. */
  readonly now: Date;
}

/** The {@link MutationContext} that a node passes to a handler. */
export interface HandlerContext extends MutationContext {
  /** Unlike a fake transaction, it omits no method. */
  readonly tx: Required<MutationTransaction>;
}

/** Reads one snapshot of a tenant. An error of any method fails the call, even if the handler catches it. */
export interface QueryTransaction {
  /** Returns a handle whose types follow from the definition. */
  table<D extends TableDefinition>(definition: Known<D>): QueryTable<D>;
  /** Returns an untyped handle for a table or projection. */
  table<R extends object = Row>(table: string): UntypedQueryTable<R>;
}

export type { CallTiming };

/** Options of `tx.start`. */
export interface StartOptions {
  /**
   * The number of failed attempts after which the action has failed. An attempt that a failover interrupts does not
   * count.
   * @default 10
   */
  readonly attempts?: number;
  /**
   * Milliseconds between the first failure and the next attempt. The wait doubles with each failure, up to an hour.
   * @default 1000
   */
  readonly backoffMs?: number;
  /**
   * Milliseconds from the commit to the first attempt.
   * @default 0
   */
  readonly afterMs?: number;
  /** In place of `afterMs`: a `Date`, an ISO 8601 time or microseconds since 1970. */
  readonly at?: Date | string | number;
}

/** The methods of a {@link MutationTransaction} for started actions. A fake transaction may omit them. */
interface ActionControls {
  /**
   * Starts an action if the call commits. It runs at least once, also through failovers, and is retried if it fails.
   * @returns The id that all its attempts share, which is its key in `$actions`.
   */
  start(action: string, input?: unknown, options?: StartOptions): { readonly runId: string };
  /** Gives a failed action all its attempts again, or ends the wait of a pending one. Returns whether it did either. */
  retryAction(runId: string): { readonly retried: boolean };
  /** Removes a started action, and returns whether it existed. A running attempt is aborted within seconds. */
  cancelAction(runId: string): { readonly cancelled: boolean };
}

/** The tokens that `tx.revokeTokens` ends. Specify one of `subject` and `session`. */
export interface RevokeOptions {
  /** Revokes the tokens that this subject has been issued so far. */
  readonly subject?: string;
  /** Revokes every token with this `sid` claim, or with one of up to 1,000, also one that is issued later. */
  readonly session?: string | readonly string[];
  /**
   * The longest life of these tokens, in milliseconds. A week after it, the revocation is removed.
   * @default 30 days for a session, and unlimited for a subject
   */
  readonly ttlMs?: number;
}

/** The method of a {@link MutationTransaction} for tokens. A fake transaction may omit it. */
interface TokenControls {
  /**
   * Revokes tokens and closes their connections if the call commits. It affects only tokens that are limited to this
   * tenant.
   */
  revokeTokens(options: RevokeOptions): void;
}

/** The method of a {@link MutationTransaction} for failed timers. A fake transaction may omit it. */
interface TimerControls {
  /** Runs a timer's failed due time again, or ends its wait for a retry. Returns whether it did either. */
  retryTimer(timer: string): { readonly retried: boolean };
}

/** One channel with its parameters, in a mutation. */
export interface ChannelHandle<Message> {
  /** Publishes a message if the call commits. It may hold any value that a function may return. */
  publish(message: Message): void;
}

/** The method of a {@link MutationTransaction} for channels. A fake transaction may omit it. */
interface ChannelControls {
  /**
   * Returns a handle for a channel of the module. For an inbox, the parameters are `{ user }`.
   * @example
   * tx.channel(room, { room: 'lobby' }).publish({ text, at: now });
   */
  channel<T extends { readonly address: unknown; readonly published: unknown }>(
    definition: { readonly channel: { readonly types?: T } },
    parameters: NoInfer<T['address']>,
  ): ChannelHandle<T['published']>;
}

/**
 * Reads and writes a tenant, and sees its own writes. An error of any method fails the call, even if the handler
 * catches it.
 */
export interface MutationTransaction
  extends Omittable<ActionControls>,
    Omittable<ChannelControls>,
    Omittable<TokenControls>,
    Omittable<TimerControls> {
  /** Returns a handle whose types follow from the definition. */
  table<D extends TableDefinition>(definition: Known<D>): MutationTable<D>;
  /** Returns an untyped handle for a table or projection. */
  table<R extends object = Row>(table: string): UntypedMutationTable<R>;
  /** Publishes a JSON value to a topic if the call commits. */
  publish(topic: string, message: unknown): void;
  /** Sends a JSON value to an inbox if the call commits. If the module has an `inbox`, the value must fit its schema. */
  send(inbox: string, message: unknown): void;
  /**
   * Sets a timer that calls a mutation, in place of any timer of that name. The mutation commits once per due time.
   * @returns When the timer is next due, in microseconds since 1970, and whether `ifNotExists` kept a pending one.
   */
  schedule(
    timer: string,
    timing: CallTiming,
    mutation: string,
    input?: unknown,
  ): { readonly dueAt: number; readonly skipped: boolean };
  /** Removes a timer, and returns whether it was pending. */
  cancel(timer: string): { readonly cancelled: boolean };
}
