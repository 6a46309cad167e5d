import { withoutToken } from '@kimberlite/base';
import type { Credentials } from '@kimberlite/host';

/** The number of a second client that follows the tickets. It is above those of the workloads' clients. */
export const viewerClient = 4_000;

/** The id that handlers see for a client. */
export const callerIdOf = (client: number): string => (client === viewerClient ? 'viewer' : 'anonymous');

/**
 * Returns a client's credentials, which only `viewerClient` has. They grant the same rights as having no token, so only
 * its identity keeps a node from sharing its live query results with another client.
 */
export function credentialsOf(client: number): Credentials | undefined {
  if (client !== viewerClient) return undefined;
  const grant = { role: 'admin', tenantId: 'all', tables: null } as const;
  return { isVerified: true, caller: { subject: callerIdOf(client), issuer: null, ...grant, ...withoutToken } };
}
