import { withoutToken } from '@kimberlite/base';
import type { Credentials } from '@kimberlite/host';

/** The number of a second client that follows the tickets. It is above those of the workloads' clients. */
export const viewerClient = 4_000;

/** The id that handlers see for a client. */
export const callerIdOf = (client: number): string => (client === viewerClient ? 'viewer' : 'anonymous');

/**
 * Only the viewer has credentials. They give the same rights as having no token, so nothing but its identity keeps its
 * live queries from sharing a run with another client's.
 */
export function credentialsOf(client: number): Credentials | undefined {
  if (client !== viewerClient) return undefined;
  const grant = { role: 'admin', tenantId: 'all', tables: null } as const;
  return { isVerified: true, caller: { subject: callerIdOf(client), issuer: null, ...grant, ...withoutToken } };
}
