import { askPrimary, newestOf, pause } from '@kimberlite/operations';
import { type Endpoints, fail, pollUntil, type StatusDocument, statusOf } from '@kimberlite/tooling';
import type { Command } from 'commander';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { describePlacement, holdSecondsOf, isMisplaced } from '../placement-text.ts';
import { line } from '../terminal.ts';

/**
 * The most transfers to request before giving up. Each passes the primary's role only to the next replica in order, so
 * reaching a chosen replica can take several.
 */
const stepsMax = 12;
const replicaMax = 5;
/** How long to wait for a new primary. A view change takes a few hundred milliseconds. */
const waitMs = 3000;
const lookMs = 50;
/** How long the chosen replica may take to connect, as after a restart. */
const contactMsMax = 10_000;

export function addTransfer(program: Command, context: Context): void {
  const command = withCluster(program.command('transfer'))
    .summary('make another node the primary')
    .option(
      '--to <replica>',
      'hand over to this replica (default: the next in order)',
      wholeNumber('--to', 0, replicaMax),
    )
    .description(
      'Make another node the primary. The old primary becomes a backup, no acknowledged write is lost, and clients\n' +
        'fail over automatically. The role rotates in a fixed order, so reaching a given node may take several view changes.\n' +
        'With `primaryZones`, the role then stays out of the preferred zone for 10 minutes, or until it is transferred back.',
    )
    .action(async (options: ClusterOptions & { to?: number }) => {
      const endpoints = endpointsOf(context, options);
      const { from, to, status } = await transfer(endpoints, options.to);
      const holdSeconds = holdSecondsOf(status);
      if (options.json === true)
        return printJson(context, { ok: true, from, to, ...(holdSeconds !== null && { holdSeconds }) });
      const what =
        from === to
          ? `Replica ${to} is already the primary.`
          : `Replica ${to} is the primary now (previously replica ${from}).`;
      line(context.terminal.out, what);
      const placement = describePlacement(status);
      if (placement !== null) line(context.terminal.out, placement);
    });
  examples(command, [
    ["hand over before shutting down the primary's machine", 'kimberlite transfer'],
    ['hand over to replica 2', 'kimberlite transfer --to 2'],
  ]);
}

interface Transferred {
  readonly from: number;
  readonly to: number;
  /** The status that showed `to` as the primary. */
  readonly status: StatusDocument;
}

async function transfer(endpoints: Endpoints, wanted: number | undefined): Promise<Transferred> {
  let status = await statusOf(endpoints);
  const { primary: from, replicas } = status;
  if (from === null)
    throw fail('NoPrimary', 'The cluster currently has no primary.', 'Wait for `kimberlite status` to show one.');
  if (wanted !== undefined && !replicas.some(({ replica }) => replica === wanted)) {
    throw fail(
      'NoSuchReplica',
      `Replica ${wanted} is not a member. Set --to to one of: ${replicas.map(({ replica }) => replica).join(', ')}.`,
    );
  }
  const { voters } = newestOf(replicas);
  // A non-voter never becomes primary, and each attempt would cost the clients a view change.
  if (wanted !== undefined && !voters.includes(wanted)) {
    throw fail(
      'CannotTransfer',
      `Replica ${wanted} is not a voter.`,
      `Promote it first: \`kimberlite member promote ${wanted}\`.`,
    );
  }
  if (wanted !== undefined && wanted !== from) status = await awaitContact(endpoints, status, wanted);
  // The wanted replica is already the primary, but outside the preferred zone. Ask anyway, so that it keeps the role.
  if (wanted === from && isMisplaced(status)) {
    await askPrimary(endpoints, `/transfer?to=${wanted}`);
    status = await statusOf(endpoints);
  }
  for (let step = 0; step < stepsMax; step++) {
    const now = status.primary ?? from;
    if (wanted === undefined ? now !== from : now === wanted) return { from, to: now, status };
    const answer = await askPrimary(endpoints, '/transfer');
    if (answer['ok'] !== true && (voters.length === 1 || answer['again'] === false))
      throw fail('CannotTransfer', String(answer['reason']));
    status = await nextPrimary(endpoints, status);
  }
  const fix = 'Run `kimberlite status` to check that the target node is running and has caught up.';
  throw fail(
    'CannotTransfer',
    `${wanted === undefined ? 'The next replica' : `Replica ${wanted}`} did not take over.`,
    fix,
  );
}

/**
 * Waits until the primary can reach the wanted replica. An attempt without that would cost the clients a view change
 * for nothing.
 */
async function awaitContact(endpoints: Endpoints, first: StatusDocument, wanted: number): Promise<StatusDocument> {
  const until = Date.now() + contactMsMax;
  for (let status = first; Date.now() < until; status = await statusOf(endpoints)) {
    const primary = status.replicas.find(({ replica }) => replica === status.primary);
    const contacts = primary?.reachable === true ? primary.health?.contacts : undefined;
    if (status.primary === wanted || contacts?.includes(wanted) !== false) return status;
    await pause(lookMs);
  }
  throw fail(
    'CannotTransfer',
    `The primary has no contact with replica ${wanted}.`,
    'Start that node, or choose another.',
  );
}

/** Waits for a new primary. Returns `before` on a timeout. */
async function nextPrimary(endpoints: Endpoints, before: StatusDocument): Promise<StatusDocument> {
  const hasNew = ({ primary }: StatusDocument): boolean => primary !== null && primary !== before.primary;
  const status = await pollUntil(() => statusOf(endpoints), hasNew, { timeoutMs: waitMs, everyMs: lookMs });
  return hasNew(status) ? status : before;
}
