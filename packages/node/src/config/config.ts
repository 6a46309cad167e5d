import { err, ok, type Result } from '@kimberlite/base';
import { z } from 'zod';
import { isLoopback } from './address.ts';
import {
  configKeys,
  type ConfigKeyName,
  type ConfigValues,
  flagOf,
  keyDefinitions,
  keyNames,
  variableOf,
} from './config-keys.ts';
import type { ConfigProblem } from './config-problem.ts';
import { checkRelations } from './config-relations.ts';
import { misspelledVariables, type RawValues, readConfigFile, readEnvironment, readFlags } from './config-sources.ts';
import type { Placement } from './key-definition.ts';
import { nearestName } from './nearest-name.ts';
import { authModeOf } from './security-config.ts';
import { fixOf } from './value-types.ts';

type OptionalKey = { [Key in ConfigKeyName]: undefined extends ConfigValues[Key] ? Key : never }[ConfigKeyName];

/**
 * A node's validated configuration, with defaults applied and absolute paths. config-keys.ts describes each field. Only
 * `machine` and `functions` affect the outcome of a command.
 */
export interface NodeConfig extends Omit<ConfigValues, OptionalKey>, Partial<Pick<ConfigValues, OptionalKey>> {}

export type LogLevel = NodeConfig['logLevel'];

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
  const misspelled = misspelledVariables(env);
  if (!checked.ok) return err([...checked.error, ...misspelled]);
  return ok({ config: checked.value.config, warnings: [...checked.value.warnings, ...misspelled] });
}

const configSchema = z.strictObject(
  Object.fromEntries(
    Object.entries(keyDefinitions).map(([key, { schema, isRequired }]) => [
      key,
      isRequired ? schema : schema.optional(),
    ]),
  ),
);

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
  const near = nearestName(key, keyNames);
  const fix = near === undefined ? `Remove it. Known keys: ${keyNames.join(', ')}.` : `Did you mean "${near}"?`;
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

/** `values` has passed `configSchema`, so each value has the type that its definition declares. */
function withDefaults(values: Readonly<Record<string, unknown>>): NodeConfig {
  const config = { ...values };
  for (const [key, { default: fallback }] of Object.entries(keyDefinitions)) {
    if (fallback === undefined) continue;
    config[key] ??= typeof fallback === 'function' ? fallback(values as unknown as Placement) : fallback;
  }
  return config as unknown as NodeConfig;
}

/**
 * Whether the client port accepts operator actions. By default it does, unless tokens are optional or off and the admin
 * port is on loopback while the client port is not. That setup implies that clients must not act as operators.
 */
export function allowsClientPortActions(config: NodeConfig): boolean {
  const { clientPortActions, admin, client } = config;
  if (clientPortActions !== undefined) return clientPortActions === 'allow';
  return authModeOf(config) === 'require' || !isLoopback(admin.host) || isLoopback(client.host);
}
