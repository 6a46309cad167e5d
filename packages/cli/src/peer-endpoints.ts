import { formatAddress, type NodeConfig } from '@kimberlite/node';
import { withPublicAuthorities } from '@kimberlite/operations';
import type { Endpoints } from '@kimberlite/tooling';
import type { Context } from './context.ts';
import { devClusterIdIn, type EndpointFlags, hasGivenEndpoints, resolveEndpoints } from './endpoints.ts';

/**
 * Guesses the other nodes' client endpoints, since a configuration lists only their peer addresses. It tries two ports
 * for each: a base port plus the replica number, as `init` assigns them, and this node's own client port.
 */
export function peerEndpoints(config: NodeConfig): readonly string[] {
  const { replica, replicas, client, advertisedClient, tlsCert } = config;
  const scheme = tlsCert === undefined ? 'ws' : 'wss';
  const ownPort = Number(advertisedClient && new URL(advertisedClient).port) || client.port;
  const urls = [1, 0].flatMap((step) =>
    replicas.flatMap(({ host }, other) => {
      const port = ownPort + step * (other - replica);
      const isOwn = other === replica || (host === replicas[replica]?.host && port === ownPort);
      return isOwn || port < 1 || port > 65_535 ? [] : `${scheme}://${formatAddress({ host, port })}`;
    }),
  );
  return [...new Set(urls)];
}

/** The endpoints of the cluster that a node's configuration describes, unless a flag or a variable names them. */
export function endpointsFor({ env, directory }: Context, flags: EndpointFlags, config: NodeConfig): Endpoints {
  if (flags.login !== undefined) return flags.login;
  const urls = peerEndpoints(config);
  // Also trust the public CAs if the node has a public certificate, unless `--ca` is given. KIMBERLITE_CA does not
  // exclude them, because deployments set it to the cluster's own CA for every command.
  const trusting = (found: Endpoints): Endpoints =>
    flags.ca === undefined ? withPublicAuthorities(found, config) : found;
  if (hasGivenEndpoints(flags, env) || urls.length === 0 || devClusterIdIn(directory) === config.clusterId)
    return trusting(resolveEndpoints(flags, env, directory));
  const ca = flags.ca ?? (env['KIMBERLITE_CA']?.trim() || config.tlsCa);
  const endpoints = resolveEndpoints(
    { ...flags, endpoints: urls.join(), ...(ca !== undefined && { ca }) },
    env,
    directory,
  );
  return trusting(endpoints);
}
