import { isDeepStrictEqual } from 'node:util';
import { assert } from '@kimberlite/base';
import { formatAddress, type NodeConfig, parseConfigText } from '@kimberlite/node';
import { type ClusterDirectory, configName } from '../directory/cluster-directory.ts';
import { securityKeys } from '../directory/credential-files.ts';
import { portsOf } from '../init/defaults.ts';
import { addressValues, type ConfigValues } from '../init/node-config.ts';
import type { Roster } from './roster.ts';

export interface MemberPlan {
  readonly replica: number;
  readonly host: string;
  readonly zone?: string | undefined;
  readonly basePort?: number | undefined;
}

export interface MemberConfig {
  readonly values: ConfigValues;
  readonly warnings: readonly string[];
}

/** The keys that are not copied from other members, because each node has its own value or derives it anew. */
const ownKeys = [
  'replica',
  'replicas',
  'zone',
  'client',
  'peer',
  'admin',
  'advertisedClient',
  'advertisedAdmin',
  'allowedOrigins',
];
/** Keys whose values may differ between members, but only by a numbered file name such as node-2.pem. */
const numberedKeys = ['dataDir', 'tlsCert', 'tlsKey', 'tlsPeerCert', 'tlsPeerKey'];

/** The file's own text values: paths stay relative, and defaults stay unset. */
function valuesOf(directory: ClusterDirectory, { replica }: NodeConfig): ConfigValues {
  const name = configName(replica);
  const parsed = parseConfigText(directory.read(name), name);
  assert(parsed.ok, 'the directory has loaded this configuration');
  return parsed.value as ConfigValues;
}

/** The values on which these configurations agree. A path that they disagree on gets the value that `init` gives it. */
function sharedValues(directory: ClusterDirectory, models: readonly NodeConfig[], replica: number): MemberConfig {
  const all = models.map((model): ConfigValues => {
    const values = valuesOf(directory, model);
    const numbered = numberedKeys.filter((key) => key in values);
    const renumber = (key: string): string =>
      String(values[key]).replaceAll(`node-${model.replica}`, `node-${replica}`);
    return { ...values, ...Object.fromEntries(numbered.map((key) => [key, renumber(key)])) };
  });
  const defaults: ConfigValues = { dataDir: `data/node-${replica}`, ...securityKeys(replica) };
  const values: Record<string, ConfigValues[string]> = {};
  const differing: string[] = [];
  for (const key of new Set(all.flatMap(Object.keys))) {
    if (ownKeys.includes(key)) continue;
    const [first, ...rest] = all.map((each) => each[key]);
    const value = rest.every((other) => isDeepStrictEqual(other, first)) ? first : defaults[key];
    if (value === undefined) differing.push(key);
    else values[key] = value;
  }
  const advice = `Add them to ${configName(replica)} if it needs them.`;
  return {
    values,
    warnings:
      differing.length === 0
        ? []
        : [`the nodes differ in these keys, which were not copied: ${differing.join(', ')}. ${advice}`],
  };
}

/**
 * Builds the configuration of the planned node. An existing member keeps the settings of its own file. A new node gets
 * the settings on which the members agree.
 */
export function memberConfig(
  directory: ClusterDirectory,
  roster: Pick<Roster, 'isMember' | 'replicasFor'>,
  plan: MemberPlan,
): MemberConfig {
  const { replica, host } = plan;
  const members = directory.configs.filter((config) => roster.isMember(config.replica));
  const models = members.length > 0 ? members : directory.configs;
  const own = members.find((config) => config.replica === replica);
  const base =
    own === undefined ? sharedValues(directory, models, replica) : { values: valuesOf(directory, own), warnings: [] };
  const model = own ?? models[0] ?? directory.configs[0];
  const basePort = plan.basePort ?? model.client.port - model.replica;
  const usual = addressValues(host, basePort, replica);
  // A member with a public certificate keeps its advertised names if it stays in place. The certificate covers those
  // names, and may not cover the host's name.
  const keepsNames =
    own?.tlsPeerCert !== undefined && own.replicas[replica]?.host === host && plan.basePort === undefined;
  const advertised = (key: keyof typeof usual): string => String((keepsNames && base.values[key]) || usual[key]);
  const addresses = {
    ...usual,
    advertisedClient: advertised('advertisedClient'),
    advertisedAdmin: advertised('advertisedAdmin'),
  };
  const replicas = roster.replicasFor(replica, formatAddress({ host, port: portsOf(basePort, replica).peer }));
  const zone = plan.zone ?? own?.zone;
  const origins = models.flatMap(({ allowedOrigins }) => allowedOrigins ?? []);
  const dashboard = new URL(addresses.advertisedAdmin).origin;
  const warnings = [...base.warnings];
  if (model.tlsPeerCert !== undefined && !keepsNames) {
    warnings.push(
      `the public certificate must cover ${host}. Otherwise change advertisedClient and advertisedAdmin in ${configName(replica)}.`,
    );
  }
  if (zone === undefined && models.some((config) => config.zone !== undefined)) {
    warnings.push(`other nodes have a zone, but this one has none. Add \`zone\` to ${configName(replica)}.`);
  }
  if (origins.length > 0 && !origins.includes(dashboard)) {
    warnings.push(
      `to use this node's dashboard, add ${dashboard} to allowedOrigins on the other nodes, and send them SIGHUP.`,
    );
  }
  const placement = { replica: String(replica), ...(zone !== undefined && { zone }), replicas, ...addresses };
  const allowed = origins.length > 0 && { allowedOrigins: [...new Set([...origins, dashboard])] };
  // The first spread only puts these keys at the top of the file.
  return {
    values: { clusterId: directory.clusterId, ...placement, ...base.values, ...placement, ...allowed },
    warnings,
  };
}
