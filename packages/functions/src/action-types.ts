import type { CallArguments, FunctionTypes, MutationOutcome } from '@kimberlite/client/internal';
import type { CallerOrVisitor } from './context.ts';

/** Options for an action's `call`. */
export interface ActionCallOptions {
  /**
   * A later call of this mutation with the same key and caller changes nothing, and gets the first outcome, whatever
   * its input.
   * @default in a started action, a key made of `runId`, the name and the input
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * Makes the key, also the default one, remember only a commit. After a rejection, a later call or attempt runs the
   * mutation again.
   * @default false
   */
  readonly retryRejected?: boolean | undefined;
  /**
   * Calls as the holder of this token, such as one from a cookie, with only that user's rights. If the member is
   * present but null, undefined or empty, the call is a visitor's.
   */
  readonly token?: string | null | undefined;
}

/** The names of a module's mutations and queries. */
export type CallableName<App> = {
  [Name in keyof App]: App[Name] extends { readonly kind: 'mutation' | 'query' } ? Name : never;
}[keyof App];

/** The types of a definition. */
export type TypesOf<Defined> = Defined extends { readonly types?: infer T extends FunctionTypes } ? T : never;

/** Calls a mutation or a query. As for a client, a mutation resolves with its outcome, and a query with its value. */
export type CallFunction<App> = unknown extends App
  ? (name: string, input?: unknown, options?: ActionCallOptions) => Promise<unknown>
  : <Name extends CallableName<App>>(
      name: Name,
      ...args: CallArguments<TypesOf<App[Name]>['input'], ActionCallOptions>
    ) => Promise<
      App[Name] extends { readonly kind: 'query' }
        ? TypesOf<App[Name]>['result']
        : MutationOutcome<TypesOf<App[Name]>['result'], TypesOf<App[Name]>['rejection']>
    >;

/** What a user's token says. */
export interface SignTokenOptions {
  /** The user's id, which functions see as `caller.id`. */
  readonly subject: string;
  /** The `sid` claim, by which `tx.revokeTokens` can end one sign-in. `ttlMs` is then at most 30 days. */
  readonly session?: string;
  /** Further JSON claims, which functions see in `caller.claims`. The user can read them too. */
  readonly claims?: Readonly<Record<string, unknown>>;
  /**
   * What the user may do in the tenant.
   * @default 'call'
   */
  readonly role?: 'call' | 'read' | 'write' | 'admin';
  /**
   * The tables and functions that the token is limited to.
   * @default all of them
   */
  readonly tables?: readonly string[];
  /**
   * The topics that the token is limited to. `tables` then names no topics, and defaults to none.
   * @default the names in `tables`
   */
  readonly topics?: readonly string[];
  /**
   * Milliseconds until the token expires.
   * @default one hour
   */
  readonly ttlMs?: number;
}

/** The first argument of an action's handler. `App` is the type of an object with the functions that it calls. */
export interface ActionContext<App = unknown> {
  /** Calls a mutation or a query of the tenant, whatever its role. That function sees this action's `caller`. */
  readonly call: CallFunction<App>;
  /** Signs a token for a user of the tenant. A node with authentication needs `authSigningKey` for that. */
  readonly signToken: (options: SignTokenOptions) => Promise<string>;
  /** Who called the action, or the mutation that started it. */
  readonly caller: CallerOrVisitor;
  /** The tenant that the run is for. */
  readonly tenantId: number;
  /** Identifies the run, and is the same for all its attempts. Give it to other services as an idempotency key. */
  readonly runId: string;
  /** Counts the attempts of a started action, from 1. */
  readonly attempt: number;
  /** Fires when the node ends the attempt, as after its `timeoutMs`. Pass it to `fetch`. */
  readonly signal: AbortSignal;
}

/** The names of the parameters in a route's pattern. */
export type ParameterName<Pattern extends string> = string extends Pattern
  ? string
  : Pattern extends `${infer Head}/${infer Rest}`
    ? ParameterName<Head> | ParameterName<Rest>
    : Pattern extends `:${infer Name}`
      ? Name
      : Extract<Pattern, '*'>;

/** The first argument of a route's handler. */
export interface RouteContext<App = unknown, Pattern extends string = string> extends ActionContext<App> {
  /** The decoded segments that the pattern names, and as `*` the rest of the path. */
  readonly params: { readonly [Name in ParameterName<Pattern>]: string };
  /**
   * The caller's IPv4 address or IPv6 network, such as `2001:db8:0:1::/64`, also behind `trustedProxies`. A node always
   * sets it.
   */
  readonly address?: string | undefined;
  /**
   * The site's origin, for links that you send out. A caller can choose the port in `request.url`, or name loopback.
   * This is undefined unless that URL is a node's own, or has a name of `domains` or `allowedHosts` with the default
   * port or the node's. A node on loopback without such names, as under `dev`, also accepts its `allowedOrigins`.
   */
  readonly origin?: string | undefined;
}

/** How a node treats a route's requests and responses. */
export interface RouteHttpOptions {
  /**
   * Bytes of the largest request body. With this option, the handler must read the body before its response ends.
   * @default 4 MiB
   */
  readonly bodyBytesMax?: number;
  /**
   * Origins that may use the route besides the nodes' `allowedOrigins`. With `'*'`, any may, and the handler sets the
   * CORS headers.
   * @default []
   */
  readonly origins?: readonly string[] | '*';
  /**
   * Whether `?tenantId=` selects the tenant. With false, the parameter is the handler's own.
   * @default true
   */
  readonly tenantParameter?: boolean;
  /**
   * Sends a streamed response with the handler's `Content-Length`, and cuts it if that is wrong.
   * @default false
   */
  readonly exactLength?: boolean;
  /**
   * Starts every caller's requests as gradually as a visitor's, so that a burst of large responses cannot exhaust the
   * memory of routes. Without this option, the edition 0.6 does so for all requests but long polls.
   */
  readonly paced?: boolean;
}
