import { existsSync } from 'node:fs';
import { isAbsolute, relative, sep } from 'node:path';
import { replicasMax } from '@kimberlite/base';
import { type Address, formatAddress, isLoopback, isWildcard } from './address.ts';
import type { NodeConfig } from './config.ts';
import type { ConfigProblem } from './config-problem.ts';
import { publicAddresses } from './public-config.ts';
import { authModeOf, exposures, securityErrors, tlsModeOf } from './security-config.ts';

// Checks that involve several keys. Each value is already valid by itself.

const error = (key: string, message: string, fix: string): ConfigProblem => ({ severity: 'error', key, message, fix });
const warning = (key: string, message: string, fix: string): ConfigProblem => ({
  severity: 'warning',
  key,
  message,
  fix,
});

export function checkRelations(config: NodeConfig): readonly ConfigProblem[] {
  return [
    ...checkReplicas(config),
    ...checkOwnAddress(config),
    ...checkPorts(config),
    ...checkPublicPorts(config),
    ...checkExposure(config),
    ...checkQueues(config),
    ...checkModules(config),
    ...checkDeploys(config),
    ...checkSite(config),
    ...securityErrors(config),
    ...exposures(config).values(),
  ];
}

function checkReplicas({ replica, replicas }: NodeConfig): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  const count = replicas.length;
  if (count === 0) {
    return [error('replicas', 'is empty', "List the peer addresses of all replicas, including this node's.")];
  }
  if (count > replicasMax)
    problems.push(
      error('replicas', `has ${count} entries; a cluster has at most ${replicasMax}`, 'Use three or five.'),
    );
  if (replica >= count) {
    const fix = `Use a number from 0 to ${count - 1}, or list this node's peer address in \`replicas\`.`;
    problems.push(error('replica', `is ${replica}, but \`replicas\` has ${count} entries, counted from 0`, fix));
  }
  const seen = new Map<string, number>();
  replicas.forEach((address, index) => {
    const name = formatAddress(address);
    const first = seen.get(name);
    if (first !== undefined) {
      const fix = 'Give each replica a different peer address, and use the same order on all nodes.';
      problems.push(error(`replicas[${index}]`, `is ${name}, which replica ${first} already uses`, fix));
    } else seen.set(name, index);
    if (isWildcard(address.host))
      problems.push(
        error(
          `replicas[${index}]`,
          `is ${name}, a wildcard address that peers cannot connect to`,
          'Use a host name or IP address that the other nodes can reach.',
        ),
      );
    if (address.port === 0)
      problems.push(
        error(
          `replicas[${index}]`,
          'has port 0, which peers cannot connect to',
          'Use the port that the replica listens on.',
        ),
      );
  });
  if (count > 1 && count % 2 === 0 && count <= replicasMax) {
    const message = `has ${count} entries: an even number tolerates no more failures than ${count - 1} and costs more`;
    problems.push(warning('replicas', message, 'Use three or five replicas.'));
  }
  if (count === 1)
    problems.push(
      warning('replicas', 'has one entry: the cluster is unavailable if this node fails', 'Use three replicas.'),
    );
  return problems;
}

function checkOwnAddress({ replica, replicas, peer }: NodeConfig): readonly ConfigProblem[] {
  const own = replicas[replica];
  if (own === undefined) return [];
  const sameHost = own.host === peer.host || isWildcard(peer.host);
  if (sameHost && own.port === peer.port) return [];
  const message = `is ${formatAddress(peer)}, but other nodes expect replica ${replica} at ${formatAddress(own)}`;
  const fix = `Make both the same (or listen on 0.0.0.0:${own.port}), or correct \`replica\` if this is not node ${replica}.`;
  return [error('peer', message, fix)];
}

const collides = (a: Address, b: Address): boolean =>
  a.port !== 0 && a.port === b.port && (a.host === b.host || isWildcard(a.host) || isWildcard(b.host));

