import type { Omittable } from '@kimberlite/base';
import type { ReactElement, ReactNode } from 'react';
import type {
  ChannelName,
  ChannelTypesOf,
  ConnectionState,
  FollowOptions,
  FunctionName,
  FunctionsClient,
  ListInput,
  ListName,
  ListOptions,
  ListRow,
  ListSnapshot,
  MutateOptions,
  TypesOf,
} from '../app/client-types.ts';
import type {
  CallArguments,
  ChannelMessage,
  ChannelSnapshot,
  FunctionsApi,
  MutationCall,
  PresenceSnapshot,
} from '../functions/function-types.ts';
import type { LiveCallSnapshot } from '../functions/live-call.ts';

/** In place of an input, keeps a query or a list `loading` without running it. */
export const skip: unique symbol = Symbol('skip');

/** The properties of {@link Hooks.Provider}. */
export interface ProviderProps<App> {
  /** The client from `connectFunctions`. Omit it on a server. */
  readonly client?: FunctionsClient<App> | undefined;
  /** The text from `preload`. Pass the same on the server and in the browser. */
  readonly preloaded?: string | undefined;
  /**
   * Makes the browser ask before it leaves the page while calls are pending, because unsent mutations would be lost.
   * @default false
   */
  readonly confirmLeave?: boolean | undefined;
  /** The components that use the hooks. */
  readonly children?: ReactNode;
}

/** The parameters of a channel or `skip`, and then a further argument. */
export type ChannelArguments<App, Name, Next> =
  [] extends CallArguments<TypesOf<App, Name>['input'], never>
    ? [parameters?: TypesOf<App, Name>['input'] | typeof skip, next?: Next]
    : [parameters: TypesOf<App, Name>['input'] | typeof skip, next?: Next];

/** The members of {@link Hooks} for channels and the clock. Fake hooks may omit them. */
interface RealTimeHooks<App> {
  /**
   * Subscribes to a channel or to the user's inbox, and returns its latest 100 messages. The last argument is called with
   * each new one. Components with equal parameters share one subscription.
   * @example
   * const { messages } = useChannel('room', { room });
   * useChannel('notices', {}, (notice) => toast(notice.text));
   */
  readonly useChannel: <Name extends ChannelName<App>>(
    name: Name,
    ...args: ChannelArguments<
      App,
      Name,
      (
        message: ChannelTypesOf<App, Name>['message'],
        details: ChannelMessage<ChannelTypesOf<App, Name>['message']>,
      ) => void
    >
  ) => ChannelSnapshot<ChannelTypesOf<App, Name>['message']>;
  /**
   * Follows who is present in a channel. The last argument is this page's value while the component is mounted. For
   * one that changes with each event, such as a cursor, call `setPresence` instead.
   * @example
   * const { present } = usePresence('room', { room }, { isTyping });
   */
  readonly usePresence: <Name extends ChannelName<App>>(
    name: Name,
    ...args: ChannelArguments<App, Name, ChannelTypesOf<App, Name>['offered'] | undefined>
  ) => PresenceSnapshot<ChannelTypesOf<App, Name>['presence']> & {
    readonly setPresence: (value: ChannelTypesOf<App, Name>['offered'] | undefined) => void;
  };
  /** Returns the cluster's time, and renders again every `everyMs`, by default 1,000. Undefined until it is known. */
  readonly useClock: (everyMs?: number) => Date | undefined;
}

/**
 * The hooks for one module of functions. In every render, all queries and lists show one position and one user, except
 * those with `mayLag`.
 */
export interface Hooks<App> extends Omittable<RealTimeHooks<App>> {
  /** Gives the hooks below it their client. */
  readonly Provider: (props: ProviderProps<App>) => ReactElement;
  /** Follows a query. Inputs are compared by value, and equal ones share a watch. */
  readonly useQuery: <Name extends FunctionName<App, 'query'>>(
    name: Name,
    ...input: [] extends CallArguments<TypesOf<App, Name>['input'], never>
      ? [input?: TypesOf<App, Name>['input'] | typeof skip, options?: FollowOptions]
      : [input: TypesOf<App, Name>['input'] | typeof skip, options?: FollowOptions]
  ) => LiveCallSnapshot<TypesOf<App, Name>['result']>;
  /** Follows a query that uses `paginate` as a growing list. */
  readonly useList: <Name extends ListName<App>>(
    name: Name,
    input: ListInput<App, Name> | typeof skip,
    options?: ListOptions,
  ) => ListSnapshot<ListRow<App, Name>>;
  /**
   * Returns a function that calls a mutation, with the latest render's `optimistic`. It is the same in every render.
   */
  readonly useMutation: <Name extends FunctionName<App, 'mutation'>>(
    name: Name,
    options?: Pick<MutateOptions<App, Name>, 'optimistic'>,
  ) => MutationCall<TypesOf<App, Name>>;
  /** Returns a function that calls an action. It is the same in every render. */
  readonly useAction: <Name extends FunctionName<App, 'action'>>(
    name: Name,
  ) => FunctionsApi<App>[Name & keyof FunctionsApi<App>];
  /** Follows the state of the connection. On a server it is `connecting`. */
  readonly useConnection: () => ConnectionState;
  /** Returns the client, for `setToken` and single reads. Without one, as on a server, using its members throws. */
  readonly useClient: () => FunctionsClient<App>;
}
