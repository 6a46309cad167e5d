import type { ActionContext, Route, RouteContext, SignTokenOptions, TableDefinition } from '@kimberlite/functions';
import type { Auth, BetterAuthOptions } from 'better-auth';
import type { ColumnsOf } from './table-types.ts';

/** better-auth's options. Sessions must be in the tenant's tables, because deleting one there revokes its tokens. */
export type AuthOptions = BetterAuthOptions & { readonly database?: never; readonly secondaryStorage?: never };

/** What goes into a user's token. */
export interface AuthTokenOptions<Options extends AuthOptions> {
  /**
   * Returns what handlers see in `caller.claims`, besides the standard claims.
   * @default none
   */
  readonly claims?: (signedIn: Auth<Options>['$Infer']['Session']) => NonNullable<SignTokenOptions['claims']>;
}

/** The table of users. Its type assumes better-auth's own names, and ids that are text. */
export type UserTable<Options extends AuthOptions> = TableDefinition<
  ColumnsOf<Auth<Options>['$Infer']['Session']['user']>,
  'id',
  'user',
  Record<never, never>
>;

/** The methods of {@link defineAuth}'s result that keep a link unreadable while its mail waits in a table. */
export interface AuthSealing {
  /** Encrypts a text with the tenant's secret. Call it in a callback of better-auth, or inside `run`. */
  seal(text: string): Promise<string>;
  /** Decrypts the result of `seal`, in an action or a route of the same tenant. */
  unseal(context: Omit<ActionContext, 'call'>, sealed: string): Promise<string>;
}

/** What {@link defineAuth} returns. */
export interface DefinedAuth<Options extends AuthOptions> {
  /** Add all of them to the module's `tables`. Besides `user`, they are the {@link AuthTables}. */
  readonly tables: { readonly user: UserTable<Options> };
  /** Spread them into `defineFunctions`. Besides the two routes, they are the internal `authRead` and `authWrite`. */
  readonly functions: { readonly auth: Route; readonly authToken: Route };
  /** Returns the context of the running route or action, so that a callback of better-auth can call your functions. */
  context<App = unknown>(): ActionContext<App> & Pick<RouteContext, 'origin'>;
  /**
   * Runs better-auth's server API in one of your routes or actions. An action needs `baseURL`, `BETTER_AUTH_URL` or the
   * nodes' `domains`.
   * @example
   * const signedIn = await auth.run(context, (api) => api.getSession({ headers: request.headers }));
   */
  run<T>(context: Omit<ActionContext, 'call'>, work: (api: Auth<Options>['api']) => Promise<T>): Promise<T>;
}
