import { withoutToken } from '@kimberlite/base';
import type { Credentials } from '@kimberlite/host';

/** The number of a second client that follows the tickets. It is above those of the workloads' clients. */
export const viewerClient = 4_000;

/** The user of each client that subscribes to channels. One user has two tabs. */
export const subscriberUsers: readonly string[] = ['ann', 'bob', 'cyd', 'ann'];
export const firstSubscriberClient = 4_100;

const subjectOf = (client: number): string | undefined =>
  client === viewerClient ? 'viewer' : subscriberUsers[client - firstSubscriberClient];

/** The id that handlers see for a client. */
export const callerIdOf = (client: number): string => subjectOf(client) ?? 'anonymous';

/**
 * Returns a client's credentials, which only `viewerClient` and the subscribers have. They grant the same rights as
 * having no token, so only its identity keeps a node from sharing its live query results with another client.
 */
export function credentialsOf(client: number): Credentials | undefined {
  if (subjectOf(client) === undefined) return undefined;
  const grant = { role: 'admin', tenantId: 'all', tables: null } as const;
  return { isVerified: true, caller: { subject: callerIdOf(client), issuer: null, ...grant, ...withoutToken } };
}
