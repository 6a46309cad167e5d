import { isNatural } from '@kimberlite/base';
import type { SessionToken, Token } from '../access/token-source.ts';
import { checkConnectionOptions, openDriver } from '../driver/open-driver.ts';
import type { AnyFunctions } from '../functions/function-types.ts';
import type { ConnectFunctionsOptions, FunctionsClient } from './client-types.ts';
import { functionsClient } from './functions-client.ts';

/**
 * Connects with a token function that returns null while the user is signed out. Once the last token has expired or is
 * revoked, the client then drops that user's results and continues as a visitor, until the function returns a token
 * again.
 */
export function connectFunctions<App extends object = AnyFunctions>(
  options: Omit<ConnectFunctionsOptions, 'token'> & { readonly token?: Token | SessionToken | undefined },
): Promise<FunctionsClient<App>>;
/**
 * Connects to a cluster with a client that only calls functions and follows queries, and so makes a smaller browser
 * bundle than `connect`. Import only the module's type.
 * @throws {@link KimberliteError} with `ConnectFailed` if no node answers in time, `Unauthenticated` if the token is
 * missing or refused, or `Aborted` if the signal fires.
 * @throws `TypeError` for an invalid option.
 * @example
 * import type app from './app.js';
 * const client = await connectFunctions<typeof app>({ endpoints: ['wss://db.example.com'], token, tenantId: 1 });
 * await client.api.order({ sku: 'tea' });
 * await client.close();
 */
export function connectFunctions<App extends object = AnyFunctions>(
  options: ConnectFunctionsOptions,
): Promise<FunctionsClient<App>>;
export async function connectFunctions<App extends object>(given: object): Promise<FunctionsClient<App>> {
  const options = given as ConnectFunctionsOptions;
  checkConnectionOptions('connectFunctions', options);
  const { tenantId, waitForConnection } = options;
  if (!isNatural(tenantId) || tenantId === 0)
    throw new TypeError('connectFunctions: tenantId must be a positive integer.');
  let client: unknown;
  await openDriver(
    'connectFunctions',
    options,
    (access, timing) => {
      const [created, driver] = functionsClient(options, access, timing);
      client = created;
      return driver;
    },
    waitForConnection,
  );
  return client as FunctionsClient<App>;
}
