import type { ActionContext, RouteContext } from '@kimberlite/functions';
import type { Auth, BetterAuthOptions } from 'better-auth';
import { betterAuth } from 'better-auth/minimal';
import { createAdapter } from './adapter.ts';
import { handlerOptions } from './handler.ts';
import { EncryptedValues } from './encrypted-values.ts';
import { endingAccess, storedSessions } from './ending-access.ts';
import { type Hashing, hashingInTurns } from './hashing.ts';
import { editionHas } from './node-run.ts';
import { warnOfReadableCredentials } from './readable-credentials.ts';
import { type Secrets, secretsOf } from './secrets.ts';
import { accepting } from './signatures.ts';
import type { Call } from './transaction.ts';

/**
 * The header from which better-auth reads the caller's address. The route overwrites it with the address that the node
 * has determined.
 */
export const addressHeader = 'kimberlite-address';

/** The most better-auth instances that are cached. There is one for each tenant and base URL. */
const instancesMax = 100;

/** Adds explicit defaults, because better-auth ties several protections to `NODE_ENV`, which a node need not set. */
function withDefaults(options: BetterAuthOptions, hashing: Hashing): BetterAuthOptions {
  const { advanced, emailAndPassword, verification } = options;
  const { hash = hashing.hash, verify = hashing.verify } = emailAndPassword?.password ?? {};
  return {
    telemetry: { enabled: false },
    ...options,
    ...handlerOptions(options),
    verification: { storeIdentifier: 'hashed', ...verification },
    emailAndPassword: {
      enabled: false,
      revokeSessionsOnPasswordReset: true,
      ...emailAndPassword,
      password: { hash, verify },
    },
    advanced: {
      disableOriginCheck: false,
      ...advanced,
      ipAddress: { ipAddressHeaders: [addressHeader], ...advanced?.ipAddress },
    },
  };
}

/** Returns a function that gives the instance of better-auth for the current tenant and a base URL. */
export function instancesOf(
  options: BetterAuthOptions,
  context: () => ActionContext,
): (tenantId: number, baseURL: NonNullable<BetterAuthOptions['baseURL']>) => Promise<Auth> {
  const instances = new Map<string, Auth>();
  const call = ((name: string, input: unknown) => context().call(name, input)) as Call;
  const hashing = hashingInTurns(() => (context() as Partial<RouteContext>).address ?? '');

  function create(secrets: Secrets, baseURL: BetterAuthOptions['baseURL'], sweeps: boolean): Auth {
    warnOfReadableCredentials(options, secrets);
    const given = withDefaults(options, hashing);
    const auth = betterAuth<BetterAuthOptions>({
      ...given,
      ...secrets.options,
      baseURL,
      plugins: [storedSessions, ...(given.plugins ?? []), endingAccess],
      database: createAdapter(call, { encrypted: new EncryptedValues(options, secrets, context), sweeps }),
    });
    const { accepted, current } = secrets;
    return accepted === undefined ? auth : accepting(auth, { accepted, current });
  }

  return async (tenantId, baseURL) => {
    const secrets = await secretsOf(options, context());
    const sweeps = editionHas(context(), 'swept-sessions');
    const key = JSON.stringify([tenantId, secrets, baseURL, sweeps]);
    const auth = instances.get(key) ?? create(secrets, baseURL, sweeps);
    instances.delete(key);
    instances.set(key, auth);
    if (instances.size > instancesMax) instances.delete(instances.keys().next().value as string);
    // Do not cache an instance that failed to start. The cause, such as a plugin's error, may be temporary.
    await auth.$context.catch((error: unknown) => {
      instances.delete(key);
      throw error;
    });
    return auth;
  };
}
