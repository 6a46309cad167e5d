import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { type Messages, pause } from '@kimberlite/operations';
import {
  anyPeerListens,
  awaitSpare,
  configuredIn,
  kubernetesApi,
  ownPod,
  podsMax,
  prepareVolume,
  runSidecar,
  secretsOf,
  type SecretsOptions,
  VolumeRecord,
  zoneOfHost,
} from '@kimberlite/operations/kubernetes';
import { fail, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, endpointsOf, examples, printJson, wholeNumber } from '../context.ts';
import { configFrom } from '../node-process.ts';
import { line } from '../terminal.ts';

interface PodFlags {
  readonly account: string;
  readonly permits: string;
}

interface SidecarFlags extends PodFlags {
  readonly replica: number;
  readonly to: string;
  readonly settings: Readonly<Record<string, unknown>>;
  readonly zone?: string;
  readonly host?: string;
}

interface PrepareFlags extends PodFlags {
  readonly namespace: string;
  readonly record: string;
  readonly configs: string;
}

/** While a pod waits for the other pods, it reads the ConfigMap that records their volumes at this interval. */
const recordPollMs = 1000;

const replicaNumber = (flag: string): ((text: string) => number) => wholeNumber(flag, 0, podsMax - 1);
const replicaList = (flag: string) => (text: string) => text.split(',').map(replicaNumber(flag));

const withPod = (command: Command): Command =>
  command
    .requiredOption('--account <dir>', "read the service account's token and ca.crt from this directory")
    .requiredOption('--permits <dir>', 'keep the tokens that allow this pod to recover or join in this directory');

export function addKubernetes(program: Command, context: Context): void {
  const group = program
    .command('kubernetes')
    .summary('create the secrets of the Helm chart')
    .description('Create the secrets that the Helm chart and the plain manifest need.');
  const secrets = group
    .command('secrets')
    .summary("print a cluster's secrets for kubectl apply")
    .description(
      'Print a secret for each node, and one that they share. The release and the namespace come from the host names.\n' +
        "The CA's key and the signing key are left out. The permission to recover or join lasts for an hour.",
    )
    .argument('<dir>', 'read the files that `kimberlite init` wrote to this directory')
    .option('--archiver', 'issue a token for the archiver, valid for two years')
    .option('--recover <a,b>', 'let these replicas replace a volume that is permanently lost', replicaList('--recover'))
    .option('--join <a,b>', 'let these new replicas join and become voters', replicaList('--join'))
    .option('--issuer-ca <file>', "trust this CA of a cert-manager issuer, and leave out the nodes' certificates")
    .action(async (directory: string, flags: SecretsOptions) => {
      const issuer = flags.issuerCa === undefined ? {} : { issuerCa: resolve(context.directory, flags.issuerCa) };
      const items = await secretsOf(resolve(context.directory, directory), { ...flags, ...issuer });
      printJson(context, { apiVersion: 'v1', kind: 'List', items });
    });
  const shown = [
    ['create or update the secrets', 'kimberlite kubernetes secrets cluster | kubectl apply -f -'],
    ['replace a lost volume', 'kimberlite kubernetes secrets cluster --recover 2 | kubectl apply -f -'],
  ] as const;
  examples(secrets, shown);
  examples(group, shown);
  addSidecar(group, context);
  addPrepare(group, context);
  group
    .command('await-spare', { hidden: true })
    .description("Wait until the cluster can spare this pod's node. The chart runs this before it stops a pod.")
    .action(async () => {
      await awaitSpare(ownPod(configFrom(context, {}).config));
    });
}

function addSidecar(group: Command, context: Context): void {
  withPod(group.command('sidecar', { hidden: true }))
    .description("Keep a node's files current, and promote a node that has joined. The chart runs this in each pod.")
    .argument('<secrets...>', 'take each file from the first of these directories that has it')
    .requiredOption('--replica <n>', 'copy the files of this replica', replicaNumber('--replica'))
    .requiredOption('--to <dir>', "write the node's files to this directory")
    .option('--settings <json>', 'replace these keys of the configuration', parseSettings, {})
    .option('--zone <name>', 'put the node in this zone, unless the name is empty')
    .option('--host <name>', 'otherwise take the zone from the labels of this Kubernetes node')
    .action(async (from: string[], { replica, to, permits, settings, account, zone: given, host }: SidecarFlags) => {
      // Handle SIGTERM explicitly, because the first process of a container ignores a signal that has no handler.
      process.once('SIGTERM', () => process.exit(0));
      const { out, err } = context.terminal;
      const messages: Messages = { info: (text) => line(out, text), warn: (text) => line(err, text) };
      const zone = given || (host && (await zoneOfHost(messages, kubernetesApi(context.env, account), host)));
      await runSidecar(messages, {
        replica,
        from,
        to,
        permits,
        settings: { ...(zone && { zone }), ...settings },
        endpointsWith: (tokenFile) => endpointsOf(context, { tokenFile }),
      });
    });
}

function parseSettings(text: string): Readonly<Record<string, unknown>> {
  try {
    const settings: unknown = JSON.parse(text);
    if (settings?.constructor === Object) return settings as Record<string, unknown>;
  } catch {
    // Reported below.
  }
  throw new UsageFailure('--settings must be a JSON object, such as {"logLevel":"debug"}.');
}

function addPrepare(group: Command, context: Context): void {
  withPod(group.command('prepare', { hidden: true }))
    .description("Initialize a pod's first volume, and refuse a later empty one. The chart runs this in each pod.")
    .argument('[restore...]', 'after --, initialize it by `kimberlite restore` with these arguments')
    .requiredOption('--namespace <name>', 'keep the record in this namespace')
    .requiredOption('--record <name>', 'record the volumes in this ConfigMap')
    .requiredOption('--configs <dir>', 'wait for every replica that has a configuration in this directory')
    .action(async (restore: string[], { account, permits, namespace, record: name, configs }: PrepareFlags) => {
      // Handle SIGTERM explicitly, because the first process of a container ignores a signal that has no handler.
      process.once('SIGTERM', () => process.exit(1));
      const { config } = configFrom(context, {});
      const { clusterId, replica } = config;
      await prepareVolume({
        config,
        record: new VolumeRecord(kubernetesApi(context.env, account), { namespace, name, clusterId, replica }),
        permits,
        restore,
        configured: configuredIn(configs),
        pause: () => pause(recordPollMs),
        clusterExists: async () => context.env['EXISTING_CLUSTER_ID'] === clusterId || anyPeerListens(config),
        run: (args) => runCommand(context, args),
        log: (text) => line(context.terminal.out, text.trimEnd()),
      });
    });
}

async function runCommand({ env }: Context, args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, [...process.argv.slice(1, 2), ...args], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [out, [code]] = await Promise.all([readText(child.stdout), once(child, 'close')]);
  if (code === 0) return out;
  throw fail('NotPrepared', `\`kimberlite ${args[0]}\` failed, so the node cannot start yet.`);
}
