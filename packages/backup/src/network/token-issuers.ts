import { CliFailure, type Endpoints } from '@kimberlite/tooling';
import { requestProfile, SourceError } from './node-requests.ts';
import { Sources } from './sources.ts';

/** How long to wait for the admin ports, which a firewall may hide. */
const waitMs = 5000;

/**
 * The fingerprints of the keys and the identity provider whose tokens a cluster accepts. The list is empty if the
 * cluster takes no tokens or does not tell: that needs an admin token for all tenants, and a reachable admin port.
 */
export async function tokenIssuersOf(endpoints: Endpoints): Promise<readonly string[]> {
  if (endpoints.token === undefined) return [];
  const sources = new Sources({ endpoints, archived: () => null, onStuck: () => {} });
  const unknown = (error: unknown): null => {
    if (error instanceof SourceError || error instanceof CliFailure) return null;
    throw error;
  };
  await sources.connect().catch(unknown);
  const signal = AbortSignal.timeout(waitMs);
  // Ask every node, because they can differ while a key is being added.
  const profiles = await Promise.all(sources.nodes.map((node) => requestProfile(node, 0, signal).catch(unknown)));
  const issuers = profiles.flatMap((profile) => [profile?.tokenKeys ?? [], profile?.provider?.['authIssuer'] ?? []]);
  return [...new Set(issuers.flat())].sort();
}
