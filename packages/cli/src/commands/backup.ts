import { resolve } from 'node:path';
import {
  archiveCluster,
  backUpCluster,
  copyDirectory,
  describeRange,
  durationText,
  type FollowEvent,
} from '@kimberlite/backup';
import { escapeControls } from '@kimberlite/base';
import { UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson, withCluster } from '../context.ts';
import { machineFrom, machineOption } from '../machine-option.ts';
import { parseTtl } from '../security/arguments.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';

interface Flags extends ClusterOptions {
  readonly machine?: string;
  readonly follow?: boolean;
  readonly retain?: number;
  readonly baseEvery?: number;
}

export function addBackup(program: Command, context: Context): void {
  const command = withCluster(program.command('backup'), 'JSON')
    .summary('back up a cluster or a node, or archive the log')
    .description(
      'With one directory, fetch a backup from the cluster into it. The backup holds every write acknowledged before it began,\n' +
        "and is verified by a replay that must give the cluster's state hash. It needs the nodes' admin ports and an admin token.\n" +
        'With --follow, keep archiving the committed log, so that a restore can reach any position or time within the retention.\n\n' +
        "With two directories, copy a node's data directory, then verify the copy by checking every byte and replaying the log.\n" +
        'The node may be running. If it was up to date, the backup holds every write acknowledged before the copy began.\n\n' +
        'Use `kimberlite verify` to check a backup and `kimberlite restore` to create a new cluster from it.',
    )
    .argument('<dir>', 'write the backup here; or, with a second argument, copy this data directory')
    .argument('[backup]', 'write the copy here; the path must not exist yet')
    .option('--follow', 'keep archiving the log until interrupted; continue the archive if it exists')
    .option('--retain <duration>', "keep this much history (default: the archive's last setting, else 7d)", (text) =>
      parseTtl(text, '--retain'),
    )
    .option(
      '--base-every <duration>',
      'fetch a new base this often (default: 1d, or the retention if shorter)',
      (text) => parseTtl(text, '--base-every'),
    )
    .option(...machineOption)
    .action(async (directory: string, to: string | undefined, flags: Flags) => {
      expectUsable(flags, to !== undefined);
      const path = resolve(context.directory, directory);
      return to === undefined
        ? fetchBackup(context, path, flags)
        : copy(context, path, resolve(context.directory, to), flags);
    });
  examples(command, [
    ['back up a cluster over the network', 'kimberlite backup --endpoints ws://127.0.0.1:7001 backup-today'],
    ['archive 30 days of history', 'kimberlite backup --follow --retain 30d archive'],
    ['copy a node of the local dev cluster', 'kimberlite backup .kimberlite/node-0 backup-today'],
    ['check the backup', 'kimberlite verify backup-today'],
  ]);
}

function expectUsable({ endpoints, tokenFile, ca, follow, retain, baseEvery }: Flags, isCopy: boolean): void {
  if (isCopy && (endpoints ?? tokenFile ?? ca ?? follow) !== undefined) {
    throw new UsageFailure(
      'A backup over the network takes one directory. Remove the data directory, or --endpoints, --token-file, --ca and --follow.',
    );
  }
  if (follow !== true && (retain ?? baseEvery) !== undefined)
    throw new UsageFailure('--retain and --base-every need --follow.');
}

async function fetchBackup(context: Context, path: string, flags: Flags): Promise<void> {
  const json = flags.json === true;
  const options = { path, endpoints: endpointsOf(context, flags), machine: await machineFrom(context, flags.machine) };
  if (flags.follow === true) {
    const onEvent = (event: FollowEvent): void => printEvent(context, json, event);
    return archiveCluster({ retainMs: flags.retain, baseEveryMs: flags.baseEvery, onEvent, ...options });
  }
  const taken = await backUpCluster(options);
  if (taken === null) return;
  const { cluster, op, position, stateHash } = taken;
  if (json) return printJson(context, { ok: true, backup: path, cluster, position, stateHash, stateHashOp: op });
  line(
    context.terminal.out,
    `${path}: cluster ${cluster}, to op ${op} (position ${position}), state hash ${stateHash}`,
  );
}

function printEvent(context: Context, json: boolean, event: FollowEvent): void {
  const { out, err, colors } = context.terminal;
  const log = (text: string): void => line(out, `${new Date().toISOString()} ${text}`);
  if (json) printJson(context, event);
  if (event.event === 'gap' || event.event === 'problem') {
    line(err, `${colors.red('error:')} ${event.message.split('\n').map(escapeControls).join('\n  ')}`);
  } else if (json) return;
  else if (event.event === 'following') {
    log(`following cluster ${event.cluster} after op ${event.op}, retaining ${durationText(event.retainMs)}`);
  } else if (event.event === 'base') {
    log(`verified the base at op ${event.baseOp}: replayed to op ${event.op}, state hash ${event.stateHash}`);
  } else log(`pruned to ${event.ranges.map(describeRange).join('; ')}`);
}

async function copy(context: Context, from: string, to: string, flags: Flags): Promise<void> {
  const machine = await machineFrom(context, flags.machine);
  const { document, repaired } = await copyDirectory({
    from,
    to,
    machine,
    reporter: terminalReporter(context.terminal),
  });
  const { cluster, replica, committedAtLeast, position, stateHash, stateHashOp, omittedOps } = document;
  if (flags.json === true)
    return printJson(context, {
      ok: true,
      backup: to,
      cluster,
      replica,
      committedAtLeast,
      position,
      stateHash,
      stateHashOp,
      repaired,
      omittedOps,
    });
  line(
    context.terminal.out,
    `${to}: replica ${replica} of cluster ${cluster}, to op ${stateHashOp}, state hash ${stateHash}`,
  );
  if (repaired > 0)
    line(context.terminal.out, `Repaired ${repaired} harmless problem(s) in the copy; ${from} is unchanged.`);
}
