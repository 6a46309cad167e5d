import { escapeControls } from '@kimberlite/base';
import { fail, onInterrupt } from '@kimberlite/tooling';
import { type ClusterOptions, type Context, endpointsOf, printJson } from '../context.ts';
import { machineFrom } from '../machine-option.ts';
import { line } from '../terminal.ts';
import { claimDirectory } from './archive-writer.ts';
import { describeRange, durationText } from './archive.ts';
import { hasCatalog } from './catalog.ts';
import { type FollowEvent, follow } from './follow.ts';
import { type BackupOptions, takeBackup } from './take-backup.ts';

export interface BackupFlags extends ClusterOptions {
  readonly machine?: string;
  readonly follow?: boolean;
  readonly retain?: number;
  readonly baseEvery?: number;
}

function printEvent(context: Context, json: boolean, event: FollowEvent): void {
  const { out, err, colors } = context.terminal;
  const say = (text: string): void => line(out, `${new Date().toISOString()} ${text}`);
  if (json) printJson(context, event);
  if (event.event === 'gap' || event.event === 'problem') {
    line(err, `${colors.red('error:')} ${event.message.split('\n').map(escapeControls).join('\n  ')}`);
  } else if (json) return;
  else if (event.event === 'following') {
    say(`following cluster ${event.cluster} after op ${event.op}, retaining ${durationText(event.retainMs)}`);
  } else if (event.event === 'base') {
    say(`verified the base at op ${event.baseOp}: replayed to op ${event.op}, state hash ${event.stateHash}`);
  } else say(`pruned to ${event.ranges.map(describeRange).join('; ')}`);
}

async function backUpOnce(context: Context, json: boolean, options: BackupOptions): Promise<void> {
  const { path } = options;
  const { cluster, op, position, stateHash } = await takeBackup(options);
  if (json) return printJson(context, { ok: true, backup: path, cluster, position, stateHash, stateHashOp: op });
  line(
    context.terminal.out,
    `${path}: cluster ${cluster}, to op ${op} (position ${position}), state hash ${stateHash}`,
  );
}

function diskFull(path: string): Error {
  const fix = hasCatalog(path)
    ? 'The archive is intact. Free space or shorten --retain, and start again before the cluster trims its log.'
    : 'Free space and start again.';
  return fail('DiskFull', `There is no space left for ${path}.`, fix);
}

/** Runs `kimberlite backup` against a cluster. */
export async function networkBackup(context: Context, path: string, flags: BackupFlags): Promise<void> {
  const json = flags.json === true;
  const endpoints = endpointsOf(context, flags);
  const machine = await machineFrom(context, flags.machine);
  const release = await claimDirectory(path);
  const interrupt = new AbortController();
  const stopListening = onInterrupt(() => interrupt.abort());
  const options = { path, endpoints, machine, signal: interrupt.signal };
  try {
    if (flags.follow !== true) return await backUpOnce(context, json, options);
    const onEvent = (event: FollowEvent): void => printEvent(context, json, event);
    await follow({ ...options, retainMs: flags.retain, baseEveryMs: flags.baseEvery, onEvent });
  } catch (error) {
    const { code, name } = error as NodeJS.ErrnoException;
    if (code === 'ENOSPC' || code === 'EDQUOT' || code === 'EFBIG') throw diskFull(path);
    if (name !== 'AbortError') throw error;
    if (!hasCatalog(path)) throw fail('Interrupted', 'Interrupted before the backup was complete. Nothing was kept.');
  } finally {
    stopListening();
    await release();
  }
}
