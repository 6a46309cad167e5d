import { resolve } from 'node:path';
import { type ClusterId, err, ok, type ReplicaId, type Result } from '@kimberlite/base';
import { scrubSecondsDefault } from '@kimberlite/host';
import { type Address, isLoopback } from '../network/address.ts';
import { configKeys, type ConfigKeyName, flagOf, nearestName, variableOf } from './config-keys.ts';
import type { ConfigProblem } from './config-problem.ts';
import { checkRelations } from './config-relations.ts';
import { configSchema, type ConfigValues, fixOf } from './config-schema.ts';
import { type RawValues, readConfigFile, readEnvironment, readFlags, strangeVariables } from './config-sources.ts';
import { authModeOf, type SecurityConfig } from './security-config.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** A node's validated configuration, with defaults applied. Only `machine` affects the outcome of a command. */
export interface NodeConfig extends SecurityConfig {
  readonly clusterId: ClusterId;
  /** This node's index in `replicas`. */
  readonly replica: ReplicaId;
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  /**
   * The absolute path of a module whose default export is the cluster's state machine.
   * @default the table kernel
   */
  readonly machine?: string | undefined;
  /** Peer addresses by replica. */
  readonly replicas: readonly Address[];
  /**
   * The listen address for clients.
   * @default 127.0.0.1, port 7001 + `replica`
   */
  readonly client: Address;
  /**
   * The listen address for other replicas.
   * @default this node's entry in `replicas`
   */
  readonly peer: Address;
  /**
   * The listen address for health checks, metrics and the dashboard.
   * @default 127.0.0.1, port 7021 + `replica`
   */
  readonly admin: Address;
  /** The URL that clients should dial. Null derives it from `client`. */
  readonly advertisedClient: string | null;
  /** The URL that browsers should use. Null derives it from `admin`. */
  readonly advertisedAdmin: string | null;
  /** Web origins that may connect. Null allows the cluster's dashboards. */
  readonly allowedOrigins: readonly string[] | null;
  /** Additional names accepted in the `Host` header. */
  readonly allowedHosts: readonly string[];
  /** The shared secret that authenticates peers. Null disables peer authentication. */
  readonly peerSecret: string | null;
  /** @default 'info' */
  readonly logLevel: LogLevel;
  /**
   * Bytes queued for a peer before messages are dropped.
   * @default 24 MiB
   */
  readonly peerQueueBytes: number;
  /**
   * Bytes queued for a client before it is disconnected.
   * @default 64 MiB
   */
  readonly clientQueueBytes: number;
  /**
   * Bytes queued for all clients before the slowest is disconnected.
   * @default 256 MiB
   */
  readonly clientQueueBytesTotal: number;
  /**
   * The maximum number of client connections.
   * @default 16384
   */
  readonly clientsMax: number;
  /**
   * Whether the client port serves `transfer`, `member` and `recover`.
   * @default 'allow', or 'deny' if tokens are not required, `admin` is on loopback and `client` is not
   */
  readonly clientPortActions?: 'allow' | 'deny' | undefined;
  /**
   * Ops between checkpoints; fixed by `format`, and the same on all nodes. Null uses the directory's value, or 16,384
   * when formatting.
   */
  readonly checkpointInterval: number | null;
  /**
   * Seconds for one scrub of the data directory.
   * @default 86400
   */
  readonly scrubSeconds: number;
  /**
   * Milliseconds that a stopping primary has to hand over.
   * @default 5000
   */
  readonly stopGraceMs: number;
}

/** A valid configuration and its warnings. */
export interface LoadedConfig {
  readonly config: NodeConfig;
  readonly warnings: readonly ConfigProblem[];
}

/** The inputs of {@link loadConfig}. */
export interface ConfigSources {
  /** Path of a YAML or JSON file. */
  readonly file?: string | undefined;
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** Command-line flags by configuration key, such as `{ dataDir: 'd', replica: '1' }`. */
  readonly flags?: Readonly<Record<string, unknown>> | undefined;
}

/**
 * Merges and validates a configuration, reporting all problems found. Flags override environment variables, which
 * override the file.
 */
