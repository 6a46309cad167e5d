import { replicasMax } from '@kimberlite/base';
import { formatAddress, formatJoining, type NodeConfig } from '@kimberlite/node';
import { askPrimary, newestOf, pause } from '@kimberlite/operations';
import { type Endpoints, fail, type StatusDocument, statusOf, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { awaitTolerance } from '../await-tolerance.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { configFrom, type NodeFlags } from '../node-process.ts';
import { endpointsFor } from '../peer-endpoints.ts';
import { table } from '../rows-table.ts';
import { line } from '../terminal.ts';
import { currentTolerance, describeTolerance, expectedTolerance, type Tolerance } from '../tolerance.ts';
import { addMemberInit } from './member-init.ts';
import { makeEmpty } from './recover.ts';
import { withConfigFlags } from './start.ts';
import { statusShown } from './status.ts';

interface ChangeOptions extends ClusterOptions {
  readonly dryRun?: boolean;
  readonly wait: number;
}

/** The group after a change, as the primary answers it. */
interface Changed {
  readonly epoch: number;
  readonly voters: readonly number[];
  readonly standbys: readonly number[];
  /** How many voters the new group can lose without stopping writes, assuming that all of them are healthy now. */
  readonly canLose: number;
  readonly checkpointInterval: number;
  readonly membership: string;
}

const attemptPauseMs = 500;
const waitDefaultSeconds = 60;
const waitMaxSeconds = 3600;

const replicaNumber = wholeNumber('the replica', 0, replicasMax - 1);
const dryRunHelp = 'check the change and show its result without applying it';
const waitHelp = 'retry for this many seconds while the change is not yet possible';

const withChange = (command: Command): Command =>
  withCluster(command)
    .option('--dry-run', dryRunHelp)
    .option('--wait <seconds>', waitHelp, wholeNumber('--wait', 0, waitMaxSeconds), waitDefaultSeconds);

export function addMember(program: Command, context: Context): void {
  const command = program
    .command('member')
    .summary('list, add, promote, replace or remove cluster members')
    .description(
      "Change the cluster's members one at a time while clients keep writing. A new node joins as a standby, which\n" +
        'replicates the log but does not vote. Once it has caught up, promote it or let it replace a voter in one step.\n' +
        'A change that would cost the cluster its quorum is refused, with the reason and the fix.',
    );
  addList(command, context);
  addMemberInit(command, context);
  addAdd(command, context);
  addPromote(command, context);
  addReplace(command, context);
  addRemove(command, context);
  examples(command, [
    ["grow the cluster: write a new node's files", 'kimberlite member init --host db-3.internal'],
    ['run this on the new machine', 'kimberlite member add --config node-3.yaml'],
    ['start the new node, then promote it from any machine', 'kimberlite member promote 3'],
    ['move a node to another machine in one step', 'kimberlite member replace 1 --by 3'],
    ['shrink the cluster', 'kimberlite member remove 4'],
  ]);
}

function addList(member: Command, context: Context): void {
  const command = withCluster(member.command('list'))
    .summary('list the members with their role, status and lag, and the failures tolerated')
    .action(async (options: ClusterOptions) => list(context, endpointsOf(context, options), options.json === true));
  examples(command, [['list the members of the local dev cluster', 'kimberlite member list']]);
}

async function list(context: Context, endpoints: Endpoints, json: boolean): Promise<void> {
  const document = await statusOf(endpoints);
  const { replicas, primary } = document;
  const { epoch, voters } = newestOf(replicas);
  const tolerance = currentTolerance(document, voters);
  const members = replicas.map((row) => ({
    replica: row.replica,
    votes: voters.includes(row.replica),
    role: row.replica === primary ? 'primary' : voters.includes(row.replica) ? 'backup' : 'standby',
    status: row.reachable ? row.status : (row.code?.toLowerCase() ?? 'unreachable'),
    lag: row.lag,
    endpoint: row.endpoint,
  }));
  if (json) return printJson(context, { epoch, members, ...tolerance });
  line(context.terminal.out, `epoch ${epoch}: ${voters.length} of ${members.length} members vote`);
  const rows = members.map(({ replica, role, status, lag, endpoint }, index) => [
    String(replica),
    role,
    replicas[index]?.reachable ? statusShown(context.terminal, replicas[index]) : status,
    lag === null ? '' : String(lag),
    endpoint ?? '?',
  ]);
  line(context.terminal.out, table(context.terminal, ['#', 'role', 'status', 'lag', 'endpoint'], rows));
  for (const text of describeTolerance(tolerance, voters.length)) line(context.terminal.out, text);
}

function addAdd(member: Command, context: Context): void {
  const command = withConfigFlags(withChange(member.command('add')))
    .summary('add this machine as a standby')
    .description(
      'Add a new node as a standby and initialize its empty data directory. Run this on the new machine.\n' +
        "`member init` writes its configuration. Or copy another node's, append the new peer address to `replicas` (or\n" +
        'reuse the entry of a removed replica), and set `replica` to the index of that entry.\n' +
        'Without --endpoints or KIMBERLITE_ENDPOINTS, it dials the hosts in `replicas` and trusts `tlsCa`.\n' +
        'Then run `kimberlite start` to fetch the state, and `member promote` to make the node a voter.',
    )
    .action(async (flags: NodeFlags & ChangeOptions) => {
      const { endpoints: _endpoints, tokenFile: _tokenFile, ca: _ca, dryRun, wait, ...keys } = flags;
      const { config } = configFrom(context, keys);
      await add(context, config, endpointsFor(context, flags, config), flags);
    });
  examples(command, [
    [
      'register the new machine',
      'kimberlite member add --config node-3.yaml --endpoints ws://10.0.0.1:7001,ws://10.0.0.2:7001',
    ],
    ['start the node', 'kimberlite start --config node-3.yaml'],
    ['promote the node from any machine', 'kimberlite member promote 3'],
  ]);
}

async function add(context: Context, config: NodeConfig, endpoints: Endpoints, options: ChangeOptions): Promise<void> {
  const { replica, replicas, dataDir, clusterId } = config;
  await makeEmpty(config);
  const before = await statusOf(endpoints);
  const { cluster } = before;
  if (cluster !== clusterId) {
    throw fail(
      'WrongCluster',
      `The nodes at ${endpoints.urls.join(', ')} belong to cluster ${cluster}, not ${clusterId}. Check --endpoints and clusterId.`,
    );
  }
  const address = replicas[replica];
  if (address === undefined)
    throw new UsageFailure(`\`replicas\` has no entry at index ${replica}. Add this node's peer address.`);
  const query = `address=${encodeURIComponent(formatAddress(address))}`;
  const changed = await change(context, endpoints, `/members/${replica}/add`, query, options);
  if (options.dryRun !== true) await formatJoining(config, changed);
  await report(context, { endpoints, before, changed }, options);
  if (options.json === true || options.dryRun === true) return;
  line(context.terminal.out, `${dataDir} is ready. Start the node with \`kimberlite start\`; when it has caught up,`);
  line(context.terminal.out, `run \`kimberlite member promote ${replica}\` to make it a voter.`);
}

function addPromote(member: Command, context: Context): void {
  const command = withChange(member.command('promote'))
    .argument('<replica>', 'promote this standby', replicaNumber)
    .summary('make a standby a voter')
    .description(
      'Make a standby a voter, waiting for it to catch up first.\n' +
        'An even number of voters tolerates no more failures than the odd number below it.',
    )
    .action(async (replica: number, options: ChangeOptions) => {
      await changeBy(context, options, `/members/${replica}/promote`);
    });
  examples(command, [['promote replica 3', 'kimberlite member promote 3']]);
}

function addReplace(member: Command, context: Context): void {
  const command = withChange(member.command('replace'))
    .argument('<replica>', 'remove this voter, which may be up or down', replicaNumber)
    .requiredOption('--by <standby>', 'promote this standby, which must have caught up', replicaNumber)
    .summary('replace a voter with a standby')
    .description(
      'Replace a voter with a standby in one step, so the number of voters never drops. The removed node stops automatically.',
    )
    .action(async (replica: number, options: ChangeOptions & { readonly by: number }) => {
      await changeBy(context, options, `/members/${replica}/hand-over`, `to=${options.by}`);
    });
  examples(command, [['replace replica 1 with replica 3', 'kimberlite member replace 1 --by 3']]);
}

function addRemove(member: Command, context: Context): void {
  const command = withChange(member.command('remove'))
    .argument('<replica>', 'remove this replica, which must not be the primary', replicaNumber)
    .summary('remove a replica')
    .description('Remove a replica. Its node stops automatically once the remaining members have all its data.')
    .action(async (replica: number, options: ChangeOptions) => {
      await changeBy(context, options, `/members/${replica}/remove`);
    });
  examples(command, [
    ['preview the change', 'kimberlite member remove 4 --dry-run'],
    ['remove replica 4', 'kimberlite member remove 4'],
  ]);
}

async function changeBy(context: Context, options: ChangeOptions, path: string, query = ''): Promise<void> {
  const endpoints = endpointsOf(context, options);
  const before = await statusOf(endpoints);
  const changed = await change(context, endpoints, path, query, options);
  await report(context, { endpoints, before, changed }, options);
}

/** Sends the change to the primary, and retries for a while if it is not possible yet. */
async function change(
  context: Context,
  endpoints: Endpoints,
  path: string,
  query: string,
  { dryRun, wait }: ChangeOptions,
): Promise<Changed> {
  const parameters = [query, dryRun === true ? 'dryRun=1' : ''].filter((text) => text !== '').join('&');
  const until = Date.now() + wait * 1000;
  let said = '';
  for (;;) {
    const answer = await askPrimary(endpoints, parameters === '' ? path : `${path}?${parameters}`);
    const changed = readChanged(answer);
    if (changed !== null) return changed;
    const reason = String(answer['reason']);
    if (answer['again'] === undefined) throw unknown(reason);
    if (answer['again'] !== true || dryRun === true || Date.now() >= until) throw refused(reason);
    if (reason !== said) line(context.terminal.err, `waiting: ${reason}; retrying …`);
    said = reason;
    await pause(attemptPauseMs);
  }
}

const isNumbers = (value: unknown): value is readonly number[] =>
  Array.isArray(value) && value.every((item) => typeof item === 'number');

/** Null unless the answer describes a completed change. */
function readChanged(answer: Readonly<Record<string, unknown>>): Changed | null {
  const { ok, epoch, voters, standbys, canLose, checkpointInterval, membership } = answer;
  if (ok !== true || typeof epoch !== 'number' || typeof canLose !== 'number') return null;
  if (!isNumbers(voters) || !isNumbers(standbys)) return null;
  if (typeof checkpointInterval !== 'number' || typeof membership !== 'string') return null;
  return { epoch, voters, standbys, canLose, checkpointInterval, membership };
}

/** The error for a change whose outcome is unknown. Only a refusal from the primary proves that nothing changed. */
const unknown = (reason: string): Error =>
  fail('NotKnown', `It is not known whether the members have changed: ${reason}.`, 'See `kimberlite member list`.');

const refused = (reason: string): Error =>
  fail(
    'NotChanged',
    `The members were not changed: ${reason}.`,
    'Run `kimberlite member list` to see the current members.',
  );

interface Outcome {
  readonly endpoints: Endpoints;
  readonly before: StatusDocument;
  readonly changed: Changed;
}

const unobserved = { canLoseNow: null, problem: null, impaired: [] };

async function report(context: Context, outcome: Outcome, options: ChangeOptions): Promise<void> {
  const { endpoints, before, changed } = outcome;
  const { epoch, voters, standbys, canLose } = changed;
  const dryRun = options.dryRun === true;
  const tolerance: Tolerance | null = dryRun
    ? expectedTolerance(before, voters)
    : await awaitTolerance(endpoints, before, changed);
  const sorted = voters.toSorted((a, b) => a - b);
  if (options.json === true) {
    const group = { epoch, voters: sorted, standbys, canLose };
    return printJson(context, { ok: true, dryRun, ...group, ...(tolerance ?? unobserved) });
  }
  const { out } = context.terminal;
  const waiting = standbys.length === 0 ? '' : `; standby: ${standbys.join(', ')}`;
  line(out, `Epoch ${epoch} ${dryRun ? 'would begin' : 'begins'}. Voting: ${sorted.join(', ')}${waiting}.`);
  if (tolerance === null) {
    return line(out, 'No node has reported the new epoch yet. Run `kimberlite status` to see the failures tolerated.');
  }
  for (const text of describeTolerance(tolerance, voters.length, dryRun ? 'would tolerate' : 'tolerates'))
    line(out, text);
}
