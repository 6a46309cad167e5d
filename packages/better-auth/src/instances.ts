import { hkdfSync, randomBytes } from 'node:crypto';
import type { Auth, BetterAuthOptions } from 'better-auth';
import { betterAuth } from 'better-auth/minimal';
import { createAdapter } from './adapter.ts';
import { handlerOptions } from './handler.ts';
import { type Call, performAlone } from './transaction.ts';

/** The route overwrites it with the address that the node has determined. */
export const addressHeader = 'kimberlite-address';

/** Bounds the memory of a process that serves many tenants or domains. */
const instancesMax = 100;

/** better-auth ties several protections to `NODE_ENV`, which a node need not set. */
function withDefaults(options: BetterAuthOptions): BetterAuthOptions {
  const { advanced, emailAndPassword, verification } = options;
  return {
    telemetry: { enabled: false },
    ...options,
    ...handlerOptions(options),
    verification: { storeIdentifier: 'hashed', ...verification },
    emailAndPassword: { enabled: false, revokeSessionsOnPasswordReset: true, ...emailAndPassword },
    advanced: {
      disableOriginCheck: false,
      ...advanced,
      ipAddress: { ipAddressHeaders: [addressHeader], ...advanced?.ipAddress },
    },
  };
}

/** It is read for every request, so that all nodes agree after the row is deleted or the tenant replaced. */
async function storedSecret(call: Call): Promise<string> {
  const model = 'authSecret';
  const read = async (): Promise<unknown> =>
    (await performAlone(call, { type: 'find', model, query: {} })).rows[0]?.['secret'];
  const create = async (): Promise<unknown> => {
    const row = { id: 1, secret: randomBytes(32).toString('base64url') };
    try {
      await performAlone(call, { type: 'insert', model, row });
      return row.secret;
    } catch (error) {
      // Another request may have been first.
      return (await read()) ?? Promise.reject(error);
    }
  };
  return String((await read()) ?? (await create()));
}

/**
 * better-auth believes what it has signed, such as a cached session, so tenants must not share a configured secret. Tenant 1 uses it
 * unchanged, and so can read what an earlier installation has encrypted.
 */
function forTenant(secret: string, tenantId: number): string {
  if (tenantId === 1 || !secret) return secret;
  return Buffer.from(hkdfSync('sha256', secret, '', `kimberlite tenant ${tenantId}`, 32)).toString('base64url');
}

/** The versioned secrets, which better-auth prefers to `secret`. It also reports a malformed entry. */
function rotatingSecrets(options: BetterAuthOptions, tenantId: number): BetterAuthOptions['secrets'] {
  const listed = (process.env['BETTER_AUTH_SECRETS'] || undefined)?.split(',').map((entry) => {
    const [, version, value = ''] = /^\s*(\d+)\s*:(.*)$/s.exec(entry) ?? [];
    return { version: Number(version), value: value.trim() };
  });
  return (options.secrets ?? listed)?.map(({ version, value }) => ({ version, value: forTenant(value, tenantId) }));
}

/** Returns a function that gives the instance of better-auth for the current tenant and a base URL. */
export function instancesOf(
  options: BetterAuthOptions,
  call: Call,
): (tenantId: number, baseURL: NonNullable<BetterAuthOptions['baseURL']>) => Promise<Auth> {
  const instances = new Map<string, Auth>();
  return async (tenantId, baseURL) => {
    const configured = options.secret || process.env['BETTER_AUTH_SECRET'];
    const secret = configured || (await storedSecret(call));
    const key = JSON.stringify([tenantId, secret, baseURL]);
    const auth =
      instances.get(key) ??
      betterAuth<BetterAuthOptions>({
        ...withDefaults(options),
        baseURL,
        secret: configured ? forTenant(secret, tenantId) : secret,
        secrets: rotatingSecrets(options, tenantId),
        database: createAdapter(call),
      });
    instances.delete(key);
    instances.set(key, auth);
    if (instances.size > instancesMax) instances.delete(instances.keys().next().value as string);
    // A failure to start, such as a plugin's, may pass.
    await auth.$context.catch((error: unknown) => {
      instances.delete(key);
      throw error;
    });
    return auth;
  };
}
