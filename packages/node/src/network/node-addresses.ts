import { hostname } from 'node:os';
import { replicaId, withTls } from '@kimberlite/base';
import { type Group, membersOf } from '@kimberlite/vsr';
import type { MemberAddress, PeerHello } from '@kimberlite/wire';
import { OriginCheck } from './origin-check.ts';
import { type Address, formatAddress, isLoopback, isWildcard, reachable } from '../config/address.ts';
import type { NodeConfig } from '../config/config.ts';
import type { LiveSettings } from '../config/live-settings.ts';
import { publicOrigins } from '../config/public-config.ts';
import { tlsModeOf } from '../config/security-config.ts';

/** Where the node listens, after the system has chosen any port that was 0. */
export interface BoundAddresses {
  readonly client: Address;
  readonly peer: Address;
  readonly admin: Address;
}

/** The URLs that a node advertises. */
export interface NodeUrls {
  readonly endpoint: string;
  readonly adminUrl: string;
}

export function advertisedUrls(config: NodeConfig, bound: BoundAddresses): NodeUrls {
  const { advertisedClient, advertisedAdmin } = config;
  // Advertise TLS URLs only if TLS is required. During a migration to TLS, plain clients still need plain URLs, and a
  // TLS client changes the scheme itself.
  const s = tlsModeOf(config) === 'require' ? 's' : '';
  return {
    endpoint: advertisedClient ?? `ws${s}://${formatAddress(reachable(bound.client))}`,
    adminUrl: advertisedAdmin ?? `http${s}://${formatAddress(reachable(bound.admin))}`,
  };
}

/** Each member's URLs, from its last handshake. */
export function memberAddresses(
  group: Group,
  own: MemberAddress,
  hellos: readonly (PeerHello | null)[],
): readonly MemberAddress[] {
  return [...membersOf(group)]
    .sort((a, b) => a - b)
    .map((replica) => {
      if (replica === own.replica) return own;
      const hello = hellos[replica];
      return { replica: replicaId(replica), endpoint: hello?.endpoint ?? null, adminUrl: hello?.adminUrl ?? null };
    });
}

function hostNamesOf(config: NodeConfig): readonly string[] {
  const { allowedHosts, client, peer, admin, replicas, advertisedClient, advertisedAdmin } = config;
  const advertised = [advertisedClient, advertisedAdmin].flatMap((url) =>
    url === null ? [] : [new URL(url).hostname],
  );
  const named = [client, peer, admin, ...replicas].map(({ host }) => host).filter((host) => !isWildcard(host));
  return [...named, ...advertised, ...allowedHosts, ...(config.domains ?? []), hostname()];
}

/**
 * The origins of the site under every configured host name. They cover a page that was opened under another name of the
 * cluster, or on a member that has been down since this node started.
 */
function siteOrigins(config: NodeConfig): readonly string[] {
  const scheme = tlsModeOf(config) === 'require' ? 'https' : 'http';
  const hosts = [...config.replicas.map(({ host }) => host), ...config.allowedHosts];
  return hosts.map((host) => `${scheme}://${formatAddress({ host, port: config.client.port })}`);
}

/**
 * The `allowedOrigins` from which handlers may build links, such as for a password reset. The list is empty unless the
 * node is reachable only from this machine. On a public node, an anonymous caller could otherwise make another user's
 * link point to loopback.
 */
function localOrigins(config: NodeConfig): readonly string[] {
  const { client, advertisedClient, allowedHosts, allowedOrigins, domains = [] } = config;
  const isLocal = advertisedClient === null && [client.host, ...allowedHosts, ...domains].every(isLoopback);
  return isLocal ? (allowedOrigins ?? []) : [];
}

/** The host names and web origins that the client and admin ports accept. */
export function originCheckOf(
  settings: LiveSettings,
  members: () => readonly MemberAddress[],
  hasRoutes: () => boolean,
  hasSite: () => boolean,
): OriginCheck {
  const ofDomains = publicOrigins(settings.current);
  const check = new OriginCheck({
    hosts: hostNamesOf(settings.current),
    localOrigins: () => localOrigins(settings.current),
    routeOrigins: () => {
      if (!hasRoutes() && !hasSite()) return null;
      const advertised = members().flatMap(({ endpoint }) => endpoint?.replace(/^ws/, 'http') ?? []);
      return [...advertised, ...ofDomains, ...(hasSite() ? siteOrigins(settings.current) : [])];
    },
    // A member that is migrating to TLS advertises http://, but also serves its dashboard over https://.
    origins: () =>
      settings.current.allowedOrigins ??
      members().flatMap(({ adminUrl }) => (adminUrl === null ? [] : [adminUrl, withTls(adminUrl)])),
  });
  settings.onChange((config) => check.setHosts(hostNamesOf(config)));
  return check;
}
