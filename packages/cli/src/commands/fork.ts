import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { LoadedMachine } from '@kimberlite/node';
import type { Until } from '@kimberlite/replay';
import { fail, onInterrupt } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, examples, wholeNumber } from '../context.ts';
import { type DevCluster, nodesOf, planStart, wipeUnfinished, writeCluster, writeConfigs } from '../dev/layout.ts';
import { takeLock } from '../dev/lock.ts';
import { requireFreePorts } from '../dev/ports.ts';
import { runDev } from '../dev/run-dev.ts';
import { machineFrom } from '../machine-option.ts';
import { configOfFile, formatFrom } from '../node-process.ts';
import { type TargetFlags, targetOf, withTarget } from '../offline/target.ts';
import { withReplay } from '../offline/whole-replay.ts';
import { line } from '../terminal.ts';

interface Flags extends TargetFlags {
  readonly machine?: string;
  readonly dataDir?: string;
  readonly basePort: number;
}

export function addFork(program: Command, context: Context): void {
  const command = withTarget(program.command('fork'))
    .summary('run a temporary copy of current or past data')
    .description(
      "Start a separate local cluster from a node's data at a given position or time, to inspect it or try commands.\n" +
        'The source node may be running and is not affected. Ctrl-C stops the copy and, unless --data-dir is set, deletes it.\n' +
        'A data directory reaches back to its oldest checkpoint, and an archive of `backup --follow` to its retention.',
    )
    .argument('<dir>', 'copy this data directory, backup or archive')
    .option('--machine <module>', 'replay and run this state machine, if the cluster runs one')
    .option('--data-dir <dir>', 'keep the copy here; restart it with `kimberlite dev --data-dir`')
    .option('--base-port <port>', "set the first node's client port", wholeNumber('--base-port', 1, 65_500), 8001)
    .action(async (path: string, flags: Flags) => {
      process.exitCode = await fork(context, resolve(context.directory, path), flags);
    });
  examples(command, [
    ['try commands on a copy', 'kimberlite fork .kimberlite/node-0'],
    ['inspect the data at an earlier position', 'kimberlite fork .kimberlite/node-0 --at 4711'],
    ['inspect a backup at an earlier time', 'kimberlite fork backup-today --at 2026-01-31T08:00Z'],
    ['inspect an archive just before a deletion', 'kimberlite fork archive --before 4712'],
  ]);
}

async function fork(context: Context, from: string, flags: Flags): Promise<0 | 1> {
  const { dataDir, basePort } = flags;
  const machine = await machineFrom(context, flags.machine);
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
    await prepare(context, { from, at: targetOf(flags), unchecked: flags.unchecked, directory, basePort, machine });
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
      machine: flags.machine === undefined ? undefined : resolve(context.directory, flags.machine),
      afterwards: dataDir === undefined ? 'the copy is then deleted' : 'the data is kept',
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
    readonly unchecked: boolean | undefined;
    readonly directory: string;
    readonly basePort: number;
    readonly machine: LoadedMachine | null;
  },
): Promise<void> {
  const { from, at, unchecked, directory, basePort, machine } = options;
  if (planStart(directory, undefined).type !== 'format') {
    throw fail('DirectoryInUse', `${directory} already contains a cluster.`, 'Choose another --data-dir.');
  }
  // Of one that was killed: a directory that has something in it is not prepared.
  wipeUnfinished(directory);
  const nodes = nodesOf(directory, basePort, 3);
  await requireFreePorts(nodes, false);
  const clusterId = randomBytes(16).toString('hex');
  const cluster: DevCluster = { clusterId, nodes: nodes.length, basePort, formatted: false };
  await withReplay(
    from,
    { until: at, unchecked, machine, expect: () => undefined, terminal: context.terminal },
    async (replay) => {
      writeCluster(directory, cluster);
      writeConfigs(cluster, nodes);
      for (const config of nodes.map(({ configFile }) => configOfFile(configFile))) {
        await formatFrom(config, replay.foundation(config.clusterId, 'new'), machine?.machine.name);
      }
      writeCluster(directory, { ...cluster, formatted: true });
      const when = new Date(replay.timestamp() / 1000).toISOString();
      line(context.terminal.err, `Created a copy as of position ${replay.position()}, ${when}`);
    },
  );
}
