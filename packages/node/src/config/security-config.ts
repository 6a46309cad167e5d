import { formatAddress, isLoopback, type PortKey } from './address.ts';
import type { ConfigProblem } from './config-problem.ts';
import type { NodeConfig } from './config.ts';

/** The keys for TLS and tokens. */
export type SecurityConfig = Pick<NodeConfig, Extract<keyof NodeConfig, `tls${string}` | `auth${string}`>>;
export type TlsMode = NonNullable<NodeConfig['tlsMode']>;
export type AuthMode = NonNullable<NodeConfig['authMode']>;

/** Null without TLS. */
export const tlsModeOf = ({ tlsCert, tlsMode = 'require' }: SecurityConfig): TlsMode | null =>
  tlsCert === undefined ? null : tlsMode;

/** Null without authentication. */
export const authModeOf = ({ authKeys, authJwksUrl, authMode = 'require' }: SecurityConfig): AuthMode | null =>
  authKeys === undefined && authJwksUrl === undefined ? null : authMode;

type Key = keyof SecurityConfig;

/** Each key, and the keys that cannot work without it. */
const neededBy: readonly (readonly [Key, readonly Key[]])[] = [
  ['tlsCert', ['tlsKey', 'tlsCa', 'tlsMode', 'tlsPeerCert', 'tlsPeerName']],
  ['tlsKey', ['tlsCert']],
  ['tlsCa', ['tlsCert']],
  ['tlsPeerCert', ['tlsPeerKey']],
  ['tlsPeerKey', ['tlsPeerCert']],
  ['authJwksUrl', ['authIssuer', 'authJwksKeepSeconds', 'authAudienceClaim', 'authGrantClaim', 'authRoleClaim']],
  ['authKeys', ['authSigningKey']],
  ['authIssuer', ['authJwksUrl']],
  ['authAudience', ['authJwksUrl']],
  // Require the role claim, the role mapping and the tenant claim together. None has a default, because a provider's
  // own role "admin" or a missing tenant must grant nothing.
  ['authRoleClaim', ['authRoles', 'authTenantClaim']],
  ['authRoles', ['authRoleClaim']],
  ['authTenantClaim', ['authRoleClaim', 'authTenants']],
];

export function securityErrors(config: NodeConfig): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  const fail = (key: string, message: string, fix: string): void =>
    void problems.push({ severity: 'error', key, message, fix });
  for (const [key, dependents] of neededBy) {
    const given = dependents.find((other) => config[other] !== undefined);
    if (given !== undefined && config[key] === undefined) fail(key, `is missing, but \`${given}\` is set`, 'Set both.');
  }
  if (authModeOf(config) === null && (config.authMode ?? config.authAudience) !== undefined) {
    fail('authKeys', 'is missing, so no token could be verified', 'Set it, or `authJwksUrl`.');
  }
  // `domains` needs tokens because its ports are public, and TLS because the members send each other the certificate's
  // key.
  if (config.domains !== undefined && (tlsModeOf(config) === null || authModeOf(config) !== 'require')) {
    fail('domains', 'needs TLS and required tokens', 'Set `tlsCert` and `authKeys`, as `kimberlite init` does.');
  }
  const jwks = config.authJwksUrl === undefined ? null : new URL(config.authJwksUrl);
  if (jwks?.protocol === 'http:' && !isLoopback(jwks.hostname.replace(/^\[|\]$/g, ''))) {
    fail('authJwksUrl', 'uses http://, so the keys could be replaced in transit', 'Use an https:// URL.');
  }
  for (const key of ['advertisedClient', 'advertisedAdmin'] as const) {
    const url = config[key] ?? '';
    if (tlsModeOf(config) !== 'require' || !/^(ws|http):/i.test(url)) continue;
    fail(key, `is ${url}, but the port requires TLS`, `Write ${url.replace(':', 's:')}.`);
  }
  return problems;
}

/** What leaves this node open to the network, by status warning code. */
export function exposures(config: NodeConfig): ReadonlyMap<string, ConfigProblem> {
  const warnings = new Map<string, ConfigProblem>();
  const warn = (code: string, key: string, message: string, fix: string): void =>
    void warnings.set(code, { severity: 'warning', key, message, fix });
  const exposed = (...ports: PortKey[]): string =>
    ports.flatMap((port) => (isLoopback(config[port].host) ? [] : formatAddress(config[port]))).join(', ');
  const fixOf = (mode: string | null): string =>
    mode === null ? 'See `kimberlite init` and docs/operations/security.md.' : 'Finish the migration with `require`.';
  const [auth, tls] = [authModeOf(config), tlsModeOf(config)];
  const [open, plain] = [exposed('client', 'admin'), exposed('client', 'peer', 'admin')];
  if (auth !== 'require' && open !== '') {
    const message = `is ${auth ?? 'not set'}: anyone who reaches ${open} has full access without authentication`;
    warn('no-authentication', auth === null ? 'authKeys' : 'authMode', message, fixOf(auth));
  }
  if (tls !== 'require' && plain !== '') {
    const message = `is ${tls ?? 'not set'}: traffic on ${plain} is accepted in plain text, without TLS`;
    warn('no-tls', tls === null ? 'tlsCert' : 'tlsMode', message, fixOf(tls));
  }
  if (/change[-_ ]?me/i.test(config.peerSecret ?? '')) {
    const fix = 'Generate a random secret for all nodes, or use TLS instead.';
    warn('example-secret', 'peerSecret', 'is the publicly known change-me example', fix);
  }
  return warnings;
}

/**
 * Whether to withhold data from this remote caller. An admin port that was opened for probes and metrics must not give
 * away data that the client port keeps local.
 */
export const keepsDataFrom = (config: NodeConfig, remoteAddress = ''): boolean =>
  authModeOf(config) !== 'require' && isLoopback(config.client.host) && !isLoopback(remoteAddress);
