import type { Omittable } from '@kimberlite/base';
import type { Token } from '../access/token-source.ts';
import type { TenantClientOptions } from '../driver/open-driver.ts';
import type {
  AnyFunctions,
  CallArguments,
  ChannelTypes,
  ClusterClock,
  FunctionsApi,
  FunctionTypes,
  MutationCall,
} from '../functions/function-types.ts';
import type { LiveCallSnapshot } from '../functions/live-call.ts';
import type { LiveOptions } from '../live/live-types.ts';
import type { Subscribe } from '../live/subscribe.ts';
import type { KimberliteError } from '../session/failure.ts';

/** The names of a module's functions of one kind that a client may call. */
export type FunctionName<App, Kind> = string extends keyof App
  ? string
  : { [Name in keyof App]: App[Name] extends { readonly kind: Kind } ? Name : never }[keyof App] &
      keyof FunctionsApi<App> &
      string;

/** The `input`, `result` and `rejection` of a function. */
export type TypesOf<App, Name> = App[Name & keyof App] extends { readonly types?: infer T extends FunctionTypes }
  ? T
  : FunctionTypes;

/** The names of a module's channels and of its inbox. */
export type ChannelName<App> = string extends keyof App
  ? string
  : { [Name in keyof App]: App[Name] extends { readonly channel: object } ? Name : never }[keyof App] & string;

/** The types of a channel's messages and presence values. */
export type ChannelTypesOf<App, Name> = App[Name & keyof App] extends {
  readonly channel: { readonly types?: infer T extends ChannelTypes };
}
  ? T
  : ChannelTypes;

/** The names of the queries that return the result of `paginate`. */
export type ListName<App> = string extends keyof App
  ? string
  : {
      [Name in FunctionName<App, 'query'>]: TypesOf<App, Name>['result'] extends { readonly end: string | null }
        ? Name
        : never;
    }[FunctionName<App, 'query'>];

/** The input of a list, without the `page` that the client adds. */
export type ListInput<App, Name> = Omit<TypesOf<App, Name>['input'], 'page'>;

/** A row of a list. */
export type ListRow<App, Name> = TypesOf<App, Name>['result'] extends { readonly rows: readonly (infer Row)[] }
  ? Row
  : unknown;

/** A value that changes. It is a Svelte store, and its members fit React's `useSyncExternalStore`. */
export interface Store<Snapshot> {
  /** Calls `listener` whenever the snapshot changes, and returns a function that unsubscribes. */
  readonly subscribe: Subscribe<Snapshot>;
  /** Returns the latest state, which is the same object until it changes. */
  readonly getSnapshot: () => Snapshot;
}

/** Options for a query that a component follows. Optimistic updates do not apply to one that may lag. */
export type FollowOptions = Pick<LiveOptions, 'mayLag'>;

/** Options for a growing list. */
export interface ListOptions extends FollowOptions {
  /**
   * The rows to load at first, and with each `loadMore`: 1 to 5,000.
   * @default 20
   */
  readonly pageSize?: number | undefined;
}

/** The state of a growing list. */
export interface ListSnapshot<Row> {
  /** `loading` until the first page has arrived. */
  readonly status: 'loading' | 'ready' | 'failed';
  /** Every row from the start of the list to the last one loaded. Empty unless the list is ready. */
  readonly rows: readonly Row[];
  /** Why the list has failed. */
  readonly error: KimberliteError | undefined;
  /** Whether further rows follow. */
  readonly hasMore: boolean;
  /** Whether a `loadMore` is under way. */
  readonly isLoadingMore: boolean;
  /** Adds a page. It does nothing while one is loading, or at the end of the list. */
  readonly loadMore: () => void;
}

/**
 * The results that an optimistic update can change. Each `change` receives a copy, and returns what to show instead.
 */
export interface LocalResults<App = AnyFunctions> {
  /** Changes each ready live query of this function. `input` tells them apart. */
  update<Name extends FunctionName<App, 'query'>>(
    name: Name,
    change: (value: TypesOf<App, Name>['result'], input: TypesOf<App, Name>['input']) => TypesOf<App, Name>['result'],
  ): void;
  /** Changes the rows of each ready list of this function. */
  updateList<Name extends ListName<App>>(
    name: Name,
    change: (rows: ListRow<App, Name>[], input: ListInput<App, Name>) => readonly ListRow<App, Name>[],
  ): void;
}

/** Options for {@link FunctionsClient.mutate}: those of any mutation, and an optimistic update. */
export type MutateOptions<App, Name> = NonNullable<Parameters<MutationCall<FunctionTypes>>[1]> & {
  /**
   * Describes the expected effect, which shows until the results include the mutation, or it fails. It runs once,
   * synchronously. The changes that it passes to `local` run again on each new result, so they must be pure.
   */
  readonly optimistic?: ((local: LocalResults<App>, input: TypesOf<App, Name>['input']) => void) | undefined;
};

