import { randomBytes } from 'node:crypto';
import { resolve } from 'node:path';
import { isLoopback } from '@kimberlite/node';
import { UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { clientEndpoints, clusterFiles, type ClusterPlan } from '../init/cluster-files.ts';
import { filesOfNode, nextSteps } from '../init/next-steps.ts';
import { listOf, parseClusterId, parseHost } from '../security/arguments.ts';
import { writeNewFiles } from '../security/new-files.ts';
import { line } from '../terminal.ts';

interface Flags extends Omit<ClusterPlan, 'clusterId'> {
  readonly clusterId?: string;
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
    .requiredOption(
      '--hosts <a,b,c>',
      'run nodes on these three or five names or IP addresses',
      listOf('--hosts', parseHost),
    )
    .requiredOption('--out <dir>', 'write the files to this directory')
    .option('--base-port <port>', "set the first node's client port", wholeNumber('--base-port', 1, 65_500), 7001)
    .option('--data-dir <dir>', "store node N's data in <dir>/node-N, relative to its configuration file", 'data')
    .option(
      '--extra-hosts <a,b>',
      "add names, such as a load balancer's, to every certificate",
      listOf('--extra-hosts', parseHost),
    )
    .option('--allowed-origins <a,b>', 'let web pages from these origins connect', listOf('--allowed-origins'))
    .option('--cluster-id <id>', 'use the id of an existing cluster (default: a new id)', parseClusterId)
    .action((flags: Flags) => init(context, flags));
  examples(withJson(command), [
    ['set up three machines', 'kimberlite init --hosts db-0.internal,db-1.internal,db-2.internal --out cluster'],
    ['try it on this machine', 'kimberlite init --hosts 127.0.0.1,127.0.0.1,127.0.0.1 --out cluster'],
  ]);
}

async function init(context: Context, flags: Flags): Promise<void> {
  const { hosts, clusterId = randomBytes(16).toString('hex') } = flags;
  if (hosts.length !== 3 && hosts.length !== 5) {
    throw new UsageFailure(
      `--hosts must list 3 or 5 hosts, not ${hosts.length}. Repeat a host to run several nodes on it.`,
    );
  }
  const plan = { ...flags, clusterId };
  const directory = resolve(context.directory, flags.out);
  const files = writeNewFiles(directory, await clusterFiles(plan));
  if (hosts.some(isLoopback) && !hosts.every(isLoopback)) {
    line(
      context.terminal.err,
      `warning: nodes on other machines cannot reach ${hosts.find(isLoopback)}; check --hosts.`,
    );
  }
  if (flags.json === true) {
    const nodes = hosts.map((host, replica) => ({ replica, host, files: filesOfNode(replica) }));
    return printJson(context, { ok: true, clusterId, directory, endpoints: clientEndpoints(plan), files, nodes });
  }
  for (const text of nextSteps(plan, directory, flags.clusterId !== undefined)) line(context.terminal.out, text);
}
