import { isIP } from 'node:net';
import { checkConfig, explainProblems, formatAddress, isLoopback, type NodeConfig } from '@kimberlite/node';
import { UsageFailure } from '@kimberlite/tooling';
import type { NewFile } from '../directory/new-files.ts';
import { portsOf } from './defaults.ts';

/** A configuration as its file has it. */
export type ConfigValues = Readonly<Record<string, string | readonly string[]>>;

type AddressKey = 'client' | 'peer' | 'admin' | 'advertisedClient' | 'advertisedAdmin';

/** Where a node listens, and what it advertises. */
export function addressValues(host: string, basePort: number, replica: number): Readonly<Record<AddressKey, string>> {
  const { client, peer, admin } = portsOf(basePort, replica);
  // If the host is given by name, listen on all interfaces. On the host itself, its name often resolves to loopback or
  // to an address outside a NAT.
  const listenHost = isIP(host) !== 0 || isLoopback(host) ? host : '0.0.0.0';
  return {
    client: formatAddress({ host: listenHost, port: client }),
    peer: formatAddress({ host: listenHost, port: peer }),
    admin: formatAddress({ host: listenHost, port: admin }),
    advertisedClient: `wss://${formatAddress({ host, port: client })}`,
    advertisedAdmin: `https://${formatAddress({ host, port: admin })}`,
  };
}

const yamlValue = (value: string | readonly string[]): string => {
  if (typeof value !== 'string') return value.map((item) => `\n  -${yamlValue(item)}`).join('');
  return ` ${/^[\w/]([\w./:-]*\w)?$/.test(value) ? value : JSON.stringify(value)}`;
};

/** Throws a `UsageFailure` if the values are invalid. */
export function nodeConfigFile(
  values: ConfigValues,
  host: string,
): { readonly file: NewFile; readonly config: NodeConfig } {
  const checked = checkConfig(values);
  if (!checked.ok)
    throw new UsageFailure(`The options give an invalid configuration:\n${explainProblems(checked.error)}`);
  const { config } = checked.value;
  const header = `# Node ${config.replica}, on ${host}. Paths are relative to this file. \`kimberlite start --help\` lists all keys.\n`;
  const lines = Object.entries(values).map(
    ([key, value]) => `${key}:${value.length === 0 ? ' []' : yamlValue(value)}\n`,
  );
  return {
    file: { name: `node-${config.replica}.yaml`, text: header + lines.join(''), isSecret: config.peerSecret !== null },
    config,
  };
}
