import { type Endpoints, fail, statusOf } from '@kimberlite/tooling';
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
import { askPrimary, newestOf, pause } from '../operate.ts';
import { line } from '../terminal.ts';

/** Transfers before giving up. Each one makes only the next replica in order the primary. */
const stepsMax = 12;
const replicaMax = 5;
/** A view change takes a few hundred milliseconds. */
const waitMs = 3000;
const lookMs = 50;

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
        'fail over automatically. The role rotates in a fixed order, so reaching a given node may take several view changes.',
    )
    .action(async (options: ClusterOptions & { to?: number }) => {
      const endpoints = endpointsOf(context, options);
      const { from, to } = await transfer(endpoints, options.to);
      if (options.json === true) return printJson(context, { ok: true, from, to });
      const what =
        from === to
          ? `Replica ${to} is already the primary.`
          : `Replica ${to} is the primary now (previously replica ${from}).`;
      line(context.terminal.out, what);
    });
  examples(command, [
    ["hand over before shutting down the primary's machine", 'kimberlite transfer'],
    ['hand over to replica 2', 'kimberlite transfer --to 2'],
  ]);
}

async function transfer(endpoints: Endpoints, wanted: number | undefined): Promise<{ from: number; to: number }> {
  const { primary: from, replicas } = await statusOf(endpoints);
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
  let now = from;
  for (let step = 0; step < stepsMax; step++) {
    if (wanted === undefined ? now !== from : now === wanted) return { from, to: now };
    const answer = await askPrimary(endpoints, '/transfer');
    if (answer['ok'] !== true && (voters.length === 1 || answer['again'] === false))
      throw fail('CannotTransfer', String(answer['reason']));
    now = await nextPrimary(endpoints, now);
  }
  const fix = 'Run `kimberlite status` to check that the target node is running and has caught up.';
  throw fail(
    'CannotTransfer',
    `${wanted === undefined ? 'The next replica' : `Replica ${wanted}`} did not take over.`,
    fix,
  );
}

/** Waits for a new primary. Returns `before` on a timeout. */
async function nextPrimary(endpoints: Endpoints, before: number): Promise<number> {
  const until = Date.now() + waitMs;
  while (Date.now() < until) {
    const { primary } = await statusOf(endpoints);
    if (primary !== null && primary !== before) return primary;
    await pause(lookMs);
  }
  return before;
}
