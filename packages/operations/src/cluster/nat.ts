import { isIPv4 } from 'node:net';
import { runChecked } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { Feature, Member } from './model.ts';

const tryAddress = `
require('node:net').createServer().on('error', ({ code }) => console.log(code)).listen(0, process.argv[1], process.exit)`;

/** The members whose hosts were found to be behind a NAT: none of their network interfaces has the member's address. */
const translated = new WeakSet<Member>();

const keysAt = (config: ConfigValues, address: string): readonly string[] =>
  ['client', 'peer', 'admin'].filter((key) => String(config[key]).startsWith(`${address}:`));

async function isBehindNat({ host, address, facts, base }: Member): Promise<boolean> {
  if (facts === null || !isIPv4(address) || keysAt(base, address).length === 0) return false;
  // A node that is already configured to listen on this address keeps doing so. The address may be missing only because
  // a VPN is down, and listening on all interfaces would open the ports to other networks.
  if (facts.config !== null && keysAt(facts.config, address).length > 0) return false;
  const code = await runChecked(host, `try the address ${address}`, [facts.nodePath, '-e', tryAddress, address]);
  return code.trim() === 'EADDRNOTAVAIL';
}

/**
 * Makes a node listen on all interfaces if none of them has the host's address, as with public addresses in many
 * clouds. A node whose host is given by name already does so.
 */
export const nat: Feature = {
  async prepare({ members }) {
    await Promise.all(members.map(async (member) => (await isBehindNat(member)) && translated.add(member)));
  },

  settings(_, member) {
    const { base, address } = member;
    const keys = translated.has(member) ? keysAt(base, address) : [];
    return Object.fromEntries(keys.map((key) => [key, String(base[key]).replace(address, '0.0.0.0')]));
  },
};