export function loadConfig(sources: ConfigSources): Result<LoadedConfig, readonly ConfigProblem[]> {
  const env = sources.env ?? {};
  let fromFile: RawValues = {};
  if (sources.file !== undefined) {
    const read = readConfigFile(sources.file);
    if (!read.ok) return read;
    fromFile = read.value;
  }
  const merged: RawValues = { ...fromFile, ...readEnvironment(env), ...readFlags(sources.flags ?? {}) };
  const checked = checkConfig(merged);
  const strange = strangeVariables(env);
  if (!checked.ok) return err([...checked.error, ...strange]);
  return ok({ config: checked.value.config, warnings: [...checked.value.warnings, ...strange] });
}

/** Validates raw values (strings and lists of strings) and applies the defaults. */
export function checkConfig(values: RawValues): Result<LoadedConfig, readonly ConfigProblem[]> {
  const parsed = configSchema.safeParse(values);
  const problems: ConfigProblem[] = [];
  if (!parsed.success) {
    for (const issue of parsed.error.issues) {
      if (issue.code === 'unrecognized_keys') problems.push(...issue.keys.map(unknownKey));
      else problems.push(fromIssue(issue.path, issue.message, fixOf(issue)));
    }
    return err(problems);
  }
  const config = withDefaults(parsed.data);
  problems.push(...checkRelations(config));
  if (problems.some((problem) => problem.severity === 'error')) return err(problems);
  return ok({ config, warnings: problems });
}

function unknownKey(key: string): ConfigProblem {
  const near = nearestName(
    key,
    configKeys.map((entry) => entry.key),
  );
  const known = configKeys.map((entry) => entry.key).join(', ');
  const fix = near === undefined ? `Remove it. Known keys: ${known}.` : `Did you mean "${near}"?`;
  return { severity: 'error', key, message: 'is not a configuration key', fix };
}

function fromIssue(path: readonly PropertyKey[], message: string, fix: string | undefined): ConfigProblem {
  const [name, index] = path;
  const key = typeof index === 'number' ? `${String(name)}[${index}]` : String(name ?? 'configuration');
  const entry = configKeys.find((known) => known.key === name);
  const where =
    entry === undefined
      ? ''
      : `Set it in the file, with ${flagOf(entry.key)} or ${variableOf(entry.key)}: ${entry.about}.`;
  return { severity: 'error', key, message, fix: fix ?? where };
}

const loopback = '127.0.0.1';
const mebibyte = 1_048_576;

function withDefaults(values: ConfigValues): NodeConfig {
  const own = values.replicas[values.replica];
  return {
    ...values,
    dataDir: resolve(values.dataDir),
    client: values.client ?? { host: loopback, port: 7001 + values.replica },
    // Without an own entry the relations report the replica as out of range.
    peer: values.peer ?? own ?? { host: loopback, port: 7011 + values.replica },
    admin: values.admin ?? { host: loopback, port: 7021 + values.replica },
    advertisedClient: values.advertisedClient ?? null,
    advertisedAdmin: values.advertisedAdmin ?? null,
    allowedOrigins: values.allowedOrigins ?? null,
    allowedHosts: values.allowedHosts ?? [],
    peerSecret: values.peerSecret ?? null,
    logLevel: values.logLevel ?? 'info',
    // Two full pipelines of the largest prepares.
    peerQueueBytes: values.peerQueueBytes ?? 24 * mebibyte,
    // What the answers to one burst of questions may take up before a client that reads has had a turn to read them.
    clientQueueBytes: values.clientQueueBytes ?? 64 * mebibyte,
    clientQueueBytesTotal: values.clientQueueBytesTotal ?? 256 * mebibyte,
    // 10,000 clients, plus this node's share of their watch connections.
    clientsMax: values.clientsMax ?? 16_384,
    clientPortActions: values.clientPortActions,
    checkpointInterval: values.checkpointInterval ?? null,
    scrubSeconds: values.scrubSeconds ?? scrubSecondsDefault,
    stopGraceMs: values.stopGraceMs ?? 5000,
  };
}

export type { ConfigKeyName };

/** An admin port that is kept on loopback beside a public client port shows that clients are not meant to be operators. */
export function allowsClientPortActions(config: NodeConfig): boolean {
  const { clientPortActions, admin, client } = config;
  if (clientPortActions !== undefined) return clientPortActions === 'allow';
  return authModeOf(config) === 'require' || !isLoopback(admin.host) || isLoopback(client.host);
}
