import { isEmptyDirectory } from '@kimberlite/backup';
import { createDirectory, formatReplacement, type NodeConfig, saveAddressHints } from '@kimberlite/node';
import { askPrimary, newestOf, pause } from '@kimberlite/operations';
import { type Endpoints, fail, reportOf, statusOf, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type ClusterOptions, type Context, examples, printJson, withCluster } from '../context.ts';
import { configFrom, type NodeFlags } from '../node-process.ts';
import { endpointsFor } from '../peer-endpoints.ts';
import { line } from '../terminal.ts';
import { withConfigFlags } from './start.ts';

type Flags = NodeFlags & ClusterOptions & { readonly oldMachineIsGone?: boolean };

interface Fenced {
  readonly view: number;
  readonly incarnation: number;
  readonly checkpointInterval: number;
  readonly membership: string | null;
}

/** Attempts to ask the primary, and the pause between them. Together they outlast a view change. */
const attemptsMax = 20;
const attemptPauseMs = 500;

export function addRecover(program: Command, context: Context): void {
  const command = withConfigFlags(withCluster(program.command('recover')))
    .summary('replace a node whose data is lost')
    .option('--old-machine-is-gone', 'confirm that the old machine and its disk will never run as this replica again')
    .description(
      'Replace a node whose data directory is permanently lost. A majority of the cluster must be running.\n' +
        'The cluster fences the old machine, so its messages no longer count, and the empty directory is initialized.\n' +
        'Then run `kimberlite start` to fetch the state. The node acknowledges no writes until it has the state.\n\n' +
        'Without --endpoints or KIMBERLITE_ENDPOINTS, it dials the hosts in `replicas` and trusts `tlsCa`.\n' +
        'The new machine may have new addresses. Only its own configuration needs them.\n' +
        'If the directory is only damaged, just start the node: it repairs the damage from its peers.',
    )
    .action(async (flags: Flags) => {
      const { endpoints: _endpoints, tokenFile: _tokenFile, ca: _ca, oldMachineIsGone, ...keys } = flags;
      const { config } = configFrom(context, keys);
      if (oldMachineIsGone !== true) throw new UsageFailure(vouch(config));
      await recover(context, config, endpointsFor(context, flags, config), flags.json === true);
    });
  examples(command, [
    [
      "prepare the new machine with the lost node's configuration",
      'kimberlite recover --config node-2.yaml --old-machine-is-gone --endpoints ws://10.0.0.1:7001,ws://10.0.0.2:7001',
    ],
    ['start the node', 'kimberlite start --config node-2.yaml'],
  ]);
}

const vouch = ({ replica }: NodeConfig): string =>
  `If the old machine of replica ${replica} runs again alongside the new one, the cluster can lose acknowledged writes.\n` +
  'Switch it off and wipe its disk, then add --old-machine-is-gone.';

function expectEmpty({ dataDir }: NodeConfig): void {
  if (isEmptyDirectory(dataDir)) return;
  throw fail(
    'DirectoryNotEmpty',
    `${dataDir} is not empty.`,
    'If only some of its files are damaged, `kimberlite start` repairs them. To start over, move it away first.',
  );
}

function noMajority(nodes: number): Error {
  const fix = nodes === 1 ? 'Restore a backup.' : 'Start the node with its old directory, or restore a backup.';
  return fail(
    'NoQuorum',
    `Cannot recover a node in a cluster of ${nodes}: the remaining nodes do not form a majority.`,
    fix,
  );
}

/**
 * Prepares an empty data directory. Call this before changing the cluster, which would otherwise count on a node whose
 * directory cannot be created.
 */
export async function makeEmpty(config: NodeConfig): Promise<void> {
  expectEmpty(config);
  try {
    await createDirectory(config.dataDir);
  } catch (error) {
    throw fail('CannotFormat', `${config.dataDir} cannot be created: ${reportOf(error).message}.`, 'Change dataDir.');
  }
}

async function recover(context: Context, config: NodeConfig, endpoints: Endpoints, json: boolean): Promise<void> {
  const { replica, replicas, dataDir, clusterId } = config;
  await makeEmpty(config);
  const { cluster, replicas: rows } = await statusOf(endpoints).catch((error: unknown) => {
    throw replicas.length < 3 && reportOf(error).code === 'ConnectFailed' ? noMajority(replicas.length) : error;
  });
  if (cluster !== clusterId) {
    throw fail(
      'WrongCluster',
      `The nodes at ${endpoints.urls.join(', ')} belong to cluster ${cluster}, not ${clusterId}. Check --endpoints and clusterId.`,
    );
  }
  // Take the voters from the cluster, because a node's configuration lists only the members that existed when it
  // joined.
  const { voters } = newestOf(rows);
  if (voters.includes(replica) && voters.length < 3) throw noMajority(voters.length);
  const running = rows.find((row) => row.replica === replica);
  if (running?.reachable === true) {
    const fix = 'To replace that machine, stop it permanently first. Otherwise check `replica`.';
    throw fail('NotLost', `Replica ${replica} is still running at ${running.endpoint}.`, fix);
  }
  if (running?.code !== undefined) {
    throw fail(
      running.code,
      `Replica ${replica} may still be running: ${running.endpoint} refused the token (${running.trouble}).`,
      'Stop that node first.',
    );
  }
  const fenced = await fence(context, endpoints, replica);
  await formatReplacement(config, fenced);
  const peerAddresses: (string | undefined)[] = [];
  for (const row of rows) if (row.reachable) peerAddresses[row.replica] = row.peerAddress;
  await saveAddressHints(config, peerAddresses);
  if (json) return printJson(context, { ok: true, dataDir, replica, ...fenced });
  line(context.terminal.out, `${dataDir} is ready: replica ${replica}, machine number ${fenced.incarnation + 1}.`);
  line(context.terminal.out, 'Start it with `kimberlite start`, and follow its progress with `kimberlite status`.');
}

async function fence(context: Context, endpoints: Endpoints, replica: number): Promise<Fenced> {
  let reason = '';
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    if (attempt > 0) await pause(attemptPauseMs);
    const answer = await askPrimary(endpoints, `/members/${replica}/replace`);
    const { view, incarnation, checkpointInterval } = answer;
    const membership = typeof answer['membership'] === 'string' ? answer['membership'] : null;
    if (typeof view === 'number' && typeof incarnation === 'number' && typeof checkpointInterval === 'number') {
      return { view, incarnation, checkpointInterval, membership };
    }
    reason = String(answer['reason']);
    if (attempt === 0) line(context.terminal.err, `waiting: ${reason}; retrying …`);
  }
  throw fail(
    'NotFenced',
    `The cluster has not agreed to replace replica ${replica}: ${reason}.`,
    'A majority of the nodes must be running and connected. No local data was changed; run the command again.',
  );
}