/** The state of a client's connection. */
export interface ConnectionState {
  /** `offline` after two seconds without a connection. `unauthenticated` while the cluster refuses the token. */
  readonly status: 'connecting' | 'connected' | 'offline' | 'unauthenticated' | 'closed';
  /** Calls that have not ended. Closing the page may lose them. */
  readonly pending: number;
}

/**
 * A query to preload, as `[name, input]`, or the first page of a list, as `[name, input, { pageSize }]`. Add `mayLag`
 * where the page has it: `[name, input, { mayLag }]` is a query, and a list then needs its `pageSize`.
 */
export type PreloadQuery<App> =
  | {
      [Name in FunctionName<App, 'query'>]: readonly [
        Name,
        TypesOf<App, Name>['input']?,
        { readonly mayLag: boolean }?,
      ];
    }[FunctionName<App, 'query'>]
  | { [Name in ListName<App>]: readonly [Name, ListInput<App, Name>, ListOptions] }[ListName<App>];

/** The results of `preload`, for rendering on a server. Anything that was not preloaded is `loading`. */
export interface PreloadedResults {
  /** The state of a live query. */
  query(name: string, input?: unknown): LiveCallSnapshot<unknown>;
  /** The state of a list. */
  list(name: string, input: unknown, options?: ListOptions): ListSnapshot<unknown>;
}

/** Options for {@link connectFunctions}. */
export interface ConnectFunctionsOptions extends TenantClientOptions {
  /** The tenant whose tables the functions use. */
  readonly tenantId: number;
  /**
   * Milliseconds allowed for each call that does not set its own `timeoutMs`.
   * @default 30000, but no limit for `mutate` and the hooks, whose calls outlast a time offline
   */
  readonly timeoutMs?: number;
  /**
   * If false, the client is returned at once and connects in the background, so that a page also starts offline.
   * @default true
   */
  readonly waitForConnection?: boolean | undefined;
  /**
   * After `setToken(token)` with the function given here, results stay if it names the same user within five seconds.
   * Without this option they become `loading` at once, and the components that show them lose their state.
   * @default false
   */
  readonly keepResults?: boolean | undefined;
}

/** The members of a {@link FunctionsClient} that a user interface needs. A fake client may omit them. */
interface ClientControls<App> {
  /** The state of the connection. */
  readonly connection: Store<ConnectionState>;
  /**
   * Calls a mutation, with any optimistic update. By default it waits while the client is offline or its token has
   * expired.
   * @example
   * await client.mutate('like', {}, { optimistic: (local) => local.update('likes', (count) => count + 1) });
   */
  mutate<Name extends FunctionName<App, 'mutation'>>(
    name: Name,
    input: TypesOf<App, Name>['input'],
    options?: MutateOptions<App, Name>,
  ): ReturnType<MutationCall<TypesOf<App, Name>>>;
  /** Follows a query for a component. Stores with equal inputs share one watch and one result, so do not modify it. */
  live<Name extends FunctionName<App, 'query'>>(
    name: Name,
    ...input: CallArguments<TypesOf<App, Name>['input'], FollowOptions>
  ): Store<LiveCallSnapshot<TypesOf<App, Name>['result']>>;
  /**
   * Follows a query that uses `paginate` as a growing list. The first subscriber starts it, and the last one stops it.
   */
  list<Name extends ListName<App>>(
    name: Name,
    input: ListInput<App, Name>,
    options?: ListOptions,
  ): Store<ListSnapshot<ListRow<App, Name>>>;
  /**
   * Signs in, or out with `null` or a function that returns it.
   * Later calls use the new token, and earlier ones keep their user. Resolves once the live queries
   * have switched, or after five seconds. A refused token shows in them and in {@link connection}.
   * @throws `TypeError` if the token is not a string, a function or `null`.
   */
  // The loosely typed function also accepts a `SessionToken`. Naming that type here would break applications' fake
  // clients that store this argument as a `Token`.
  setToken(token: Token | (() => ReturnType<JSON['parse']>) | null): Promise<void>;
  /**
   * Shows the results of `preload` in {@link live} and {@link list} until current ones replace them all at once. A
   * query that is already live keeps its result. It does nothing if the results are another user's.
   */
  hydrate(preloaded: string): void;
  /**
   * Reads the cluster's clock, within half a round trip, however wrong the device's own is.
   * @example
   * const clock = await client.clock();
   * const leftMs = lot.closesAt.getTime() - clock.now().getTime();
   */
  clock(): Promise<ClusterClock>;
}

/**
 * A client that only calls functions, returned by {@link connectFunctions}. It reconnects and follows failovers
 * automatically.
 */
export interface FunctionsClient<App = AnyFunctions> extends AsyncDisposable, Omittable<ClientControls<App>> {
  /** The functions by name, as `Tenant.functions` returns them. */
  readonly api: FunctionsApi<App>;
  /** Closes the connections and ends all live queries. Pending calls fail with `Closed`. */
  close(): Promise<void>;
}
