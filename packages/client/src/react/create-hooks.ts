import {
  createContext,
  createElement,
  useCallback,
  useContext,
  useEffect,
  useInsertionEffect,
  useMemo,
  useRef,
  useSyncExternalStore,
} from 'react';
import type {
  ConnectionState,
  FollowOptions,
  FunctionsClient,
  ListOptions,
  MutateOptions,
  PreloadedResults,
  Store,
} from '../app/client-types.ts';
import { readPreloaded } from '../app/preload.ts';
import { keyOf, pageSizeOf } from '../app/query-key.ts';
import type { AnyFunctions } from '../functions/function-types.ts';
import { type Hooks, type ProviderProps, skip } from './hook-types.ts';
import { realTimeHooks } from './real-time-hooks.ts';

interface Provided {
  readonly client: FunctionsClient | undefined;
  readonly results: PreloadedResults;
}

const connecting: ConnectionState = { status: 'connecting', pending: 0 };
const skipped: Provided = { client: undefined, results: readPreloaded() };
const neverChanges = () => (): void => {};

/**
 * Stands in for a missing client. A component may take members of the client while it renders on a server, so only
 * calling one throws.
 */
const missingClient: FunctionsClient = new Proxy(() => {}, {
  get: (_target, name) => (typeof name === 'string' && name !== 'then' ? missingClient : undefined),
  apply: () => {
    throw new Error('This Provider has no client; pass it the result of connectFunctions.');
  },
}) as never;

/** Follows a store. The server, the render that hydrates, and a page without a client show `initial`. */
function useStore<T>(
  provided: Provided,
  key: string,
  open: (client: FunctionsClient) => Store<T>,
  initial: (results: PreloadedResults) => T,
): T {
  const { client, results } = provided;
  const store = useMemo(() => client && open(client), [client, key]);
  const first = useMemo(() => initial(results), [results, key]);
  const getFirst = (): T => first;
  return useSyncExternalStore(store?.subscribe ?? neverChanges, store?.getSnapshot ?? getFirst, getFirst);
}

/**
 * Makes the browser ask before leaving the page while calls are pending, and returns a function that undoes this. It
 * does nothing in React Native, which has no `beforeunload` event.
 */
function confirmWhilePending({ connection }: FunctionsClient): () => void {
  const page = globalThis as Partial<EventTarget>;
  const confirm = (event: Event): void => {
    if (connection.getSnapshot().pending > 0) event.preventDefault();
  };
  page.addEventListener?.('beforeunload', confirm);
  return () => page.removeEventListener?.('beforeunload', confirm);
}

/**
 * Creates the hooks for a module of functions. Call it once, outside any component, and import only the module's type.
 * @example
 * import type app from './app.js';
 * export const { Provider, useQuery, useList, useMutation, useAction, useConnection, useClient } = createHooks<typeof app>();
 */
export function createHooks<App extends object = AnyFunctions>(): Hooks<App> {
  const context = createContext<Provided | null>(null);

  function Provider({ client, preloaded, confirmLeave, children }: ProviderProps<AnyFunctions>) {
    useEffect(() => (confirmLeave && client ? confirmWhilePending(client) : undefined), [client, confirmLeave]);
    const value = useMemo(() => {
      // Hydrate during this render, because the children read the client before any effect runs. Never do so on a
      // server, whose client serves many users.
      if (preloaded && typeof window !== 'undefined') client?.hydrate(preloaded);
      return { client, results: readPreloaded(preloaded) };
    }, [client, preloaded]);
    return createElement(context.Provider, { value }, children);
  }

  function useProvided(input?: unknown): Provided {
    const provided = useContext(context);
    if (provided === null)
      throw new Error('This hook has no Provider above it; render the one from the same createHooks.');
    return input === skip ? skipped : provided;
  }

  const useClient = (): FunctionsClient => useProvided().client ?? missingClient;

  function useQuery(name: string, given?: unknown, options?: FollowOptions) {
    const input = given === skip ? undefined : given;
    return useStore(
      useProvided(given),
      keyOf([name, input]) + Boolean(options?.mayLag),
      (client) => client.live(name, input, options),
      (results) => results.query(name, input),
    );
  }

  function useList(name: string, given: object | typeof skip, options?: ListOptions) {
    const input = given === skip ? {} : given;
    return useStore(
      useProvided(given),
      keyOf([name, input, pageSizeOf(options)]) + Boolean(options?.mayLag),
      (client) => client.list(name, input, options),
      (results) => results.list(name, input, options),
    );
  }

  function useMutation(name: string, options?: MutateOptions<AnyFunctions, string>) {
    const client = useClient();
    const latest = useRef(options);
    useInsertionEffect(() => {
      latest.current = options;
    });
    return useCallback(
      (input: unknown, given?: object) => client.mutate(name, input, { ...latest.current, ...given }),
      [client, name],
    );
  }

  // An action can use the hook for mutations, because `mutate` sends any kind of call, and keeps it waiting while
  // offline.
  const useAction = (name: string) => useMutation(name);
  const useConnection = () =>
    useStore(
      useProvided(),
      '',
      ({ connection }) => connection,
      () => connecting,
    );

  const realTime = realTimeHooks((input) => useProvided(input).client);
  const hooks = { Provider, useQuery, useList, useMutation, useAction, useConnection, useClient, ...realTime };
  return hooks as unknown as Hooks<App>;
}
