import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { Until } from '@kimberlite/replay';
import type { Command } from 'commander';
import { type Context, examples, wholeNumber } from '../context.ts';
import { type DevCluster, nodesOf, planStart, wipeUnfinished, writeCluster, writeConfigs } from '../dev/layout.ts';
import { takeLock } from '../dev/lock.ts';
import { requireFreePorts } from '../dev/ports.ts';
import { runDev } from '../dev/run-dev.ts';
import { fail, UsageFailure } from '../failure.ts';
import { onInterrupt } from '../interrupt.ts';
import { configOfFile, formatFrom } from '../node-process.ts';
import { withReplay } from '../offline/whole-replay.ts';
import { line } from '../terminal.ts';

interface Flags {
  readonly at?: Until;
  readonly dataDir?: string;
  readonly basePort: number;
}

/** A position is a whole number, a moment is ISO 8601 text. */
export function parseMoment(text: string): Until {
  if (/^\d+$/.test(text)) return { type: 'position', position: Number(text) };
  // Date.parse alone finds a year in "position 4711" too.
  const ms = /^\d{4}-\d{2}-\d{2}(T|$)/.test(text) ? Date.parse(text) : Number.NaN;
  if (Number.isNaN(ms)) throw new UsageFailure(`--at is a position such as 4711, or a time such as 2026-01-31T12:00Z.`);
  // To the end of the millisecond that was named.
  return { type: 'timestamp', timestamp: ms * 1000 + 999 };
}

export function addFork(program: Command, context: Context): void {
  const command = program
    .command('fork')
    .summary('a scratch copy of the data, now or as it was')
    .description(
      "Starts a local cluster of its own with what a node's data directory held at a position or a moment, to look around or\n" +
        'to try commands on. The node may be running, and notices nothing. Ctrl-C ends the copy and deletes it, unless\n' +
        '--data-dir says where to keep it. The log reaches back to the oldest checkpoint that is kept.',
    )
    .argument('<dir>', "a node's data directory, or a backup")
    .option('--at <position|time>', 'as it was behind that command, or at that time (default: now)', parseMoment)
    .option('--data-dir <dir>', 'keeps the copy there; `kimberlite dev --data-dir` goes on with it')
    .option('--base-port <port>', 'port of the first node', wholeNumber('--base-port', 1, 65_500), 8001)
    .action(async (path: string, flags: Flags) => {
      process.exitCode = await fork(context, resolve(context.directory, path), flags);
    });
  examples(command, [
    ['what would this do?', 'kimberlite fork .kimberlite/node-0'],
    ['before the accident', 'kimberlite fork .kimberlite/node-0 --at 4711'],
    ['this morning', 'kimberlite fork backup-today --at 2026-01-31T08:00Z'],
  ]);
}

async function fork(context: Context, from: string, { at, dataDir, basePort }: Flags): Promise<0 | 1> {
  const kept = dataDir === undefined ? null : resolve(context.directory, dataDir);
  // Whoever else prepares a cluster there would take this half one for an interrupted one, and delete it; and we theirs.
  const lock = kept === null ? null : takeLock(kept);
  // From its start on the cluster looks after these itself. Until then the copy would be left behind, so this is in place
  // before there is any.
  const letGo = onInterrupt(() => {
    giveUp();
    process.exit(1);
  });
  const directory = kept ?? mkdtempSync(join(tmpdir(), 'kimberlite-fork-'));
  const giveUp = (): void => {
    if (kept === null) remove(directory);
    else wipeUnfinished(kept);
    lock?.release();
  };
  try {
    await prepare(context, { from, at, directory, basePort });
  } catch (error) {
    giveUp();
    throw error;
  } finally {
    letGo();
  }
  lock?.release();
  try {
    return await runDev(context, {
      nodes: undefined,
      directory,
      basePort,
      fresh: false,
      restart: true,
      verbose: false,
      afterwards: dataDir === undefined ? 'the copy goes with it' : 'the data stays',
    });
  } finally {
    if (kept === null) remove(directory);
  }
}

/** Again, if a file was just being made in it. */
const remove = (directory: string): void => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });

async function prepare(
  context: Context,
  options: {
    readonly from: string;
    readonly at: Until | undefined;
    readonly directory: string;
    readonly basePort: number;
  },
): Promise<void> {
  const { from, at, directory, basePort } = options;
  if (planStart(directory, undefined).type !== 'format') {
    throw fail('DirectoryInUse', `There is a cluster in ${directory} already.`, 'Name another --data-dir.');
  }
  // Of one that was killed: a directory that has something in it is not prepared.
  wipeUnfinished(directory);
  const nodes = nodesOf(directory, basePort, 3);
  await requireFreePorts(nodes, false);
  const clusterId = randomBytes(16).toString('hex');
  const cluster: DevCluster = { clusterId, nodes: nodes.length, basePort, formatted: false };
  await withReplay(from, { until: at, expect: () => undefined, terminal: context.terminal }, async (replay) => {
    writeCluster(directory, cluster);
    writeConfigs(cluster, nodes);
    for (const config of nodes.map(({ configFile }) => configOfFile(configFile))) {
      await formatFrom(config, replay.foundation(config.clusterId, 'new'));
    }
    writeCluster(directory, { ...cluster, formatted: true });
    const when = new Date(replay.timestamp() / 1000).toISOString();
    line(context.terminal.err, `A copy as of position ${replay.position()}, ${when}`);
  });
}
