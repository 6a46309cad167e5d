import { isLoopback } from '@kimberlite/node';
import { basePortDefault, type ClusterPlan } from '@kimberlite/operations';
import { UsageFailure } from '@kimberlite/tooling';
import { Option } from 'commander';
import { type Context, wholeNumber } from '../context.ts';
import { listOf, parseHost } from '../security-arguments.ts';
import { line } from '../terminal.ts';

// What `init` and `restore --hosts` share.

export const layoutOptions = {
  hosts: (): Option =>
    new Option('--hosts <a,b,c>', 'run nodes on these three or five names or IP addresses').argParser(
      listOf('--hosts', parseHost),
    ),
  out: (): Option => new Option('--out <dir>', 'write the files to this directory'),
  basePort: (): Option =>
    new Option('--base-port <port>', `set the first node's client port (default: ${basePortDefault})`).argParser(
      wholeNumber('--base-port', 1, 65_500),
    ),
  extraHosts: (): Option =>
    new Option('--extra-hosts <a,b>', "add names, such as a load balancer's, to every certificate").argParser(
      listOf('--extra-hosts', parseHost),
    ),
  zones: (): Option =>
    new Option('--zones <a,b,c>', 'name the zone of each host, in the order of --hosts').argParser(listOf('--zones')),
};

/** Refuses a layout that cannot work, and warns about one that is probably a mistake. */
export function checkLayout(context: Context, { hosts, zones, settings }: ClusterPlan): void {
  if (hosts.length !== 3 && hosts.length !== 5) {
    throw new UsageFailure(
      `--hosts must list 3 or 5 hosts, not ${hosts.length}. Repeat a host to run several nodes on it.`,
    );
  }
  if (zones !== undefined && zones.length !== hosts.length) {
    throw new UsageFailure(`--zones lists ${zones.length} zones for ${hosts.length} hosts. Give one for each host.`);
  }
  const unknown = [settings?.['primaryZones'] ?? []].flat().find((zone) => !zones?.includes(zone));
  if (unknown !== undefined) {
    throw new UsageFailure(`--primary-zones names "${unknown}", which is no host's zone. List it in --zones.`);
  }
  if (hosts.some(isLoopback) && !hosts.every(isLoopback)) {
    const warning = `warning: nodes on other machines cannot reach ${hosts.find(isLoopback)}; check --hosts.`;
    line(context.terminal.err, warning);
  }
}
