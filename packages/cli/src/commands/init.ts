import { resolve } from 'node:path';
import {
  basePortDefault,
  clientEndpoints,
  clusterFiles,
  type ClusterPlan,
  dataDirDefault,
  deploySettings,
  newClusterId,
  writeNewFiles,
} from '@kimberlite/operations';
import type { Command } from 'commander';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { readFleet } from '../init/fleet.ts';
import { checkLayout, layoutOptions } from '../init/init-options.ts';
import { filesOfNode, nextSteps } from '../init/next-steps.ts';
import { listOf, parseClusterId } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface Flags extends Omit<ClusterPlan, 'clusterId' | 'basePort' | 'settings'> {
  readonly basePort?: number;
  readonly primaryZones?: readonly string[];
  readonly clusterId?: string;
  readonly deploys?: boolean;
  readonly fleet?: string;
  readonly out: string;
  readonly json?: boolean;
}

export function addInit(program: Command, context: Context): void {
  const command = program
    .command('init')
    .summary('create the configuration, certificates and keys of a secure cluster')
    .description(
      'Create the files for a cluster with TLS and tokens. Existing files are never overwritten.\n' +
        'With base port P, node i serves clients at P+i, peers at P+10+i and its admin page at P+20+i.',
    )
    .addOption(layoutOptions.hosts().makeOptionMandatory())
    .addOption(layoutOptions.out().makeOptionMandatory())
    .addOption(layoutOptions.basePort())
    .option(
      '--data-dir <dir>',
      "store node N's data in <dir>/node-N, relative to its configuration file",
      dataDirDefault,
    )
    .addOption(layoutOptions.extraHosts())
    .addOption(layoutOptions.zones())
    .option('--primary-zones <a,b>', 'keep the primary in these zones, best first', listOf('--primary-zones'))
    .option('--allowed-origins <a,b>', 'let web pages from these origins connect', listOf('--allowed-origins'))
    .option('--deploys', 'allow `kimberlite deploy`, admit visitors to tenant 1, and let actions sign users in')
    .option('--cluster-id <id>', 'use the id of an existing cluster (default: a new id)', parseClusterId)
    .option('--fleet <dir>', "share the CA, token keys and token settings of this cluster's directory")
    .action((flags: Flags) => init(context, flags));
  examples(withJson(command), [
    ['set up three machines', 'kimberlite init --hosts db-0.internal,db-1.internal,db-2.internal --out cluster'],
    ['try it on this machine', 'kimberlite init --hosts 127.0.0.1,127.0.0.1,127.0.0.1 --out cluster'],
    ['add a cluster to which tenants can move', 'kimberlite init --hosts b-0,b-1,b-2 --fleet cluster --out cluster-b'],
  ]);
}

async function init(context: Context, flags: Flags): Promise<void> {
  const { hosts, clusterId = newClusterId(), basePort = basePortDefault, primaryZones } = flags;
  const fleet = flags.fleet === undefined ? undefined : readFleet(resolve(context.directory, flags.fleet), clusterId);
  const plan = {
    ...flags,
    clusterId,
    basePort,
    settings: {
      ...(flags.deploys === true && deploySettings),
      ...fleet?.settings,
      ...(primaryZones && { primaryZones }),
    },
  };
  checkLayout(context, plan);
  const directory = resolve(context.directory, flags.out);
  const files = writeNewFiles(directory, await clusterFiles(plan, fleet?.keys));
  if (flags.json === true) {
    const nodes = hosts.map((host, replica) => ({ replica, host, files: filesOfNode(plan, replica) }));
    return printJson(context, { ok: true, clusterId, directory, endpoints: clientEndpoints(plan), files, nodes });
  }
  const data = { type: flags.clusterId === undefined ? 'none' : 'may-exist' } as const;
  for (const text of nextSteps(plan, directory, data)) line(context.terminal.out, text);
}
