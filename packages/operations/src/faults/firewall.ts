import { isIP, isIPv6 } from 'node:net';
import { type Address, type NodeConfig, publicAddresses } from '@kimberlite/node';
import { fail, faultSecondsMax, type NetworkFault } from '@kimberlite/tooling';
import { type Host, lastLines, script } from '../hosts/host.ts';

// Builds the nftables rules for a network fault. Each rule matches the listening end of a connection: a port of this
// node, or another node's address and port. The connecting end cannot be matched, because NAT changes it. The rules go
// in a separate table. In nftables, a drop in any table is final but an accept is not, so this table neither depends on
// nor weakens the operator's rules.

export const table = 'inet kimberlite_drill';

/** Where a node and its peers listen, as its host sees it. Each `host` is an IP address. */
export interface Listeners {
  readonly peer: readonly Address[];
  /** The addresses on which the node serves clients, admins and browsers. */
  readonly served: readonly Address[];
  readonly others: readonly (Omit<Listeners, 'others'> & { readonly replica: number })[];
}

async function resolved(host: Host, { host: name, port }: Address): Promise<readonly Address[]> {
  const lines = isIP(name) === 0 ? (await host.run(['getent', 'ahosts', '--', name])).stdout.split('\n') : [name];
  const found = new Set(lines.map((line) => line.replace(/[\s%].*/, '')).filter((text) => isIP(text) !== 0));
  if (found.size > 0) return [...found].map((address) => ({ host: address, port }));
  throw fail('HostsNotReady', `${host.name} cannot resolve ${name}.`, "Check the host's DNS settings.");
}

export async function listenersOf(host: Host, own: NodeConfig, all: readonly NodeConfig[]): Promise<Listeners> {
  const served: Address[] = [];
  const site = own.domains === undefined ? [] : Object.values(publicAddresses(own));
  for (const address of [own.client, own.admin, ...site]) served.push(...(await resolved(host, address)));
  const others: Listeners['others'][number][] = [];
  for (const { replica, replicas, peer: listening, client, admin } of all.filter((config) => config !== own)) {
    const peer = await resolved(host, own.replicas[replica] ?? replicas[replica] ?? listening);
    const ports = [client.port, admin.port];
    others.push({ replica, peer, served: peer.flatMap((address) => ports.map((port) => ({ ...address, port }))) });
  }
  return { peer: await resolved(host, own.peer), served, others };
}

/** The source or the destination of a packet. */
type End = 's' | 'd';

function matchAddress(end: End, address: string): string {
  if (address === '::') return '';
  if (address === '0.0.0.0') return 'meta nfproto ipv4 ';
  return `${isIPv6(address) ? 'ip6' : 'ip'} ${end}addr ${address} `;
}

const match = (end: End, { host, port }: Address): string => `${matchAddress(end, host)}tcp ${end}port ${port}`;

/**
 * The rule that admits bare acknowledgements, none of which is over 100 bytes. Without them, TCP would stop sending in
 * the open direction of a one-way partition too.
 */
const acceptEmpty = 'tcp flags & psh == 0 meta length <= 100 accept';

/**
 * The rules, as input for `nft -f`, that inject `fault` on one host. `struck` lists all replicas that get the fault
 * together.
 */
export function rulesFor(fault: NetworkFault, listeners: Listeners, struck: readonly number[]): string {
  const cutOf = ({ peer, served }: Omit<Listeners, 'others'>) => (fault === 'silence' ? [...peer, ...served] : peer);
  const companions = listeners.others.filter(({ replica }) => struck.includes(replica));
  const dialled = listeners.others.filter((other) => !companions.includes(other)).flatMap(cutOf);
  // Nodes that are cut off together may still reach each other, unless one shares its address with a node on the other
  // side, as behind a NAT.
  const spared = companions.flatMap(({ peer }) => peer).filter(({ host }) => !dialled.some((to) => to.host === host));
  const chain = (hook: string, priority: number, local: End, remote: End): string[] => [
    `chain ${hook} {`,
    `type filter hook ${hook} priority ${priority}; policy accept;`,
    'meta l4proto != @in_force accept',
    ...(fault === 'one-way' ? [acceptEmpty] : []),
    ...spared.map(({ host }) => `${matchAddress(remote, host)}accept`),
    ...cutOf(listeners).map((address) => `${match(local, address)} counter drop`),
    ...dialled.map((address) => `${match(remote, address)} counter drop`),
    '}',
  ];
  return [
    `table ${table}`,
    `delete table ${table}`,
    `table ${table} {`,
    // The rules apply only while this set holds protocol 6 (TCP), and that element expires. So the kernel ends the
    // fault by itself, even if the rules were saved with the operator's and return after a reboot.
    `set in_force { type inet_proto; flags timeout; elements = { 6 timeout ${faultSecondsMax}s }; }`,
    // These priorities run the rules after the host's NAT on input and before it on output, so they see the addresses
    // that the node sees.
    ...chain('input', 300, 'd', 's'),
    ...(fault === 'one-way' ? [] : chain('output', -300, 's', 'd')),
    '}\n',
  ].join('\n');
}

const notInstalled = 127;

/** Why the host cannot apply these rules, or null. It changes nothing. */
export async function obstacleToRules(host: Host, rules: string): Promise<string | null> {
  const { code, stderr } = await host.run(script('cat | nft --check -f /dev/stdin'), { input: rules });
  if (code === 0) return null;
  return code === notInstalled
    ? `${host.name} lacks the program nft.`
    : `nft fails on ${host.name}: ${lastLines(stderr)}`;
}
