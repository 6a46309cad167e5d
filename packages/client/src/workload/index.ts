// `kimberlite/drill`: what a workload module imports. The drill package runs the module.
import type { Omittable } from '@kimberlite/base';
import type { Row } from '@kimberlite/language';
import type { TableQueryInput } from '../calls/call-types.ts';
import type { Known } from '../calls/typed-rows.ts';
import type { FunctionOptions } from '../functions/function-calls.ts';
import type { AnyFunctions, FunctionsApi, UntypedCall } from '../functions/function-types.ts';
import type { None } from '../schema/columns.ts';
import type { Computing } from '../schema/computed-types.ts';
import type { TableDefinition } from '../schema/define-table.ts';
import type { AggregatesOf, Grouping, OrderIn, ResultOf, SelectIn, TypedQuery } from '../schema/query-types.ts';

/** What an application's users do during a drill, and what must hold. */
export interface Workload<App = AnyFunctions> {
  /**
   * How many users act at once, up to 1,000. `--users` overrides it.
   * @default 8
   */
  readonly users?: number;
  /**
   * better-auth's `basePath`.
   * @default '/api/auth'
   */
  readonly authPath?: string;
  /** Starts mocks of outside services, before the application runs. `drill restore` skips it. */
  readonly setup?: (context: SetupContext) => Setup | void | Promise<Setup | void>;
  /** Runs once for each user, before any fault. User 0 goes first and alone, so it can create shared data. */
  readonly start?: (user: User<App>) => unknown;
  /**
   * Runs up to ten times a second for each user. A call that fails or is refused may throw, which ends only that step.
   */
  readonly step: (user: User<App>) => unknown;
  /** What holds in every state, by name. They are checked during the load, at its end, and by `drill restore`. */
  readonly invariants: Readonly<Record<string, Invariant>>;
  /** What holds once the users have stopped and due work has finished. Only these may compare the state with a mock. */
  readonly finalInvariants?: Readonly<Record<string, Invariant>>;
}

/** What `setup` receives. */
export interface SetupContext {
  /** False on a running cluster, whose nodes keep their own environment. */
  readonly isScratch: boolean;
  /**
   * Answers HTTP requests until the drill ends, and returns the server's URL. The default is a free port of 127.0.0.1.
   */
  readonly serve: (
    handler: (request: Request) => Response | Promise<Response>,
    address?: { readonly host?: string; readonly port?: number },
  ) => Promise<string>;
}

/** What `setup` returns. */
export interface Setup {
  /** The application's `process.env` on a scratch cluster. It gets no secrets from the shell or from `.env`. */
  readonly env?: Readonly<Record<string, string>>;
}

/** In a drill, `subscribe` waits for the guard's verdict. */
type Subscribing<Call> = Call extends { subscribe(...args: infer Args): infer Subscription }
  ? { subscribe(...args: Args): Promise<Subscription> }
  : unknown;

type Calls<Api> = {
  readonly [Name in keyof Api]: Api[Name] extends (...args: infer Args) => infer Result
    ? string extends Name
      ? ((input?: unknown, options?: FunctionOptions) => Result) & Omittable<Subscribing<Required<UntypedCall>>>
      : ((...args: Args) => Result) & Subscribing<Api[Name]>
    : never;
};

type LiveCalls<Api> = {
  readonly [Name in keyof Api as Api[Name] extends { live: unknown } ? Name : never]: Api[Name] extends {
    live(...args: infer Args): AsyncIterable<infer Result>;
  }
    ? (...args: [] extends Args ? [input?: Args[0]] : [input: Args[0]]) => Promise<Result>
    : never;
};

/** One user, with a connection and cookies of its own. It is a visitor until it signs in. */
export interface User<App = AnyFunctions> {
  /** Counts from 0. */
  readonly index: number;
  /**
   * Calls a function, as the SDK does. A channel's `subscribe` resolves once the guard has allowed the user, and returns
   * the same subscription while that is open. The drill checks what it receives.
   */
  readonly api: Calls<FunctionsApi<App>>;
  /**
   * Follows a query from the first call on, and returns the result that a page would show now. A user follows its 32
   * most recently used queries, until it signs in or out.
   */
  readonly live: LiveCalls<FunctionsApi<App>>;
  /** Values that follow from `--seed` and the user's index. */
  readonly random: Random;
  /**
   * Requests a route with the user's cookies and token. It uses only the path and query of a URL, follows no redirect,
   * and throws for status 429 and from 500 on. `json` is a body to post.
   */
  readonly fetch: (path: string | URL, init?: RequestInit & { readonly json?: unknown }) => Promise<Response>;
  /** Creates an account through better-auth's routes, and signs in. It waits out their rate limits. */
  readonly signUp: (options?: SignUpOptions) => Promise<Account>;
  /** Signs in with a password. Without an account, it takes up the session that the user's own requests have opened. */
  readonly signIn: (account?: Pick<Account, 'email' | 'password'>) => Promise<void>;
  /** Acts with this `caller.id`, through a token that the drill signs. The default role is `call`. */
  readonly signInAs: (
    id: string,
    options?: {
      readonly role?: 'call' | 'read' | 'write' | 'admin';
      readonly claims?: Readonly<Record<string, unknown>>;
    },
  ) => Promise<void>;
  /** Ends the session, and continues as a visitor. */
  readonly signOut: () => Promise<void>;
}

/** How a user signs up. */
export interface SignUpOptions {
  /** Adds to or replaces the made-up `name`, `password` and `email`, which is at example.com. */
  readonly fields?: Readonly<Record<string, unknown>>;
  /** Returns the link that verifies an address, as a mock has received it. The drill asks until there is one. */
  readonly link?: (email: string) => string | undefined | Promise<string | undefined>;
}

/** An account that `signUp` has created. */
export interface Account {
  /** What handlers see as `caller.id`. */
  readonly id: string;
  /** The account's address. */
  readonly email: string;
  /** The account's password. */
  readonly password: string;
}

/** A seeded source of random values. */
export interface Random {
  /** Returns an integer from `min` to `max`, both included. */
  readonly int: (min: number, max: number) => number;
  /** Returns one of the items. Throws if there is none. */
  readonly pick: <const T>(items: readonly T[]) => T;
  /** Returns true with this probability, from 0 to 1. */
  readonly chance: (probability: number) => boolean;
}

/**
 * Returns what breaks the rule, such as rows or messages, so an empty list passes. It may also return whether the rule
 * holds.
 */
export type Invariant = (state: State) => boolean | readonly unknown[] | Promise<boolean | readonly unknown[]>;

type NamedQuery = Omit<TableQueryInput, 'at' | 'cursor' | 'explain'>;

/** The application's tables at one position. */
export interface State {
  /** Returns all matching rows of a table, given by its definition or its name. Throws if there are over a million. */
  rows<
    D extends TableDefinition,
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    table: Known<D>,
    query?: TypedQuery<D, G, A, S, O, W, C>,
  ): Promise<ResultOf<Computing<D, C, W>, G, A, S, W, number>[]>;
  rows<R extends object = Row>(table: string, query?: NamedQuery): Promise<R[]>;
}

/** Gives a workload the types of an application's functions. Make the result the module's default export. */
export function defineWorkload<App extends object = AnyFunctions>(workload: Workload<App>): Workload<App> {
  return workload;
}
