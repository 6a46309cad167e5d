import { frameBytesMax, roles } from '@kimberlite/base';
import { scrubSecondsDefault, subjectLimitsDefault } from '@kimberlite/host';
import { type Address, formatAddress } from './address.ts';
import { failureTimeoutMsDefault } from './failure-timing.ts';
import { defaulted, type KeyDefinition, nullable, optional, required } from './key-definition.ts';
import * as type from './value-types.ts';

const mebibyte = 1_048_576;
const gibibyte = 1024 * mebibyte;
/** The smallest allowed cache. It is far too little for production, but lets a test run on data that is not cached. */
const cacheBytesMin = 65_536;
/**
 * The smallest allowed memory limit for the process that runs actions. Node.js and a small module take about half of
 * it.
 */
const actionMemoryBytesMin = 192 * mebibyte;
const yearSeconds = 31_536_000;
const queueBytes = type.size(frameBytesMax, gibibyte);
const loopback = (port: number): Address => ({ host: '127.0.0.1', port });

const asIs = (value: unknown): unknown => value;
/**
 * Shows only that a secret is set. It is also used for the paths of key files, because a key is easily pasted in place
 * of its path.
 */
const presence = (): string => '(set)';
/** Shows only a URL's origin, because its user, path and query may all hold credentials. */
const originOnly = (url: string): string => (URL.canParse(url) ? new URL(url).origin : presence());

/**
 * The one definition of each configuration key. `NodeConfig`, validation, flags, environment variables, bug reports and
 * docs/reference/configuration.md are derived from it.
 *
 * The TLS and token keys get their defaults where they are used, because `securityErrors` needs to know which are set.
 */
