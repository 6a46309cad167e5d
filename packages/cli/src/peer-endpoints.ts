import { formatAddress, type NodeConfig } from '@kimberlite/node';
import { withPublicAuthorities } from '@kimberlite/operations';
import type { Endpoints } from '@kimberlite/tooling';
import type { Context } from './context.ts';
import { devClusterIdIn, type EndpointFlags, hasGivenEndpoints, resolveEndpoints } from './endpoints.ts';

/**
 * A configuration has only the peer addresses of the other nodes. Their client ports are taken to be numbered as `init`
 * numbers them, or else to equal this node's.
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
  // Only `--ca` excludes the public authorities. Deployments set KIMBERLITE_CA to the cluster's own for every command.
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
