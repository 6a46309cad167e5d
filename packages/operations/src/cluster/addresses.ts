import { isLoopback } from '@kimberlite/node';
import { canonicalHost } from '../directory/canonical-host.ts';
import type { NodeEntry } from './model.ts';
import type { Ports } from './ports.ts';
import type { SpecFile, SpecProblem } from './spec-file.ts';
import type { HostSpec } from './spec.ts';

/** A host's address. It defaults to the host name in its ssh destination. */
export function addressOf({ ssh, address }: HostSpec): string {
  const name = ssh.startsWith('ssh://') && URL.canParse(ssh) ? new URL(ssh).hostname : ssh.replace(/^.*@/, '');
  return address ?? canonicalHost(name) ?? name;
}

/**
 * Checks the list of hosts, and records the address behind each new ssh alias. The other hosts do not know the alias,
 * and a change to the operator's ssh configuration must not turn a member into a new host.
 */
export async function resolveAddresses(file: SpecFile, entries: readonly NodeEntry[], ports: Ports): Promise<void> {
  const { length } = file.spec.hosts;
  if (length !== 3 && length !== 5 && (length === 0 || length !== entries.length))
    throw file.failure([{ path: ['hosts'], message: `must list 3 or 5 hosts, not ${length}.` }]);
  for (const [index, host] of file.spec.hosts.entries()) {
    if (host.address !== undefined || entries.some(({ address }) => address === addressOf(host))) continue;
    const address = canonicalHost(await ports.hostName(host.ssh));
    // Do not record a loopback address. It stands for a forwarded port, which the other hosts cannot use.
    if (address !== null && address !== addressOf(host) && !isLoopback(address))
      file.set(['hosts', index, 'address'], address);
  }
  const { hosts } = file.spec;
  const problems = hosts.flatMap((host, index): readonly SpecProblem[] => {
    const [path, address] = [['hosts', index], addressOf(host)];
    if (canonicalHost(address) === null || isLoopback(address)) {
      const fix = `List it in cluster.yaml as { ssh: ${host.ssh}, address: NAME }.`;
      return [{ path, message: `has the address ${address}, which other hosts cannot reach. ${fix}` }];
    }
    const twin = hosts.slice(0, index).find((other) => other.ssh === host.ssh || addressOf(other) === address);
    return twin === undefined ? [] : [{ path, message: `is the same host as ${twin.ssh}. List each host once.` }];
  });
  if (problems.length > 0) throw file.failure(problems);
}