const definitions = {
  clusterId: required(type.clusterIdHex, {
    help: 'cluster id: 32 hex digits, the same on all nodes',
    details: 'unique to the cluster',
    report: asIs,
  }),
  replica: required(type.replicaIndex, {
    help: 'index of this node in `replicas`, from 0',
    report: asIs,
  }),
  dataDir: required(type.directory, {
    help: 'data directory of this node (not shared), prepared once by `kimberlite format`',
    report: asIs,
  }),
  replicas: required(type.list(type.address, '"host:port" addresses'), {
    help: 'peer addresses "host:port" of all replicas, in the same order on all nodes',
    reloads: true,
    report: (all) => all.map(formatAddress),
  }),
  zone: optional(type.zoneName, {
    help: 'zone of this node, such as an availability zone or a rack',
    details: 'see [Zones](../operations/deployment.md#zones)',
    reloads: true,
    report: asIs,
  }),
  primaryZones: optional(type.list(type.zoneName, 'zones'), {
    help: 'zones that should hold the primary, best first; the same on all nodes',
    defaultText: 'Any zone',
    reloads: true,
    report: asIs,
  }),
  machine: optional(type.modulePath, {
    help: 'module of a custom state machine to run instead of tables, on all nodes',
    details: 'see [Your own state machine](../guides/state-machines.md)',
    defaultText: 'Tables',
    report: asIs,
  }),
  functions: optional(type.modulePath, {
    help: "TypeScript or JavaScript module of the application's functions, on all nodes; SIGHUP reloads it",
    details: 'excludes `machine`; see [Deploying functions](../operations/deployment.md#deploying-functions)',
    defaultText: 'None',
    report: asIs,
  }),
  site: optional(type.siteDirectory, {
    help: 'directory of a built web site, which the client port serves to anyone',
    defaultText: 'None',
    reloads: true,
    report: asIs,
  }),
  deploys: optional(type.oneOf(['allow', 'deny']), {
    help: 'allow or deny `kimberlite deploy`, which runs code on this node (default deny)',
    details: 'a deployed release takes the place of `functions` and `site`',
    defaultText: '`deny`',
    report: asIs,
  }),
  secretsFile: optional(type.secretsFile, {
    help: 'file of NAME="value" lines for the environment of the functions; SIGHUP reloads it',
    details: "in the syntax of systemd's `EnvironmentFile`; see [Secrets](../guides/actions.md#secrets)",
    defaultText: 'None',
    report: asIs,
  }),
  actionsMax: optional(type.integer('runs', 1, 16_384), {
    help: 'actions and routes that run at once on this node (default 2048)',
    details: 'see [Actions and routes](limits.md#actions-and-routes)',
    defaultText: '2,048',
    report: asIs,
  }),
  startedActionsProcess: optional(type.oneOf(['shared', 'own']), {
    help: 'run started actions in the process of the routes (shared) or in a second one (own); by default the edition decides',
    details: 'with `own`, a batch cannot end the pages, and the two share no variables',
    defaultText: '`own` in the [edition](../guides/functions.md#editions), else `shared`',
    report: asIs,
  }),
  actionMemoryBytes: optional(type.size(actionMemoryBytesMin, 1024 * gibibyte), {
    help: 'bytes of memory for each process that runs actions or routes (default 536870912, 512 MiB)',
    details: 'at least 192 MiB; see [The process of actions](../operations/deployment.md#the-process-of-actions)',
    defaultText: '512 MiB',
    report: asIs,
  }),
  client: defaulted(type.address, {
    help: 'listen address for clients, "host:port" (default 127.0.0.1:7001 + replica)',
    default: ({ replica }) => loopback(7001 + replica),
    defaultText: '127.0.0.1, port 7001 + `replica`',
    report: formatAddress,
  }),
  peer: defaulted(type.address, {
    help: 'listen address for other replicas (default: own entry in `replicas`)',
    // If the entry is missing, `checkRelations` reports that `replica` is out of range.
    default: ({ replica, replicas }) => replicas[replica] ?? loopback(7011 + replica),
    defaultText: 'Own entry in `replicas`',
    report: formatAddress,
  }),
  admin: defaulted(type.address, {
    help: 'listen address for health checks, metrics and the dashboard, "host:port" (default 127.0.0.1:7021 + replica)',
    default: ({ replica }) => loopback(7021 + replica),
    defaultText: '127.0.0.1, port 7021 + `replica`',
    report: formatAddress,
  }),
  advertisedClient: nullable(type.url(['ws:', 'wss:'], '"ws://db-0.example.com:7001"'), {
    help: 'ws:// or wss:// URL at which clients reach this node',
    defaultText: 'From `client`',
    report: originOnly,
  }),
  advertisedAdmin: nullable(type.url(['http:', 'https:'], '"http://db-0.example.com:7021"'), {
    help: 'http:// or https:// URL at which browsers reach the admin port',
    defaultText: 'From `admin`',
    report: originOnly,
  }),
  allowedOrigins: nullable(type.list(type.origin, 'origins'), {
    help: "origins of web pages that may connect (default: the cluster's dashboards)",
    details: 'if you set it, include the dashboards',
    defaultText: "The cluster's dashboards",
    reloads: true,
    report: (all) => all.map(originOnly),
  }),
  allowedHosts: defaulted(type.list(type.hostName, 'host names'), {
    help: 'additional host names accepted in the Host header',
    default: [],
    reloads: true,
    report: asIs,
  }),
  clientPortActions: optional(type.oneOf(['allow', 'deny']), {
    help: 'allow or deny operator actions on the client port (default allow; without required tokens, deny if only `admin` is on loopback)',
    details: 'these are `transfer`, `member`, `recover` and `rotate`',
    defaultText: '`allow`; `deny` if tokens are not required, `admin` is on loopback and `client` is not',
    reloads: true,
    report: asIs,
  }),
  peerSecret: nullable(type.secret, {
    help: 'shared secret that authenticates replicas to each other',
    details: 'it does not encrypt, and TLS makes it unnecessary',
    report: presence,
  }),
  tlsCert: optional(type.pemFile, {
    help: 'PEM file with the certificate of this node; turns TLS on',
    details: 'it applies to all ports, and intermediates follow the certificate',
    report: presence,
  }),
  tlsKey: optional(type.pemFile, {
    help: 'PEM file with the private key of `tlsCert`',
    details: 'it must be unencrypted',
    defaultText: 'Required with `tlsCert`',
    report: presence,
  }),
  tlsCa: optional(type.pemFile, {
    help: 'PEM file with the CAs that issue peer certificates',
    details: 'give the root CAs',
    defaultText: 'Required with `tlsCert`',
    report: presence,
  }),
  tlsPeerCert: optional(type.pemFile, {
    help: 'separate certificate for peer connections (default `tlsCert`)',
    defaultText: '`tlsCert`',
    report: presence,
  }),
  tlsPeerKey: optional(type.pemFile, {
    help: 'PEM file with the private key of `tlsPeerCert`',
    defaultText: '`tlsKey`',
    report: presence,
  }),
  tlsPeerName: optional(type.name, {
    help: 'DNS or URI name required in peer certificates (default urn:kimberlite:cluster:<clusterId>)',
    defaultText: '`urn:kimberlite:cluster:<clusterId>`',
    report: presence,
  }),
  tlsMode: optional(type.oneOf(['allow', 'prefer', 'require']), {
    help: 'require, or allow and then prefer while migrating to TLS (default require)',
    details: '`allow` and `prefer` also accept plain text, and `allow` still dials peers with it',
    defaultText: '`require`',
    report: asIs,
  }),
  domains: optional(type.domains, {
    help: 'names to serve over HTTPS, with a certificate that the nodes obtain by ACME; the same on all nodes',
    details: "setting it accepts the CA's terms; see [HTTPS](../operations/security.md#https)",
    defaultText: 'None',
    report: asIs,
  }),
  https: optional(type.address, {
    help: 'listen address for `domains`, "host:port" (default [::]:443)',
    defaultText: 'Port 443 of all addresses',
    report: formatAddress,
  }),
  http: optional(type.address, {
    help: 'listen address for ACME challenges and redirects to `https`, "host:port" (default [::]:80)',
    defaultText: 'Port 80 of all addresses',
    report: formatAddress,
  }),
  acmeDirectory: optional(type.url(['https:'], '"https://ca.example.com/directory"', 'keep'), {
    help: "URL of the ACME directory of the CA for `domains` (default: Let's Encrypt)",
    defaultText: "Let's Encrypt",
    report: originOnly,
  }),
  acmeEmail: optional(type.email, {
    help: 'address at which that CA can contact you',
    report: presence,
  }),
  acmeCa: optional(type.pemFile, {
    help: 'PEM file with the CAs to trust when connecting to `acmeDirectory` (default: the public ones)',
    defaultText: 'The public CAs',
    report: presence,
  }),
  authKeys: optional(type.pemFile, {
    help: 'PEM file with the public keys that verify tokens; turns authentication on',
    report: presence,
  }),
  authSigningKey: optional(type.pemFile, {
    help: "PEM file with the private key with which actions sign users' tokens",
    details: '`authKeys` must hold its public key; see [Signing users in](../guides/tokens.md#signing-in-an-action)',
    report: presence,
  }),
  authJwksUrl: optional(type.url(['https:', 'http:'], '"https://id.example.com/.well-known/jwks.json"', 'keep'), {
    help: 'https:// URL of the key set of an identity provider; turns authentication on',
    report: originOnly,
  }),
  authIssuer: optional(type.name, {
    help: 'issuer of the tokens that `authJwksUrl` verifies',
    details: 'their `iss` claim must match it',
    defaultText: 'Required with `authJwksUrl`',
    report: presence,
  }),
  authAudience: optional(type.name, {
    help: 'audience that tokens must name, unless they name the cluster id',
    details: 'if unset, a token without `aud` is valid wherever its key is trusted',
    defaultText: 'Required with `authJwksUrl`',
    report: presence,
  }),
  authJwksKeepSeconds: optional(type.integer('seconds', 60, yearSeconds), {
    help: "seconds that the provider's last keys admit logins while it is unreachable (default 86400, a day)",
    details: 'at least 60; see [Key rotation and outages](../guides/tokens.md#key-rotation-and-outages)',
    defaultText: '86,400',
    report: asIs,
  }),
  authAudienceClaim: optional(type.claimName, {
    help: "claim of the provider's tokens that holds the audience (default aud)",
    defaultText: '`aud`',
    report: presence,
  }),
  authGrantClaim: optional(type.claimName, {
    help: "claim of the provider's tokens that holds role, tenantId, tables and topics (default kimberlite)",
    details: 'an object or JSON text',
    defaultText: '`kimberlite`',
    report: presence,
  }),
  authRoleClaim: optional(type.claimName, {
    help: "claim of the provider's tokens that `authRoles` maps to a role",
    details: 'see [Mapping claims](../guides/tokens.md#mapping-claims)',
    report: presence,
  }),
  authRoles: optional(type.nonEmptyList(type.roleRule, 'VALUE=ROLE entries'), {
    help: 'values of `authRoleClaim` and their roles, such as editors=write',
    defaultText: 'Required with `authRoleClaim`',
    report: presence,
  }),
  authTenantClaim: optional(type.claimName, {
    help: "claim of the provider's tokens that names the tenant",
    defaultText: 'Required with `authRoleClaim`',
    report: presence,
  }),
  authTenants: optional(type.nonEmptyList(type.tenantRule, 'VALUE=TENANT entries'), {
    help: 'values of `authTenantClaim` and their tenants, such as acme=7 or tenant-*=* (default: the value is the id)',
    details: '`support=all` maps a value to all tenants',
    defaultText: 'The value is the tenant id',
    report: presence,
  }),
  authMode: optional(type.oneOf(['allow', 'require']), {
    help: 'require, or allow while migrating: callers without a token keep full access (default require)',
    defaultText: '`require`',
    report: asIs,
  }),
  logLevel: defaulted(type.oneOf(['debug', 'info', 'warn', 'error']), {
    help: 'debug, info, warn or error (default info)',
    default: 'info',
    reloads: true,
    report: asIs,
  }),
  slowCallMs: defaulted(type.integer('milliseconds', 0, 3_600_000), {
    help: "log calls that take this much of the node's time (default 50)",
    default: 50,
    reloads: true,
    report: asIs,
  }),
  metricsTenants: defaulted(type.integer('tenants', 0, 1_000), {
    help: 'how many of the heaviest tenants by each measure have their own series in `/metrics` (default 10)',
    default: 10,
    reloads: true,
    report: asIs,
  }),
  peerQueueBytes: defaulted(queueBytes, {
    help: 'bytes queued for one peer before messages to it are dropped',
    // Two full pipelines of the largest prepares.
    default: 24 * mebibyte,
    report: asIs,
  }),
  clientQueueBytes: defaulted(queueBytes, {
    help: 'bytes queued for one client before it is disconnected',
    // Holds the replies to one burst of queries until a responsive client has had time to read them.
    default: 64 * mebibyte,
    report: asIs,
  }),
  clientQueueBytesTotal: defaulted(type.size(frameBytesMax, 16 * gibibyte), {
    help: 'bytes queued for all clients before the slowest is disconnected',
    default: 256 * mebibyte,
    report: asIs,
  }),
  clientsMax: defaulted(type.integer('connections', 1, 65_536), {
    help: 'maximum number of client connections',
    // 10,000 clients, plus this node's share of their watch connections.
    default: 16_384,
    report: asIs,
  }),
  subjectCallsPerSecond: defaulted(type.integer('calls', 1, 1_000_000_000), {
    help: 'calls a second, reads included, that one token subject may make on this node (default 5000)',
    details: 'see [Limits of a subject](limits.md#limits-of-a-subject)',
    default: subjectLimitsDefault.callsPerSecond,
    reloads: true,
    report: asIs,
  }),
  subjectLiveQueries: defaulted(type.integer('live queries', 1, 1_000_000_000), {
    help: 'live queries that one token subject may have on this node (default 32768)',
    default: subjectLimitsDefault.liveQueries,
    reloads: true,
    report: asIs,
  }),
  subjectLimitRoles: defaulted(type.list(type.oneOf(roles), 'roles'), {
    help: 'roles to which `subjectCallsPerSecond` and `subjectLiveQueries` apply (default call)',
    default: subjectLimitsDefault.roles,
    defaultText: '`call`',
    reloads: true,
    report: asIs,
  }),
  publicTenants: optional(type.list(type.tenantOrAll, 'tenants'), {
    help: 'tenants whose public functions and routes need no token: ids, or all (default: none)',
    details: 'see [Public functions](../guides/functions.md#public-functions)',
    defaultText: 'None',
    reloads: true,
    report: asIs,
  }),
  trustedProxies: optional(type.list(type.subnet, 'addresses'), {
    help: 'addresses or subnets of the proxies whose PROXY or X-Forwarded-For header names a visitor (default: none)',
    defaultText: 'None',
    reloads: true,
    report: asIs,
  }),
  visitorCallsPerSecond: optional(type.integer('calls', 1, 1_000_000_000), {
    help: 'calls a second that one address may make without a token on this node (default 100 under pressure)',
    details: 'see [Limits of visitors](limits.md#limits-of-visitors)',
    defaultText: '100 under pressure',
    reloads: true,
    report: asIs,
  }),
  visitorCallsPerSecondTotal: optional(type.integer('calls', 1, 1_000_000_000), {
    help: 'calls a second that all addresses may make without a token on this node (default 5000)',
    defaultText: '5000',
    reloads: true,
    report: asIs,
  }),
  visitorConnections: optional(type.integer('connections', 1, 1_000_000_000), {
    help: 'connections, and running HTTP requests, that one address may have without a token (default 128 under pressure)',
    defaultText: '128 under pressure',
    reloads: true,
    report: asIs,
  }),
  visitorLiveQueries: optional(type.integer('live queries', 1, 1_000_000_000), {
    help: 'live queries that one address may have without a token on this node (default 1024 under pressure)',
    defaultText: '1024 under pressure',
    reloads: true,
    report: asIs,
  }),
  // Null means the value that the data directory was formatted with. The minimum keeps checkpoint writes from
  // outweighing log writes.
  checkpointInterval: nullable(type.integer('ops', 16, 1_048_576), {
    help: 'ops between checkpoints; fixed by `format`, and the same on all nodes (default 16384)',
    defaultText: '16,384',
    report: asIs,
  }),
  cacheBytes: optional(type.size(cacheBytesMin, 1024 * gibibyte), {
    help: 'bytes of data that this node caches in memory (default: half of its memory beyond 400 MiB)',
    details: 'see [Memory](../operations/sizing.md#memory)',
    defaultText: 'About half of the memory beyond 400 MiB, from 16 MiB to four times the heap',
    report: asIs,
  }),
  archiveHoldBytes: optional(type.size(0, 1024 * gibibyte), {
    help: 'bytes of trimmed log that this node keeps for an archiver that is stopped or behind (default 8 GiB)',
    details: 'less if the disk cannot spare it, and 0 keeps none; see [Gaps](../operations/backup.md#gaps)',
    defaultText: '8 GiB',
    reloads: true,
    report: asIs,
  }),
  webhookFile: optional(type.urlFile, {
    help: "file with the URL that receives the cluster's warnings",
    details: 'see [Webhook](../operations/monitoring.md#webhook)',
    reloads: true,
    report: presence,
  }),
  webhookDelaySeconds: optional(type.integer('seconds', 1, 3600), {
    help: 'seconds that a warning, or its end, must last before the webhook receives it (default 60)',
    defaultText: '`60`',
    reloads: true,
    report: asIs,
  }),
  scrubSeconds: defaulted(type.integer('seconds', 1, yearSeconds), {
    help: 'seconds for one scrub of the data directory; small directories finish sooner (default 86400, a day)',
    details: 'the slowest rate is 256 KiB/s',
    default: scrubSecondsDefault,
    report: asIs,
  }),
  failureTimeoutMs: defaulted(type.integer('milliseconds', failureTimeoutMsDefault, 10_000), {
    help: 'milliseconds without a heartbeat before the primary is replaced; the same on all nodes (default 200)',
    details: 'at most 10,000; see [Slow or distant hosts](../operations/deployment.md#slow-or-distant-hosts)',
    default: failureTimeoutMsDefault,
    reloads: true,
    report: asIs,
  }),
  // Accept versions that this release does not know, so that the configuration stays valid after a rollback to this
  // release.
  protocolVersionMax: optional(type.integer('versions', 1, 65_535), {
    help: 'newest protocol version that may come into force; one node with this key holds the whole cluster',
    details: 'see [Holding the version](../operations/membership.md#holding-the-version)',
    defaultText: 'The newest that all members speak',
    reloads: true,
    report: asIs,
  }),
  stopGraceMs: defaulted(type.integer('milliseconds', 0, 60_000), {
    help: 'milliseconds that a stopping primary has to hand over (default 5000)',
    details:
      "started actions and a last checkpoint get the same time before the handover, and other actions and routes after it; all of them share twice this time; a node with `domains` spends up to a fifth of the handover's time on its connected browsers",
    default: 5000,
    reloads: true,
    report: asIs,
  }),
};