function checkPorts({ client, peer, admin, replicas, replica }: NodeConfig): readonly ConfigProblem[] {
  const own: readonly (readonly [string, Address])[] = [
    ['client', client],
    ['peer', peer],
    ['admin', admin],
  ];
  const problems: ConfigProblem[] = [];
  own.forEach(([key, address], index) => {
    for (const [other, taken] of own.slice(0, index)) {
      if (!collides(address, taken)) continue;
      const message = `is ${formatAddress(address)}, which \`${other}\` already uses`;
      problems.push(error(key, message, 'Give client, peer and admin three different ports.'));
    }
    if (key !== 'peer' && replicas.some((address_, i) => i !== replica && collides(address, address_))) {
      const message = `is ${formatAddress(address)}, which is another replica's peer address`;
      problems.push(error(key, message, 'Choose a port that is not listed in `replicas`.'));
    }
    if (address.port > 0 && address.port < 1024) {
      const message = `uses port ${address.port}, which only a privileged user may listen on`;
      problems.push(warning(key, message, 'Use port 1024 or higher, such as the default.'));
    }
  });
  return problems;
}

function checkPublicPorts(config: NodeConfig): readonly ConfigProblem[] {
  if (config.domains === undefined) {
    return (['https', 'http', 'acmeDirectory', 'acmeEmail', 'acmeCa'] as const)
      .filter((key) => config[key] !== undefined)
      .map((key) => warning(key, 'has no effect without `domains`', 'Set `domains`, or remove it.'));
  }
  const all = { ...config, ...publicAddresses(config) };
  return (['https', 'http'] as const).flatMap((key) =>
    (['client', 'peer', 'admin', 'https'] as const)
      .filter((other) => other !== key && collides(all[key], all[other]))
      .map((other) =>
        error(key, `is ${formatAddress(all[key])}, which \`${other}\` already uses`, 'Give each its own port.'),
      ),
  );
}

function checkExposure(config: NodeConfig): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  const { peer, peerSecret, client, admin, advertisedClient, advertisedAdmin, replicas } = config;
  if (!isLoopback(peer.host) && peerSecret === null && tlsModeOf(config) !== 'require' && replicas.length > 1) {
    const fix = 'Set the same `peerSecret` on all nodes, or keep that port inside a private network.';
    problems.push(warning('peerSecret', 'is not set although the peer port is open to the network', fix));
  }
  for (const [key, address, advertised] of [
    ['advertisedClient', client, advertisedClient],
    ['advertisedAdmin', admin, advertisedAdmin],
  ] as const) {
    if (!isWildcard(address.host) || advertised !== null) continue;
    const message = `is not set although the port listens on ${address.host}, a wildcard address that cannot be advertised`;
    problems.push(warning(key, message, 'Set it to the URL at which other machines reach this node.'));
  }
  return problems;
}

function checkModules({ machine, functions }: NodeConfig): readonly ConfigProblem[] {
  if (machine === undefined || functions === undefined) return [];
  return [
    error('functions', 'is set together with `machine`, which has no tables for functions', 'Remove one of them.'),
  ];
}

function checkSite(config: NodeConfig): readonly ConfigProblem[] {
  const { site } = config;
  if (site === undefined) return [];
  const fix = 'Name the directory that holds only the built site, such as web/dist.';
  const exposed = (
    ['dataDir', 'tlsKey', 'tlsPeerKey', 'authSigningKey', 'secretsFile', 'webhookFile', 'functions', 'machine'] as const
  ).find((key) => {
    const path = config[key] === undefined ? '..' : relative(site, config[key]);
    return !isAbsolute(path) && !path.split(sep).some((segment) => segment.startsWith('.'));
  });
  if (exposed !== undefined) return [error('site', `contains \`${exposed}\`, which anyone could then download`, fix)];
  return existsSync(site + sep) ? [] : [warning('site', `is ${site}, which is not a directory`, fix)];
}

function checkDeploys(config: NodeConfig): readonly ConfigProblem[] {
  if (config.deploys !== 'allow') return [];
  if (config.machine !== undefined)
    return [error('deploys', 'is allowed together with `machine`, which cannot store releases', 'Remove one of them.')];
  const mode = authModeOf(config);
  if (mode === 'require' || (mode === null && isLoopback(config.client.host) && isLoopback(config.peer.host)))
    return [];
  const message = 'is allowed although tokens are not required, so any caller could run code on this node';
  return [error('deploys', message, 'Set `authKeys`, and leave `authMode` at require.')];
}

function checkQueues({ clientQueueBytes, clientQueueBytesTotal }: NodeConfig): readonly ConfigProblem[] {
  if (clientQueueBytesTotal >= clientQueueBytes) return [];
  const message = `is ${clientQueueBytesTotal}, less than \`clientQueueBytes\` (${clientQueueBytes})`;
  return [error('clientQueueBytesTotal', message, 'Make it at least `clientQueueBytes`.')];
}
