import { isNatural } from '@kimberlite/base';
import { Driver } from '../driver/driver.ts';
import { checkConnectionOptions, type ConnectionOptions, openDriver } from '../driver/open-driver.ts';
import { functionsFeature } from '../session/missing-feature.ts';
import { createApi } from './api.ts';
import { FunctionCalls } from './function-calls.ts';
import type { AnyFunctions, FunctionsApi } from './function-types.ts';

/** Options for {@link connectFunctions}. */
export interface ConnectFunctionsOptions extends ConnectionOptions {
  /** The tenant whose tables the functions use. */
  readonly tenantId: number;
}

/** A client that only calls functions, returned by {@link connectFunctions}. It reconnects and follows failovers automatically. */
export interface FunctionsClient<App = AnyFunctions> extends AsyncDisposable {
  /** The functions by name, as `Tenant.functions` returns them. */
  readonly api: FunctionsApi<App>;
  /** Closes the connections and ends all live queries. Pending calls fail with `Closed`. */
  close(): Promise<void>;
}

/**
 * Connects to a cluster with a client that only calls functions and follows queries, and so makes a smaller browser bundle than
 * `connect`. Import only the module's type.
 * @throws {@link KimberliteError} with `ConnectFailed` if no node answers in time, `Unauthenticated` if the token is missing or
 * refused, or `Aborted` if the signal fires.
 * @throws `TypeError` for an invalid option.
 * @example
 * import type app from './app.js';
 * const client = await connectFunctions<typeof app>({ endpoints: ['wss://db.example.com'], token, tenantId: 1 });
 * await client.api.order({ sku: 'tea' });
 * await client.close();
 */
export async function connectFunctions<App extends object = AnyFunctions>(
  options: ConnectFunctionsOptions,
): Promise<FunctionsClient<App>> {
  checkConnectionOptions('connectFunctions', options);
  const { endpoints, tenantId } = options;
  if (!isNatural(tenantId) || tenantId === 0)
    throw new TypeError('connectFunctions: tenantId must be a positive integer.');
  const driver = await openDriver(
    'connectFunctions',
    options,
    (access, timing) => new Driver(access, endpoints, timing, () => {}, functionsFeature),
  );
  const close = (): Promise<void> => driver.close();
  return { api: createApi(new FunctionCalls(driver, tenantId)), close, [Symbol.asyncDispose]: close };
}