export type ConfigKeyName = keyof typeof definitions;

/** Each key's value after parsing and defaults. */
export type ConfigValues = {
  readonly [Key in keyof typeof definitions]: (typeof definitions)[Key] extends KeyDefinition<infer Value>
    ? Value
    : never;
};

export const keyDefinitions: { readonly [Key in ConfigKeyName]: KeyDefinition<ConfigValues[Key]> } = definitions;

export const keyNames = Object.keys(definitions) as readonly ConfigKeyName[];

/** Describes one configuration key. */
export interface ConfigKey {
  readonly key: string;
  readonly kind: type.ConfigKeyKind;
  /** One line of help. */
  readonly about: string;
}

/** Every configuration key, in the order of `--help`. */
export const configKeys: readonly (ConfigKey & { readonly key: ConfigKeyName })[] = keyNames.map((key) => ({
  key,
  kind: definitions[key].kind,
  about: definitions[key].help,
}));

const isUpper = /[A-Z]/g;

/** `dataDir` → `--data-dir`. */
export const flagOf = (key: string): string => `--${key.replace(isUpper, (c) => `-${c.toLowerCase()}`)}`;

/** `dataDir` → `KIMBERLITE_DATA_DIR`. */
export const variableOf = (key: string): string => `KIMBERLITE_${key.replace(isUpper, (c) => `_${c}`).toUpperCase()}`;
