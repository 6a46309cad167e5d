import { existsSync, readdirSync } from 'node:fs';
import { formatRestored, type NodeConfig, StartError } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { Foundation } from '@kimberlite/vsr';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { replayBackup } from './replay-backup.ts';

export interface Restored {
  readonly op: number;
  readonly position: number;
  readonly stateHash: string;
}

/** Initializes one node of a new cluster from a data directory, backup or archive. */
export async function restoreNode(
  path: string,
  config: NodeConfig,
  options: Omit<ReplayOptions, 'expect'>,
): Promise<Restored> {
  const replay = await replayBackup(path, { expect: (cluster) => expectOther(config, cluster), ...options });
  const foundation = replay.foundation(config.clusterId, 'new');
  await formatFrom(config, foundation, options.machine?.machine.name);
  return { op: replay.op(), position: foundation.position, stateHash: foundation.stateHash };
}

/** Initializes the data directory of one node of a new cluster with a replayed state. */
export async function formatFrom(config: NodeConfig, foundation: Foundation, machineName?: string): Promise<void> {
  try {
    await formatRestored(config, foundation, machineName);
  } catch (error) {
    if (error instanceof StartError) throw fail('CannotRestore', error.message);
    throw error;
  }
}

/** Entries of a new file system or of an interrupted format. Formatting checks the latter and completes it. */
const ignorableEntry = /^(lost\+found|unfinished-.*|(headers|segment)-00000001\.wal)$/;

export const isEmptyDirectory = (path: string): boolean =>
  !existsSync(path) || readdirSync(path).every((name) => ignorableEntry.test(name));

function expectOther({ clusterId, dataDir }: NodeConfig, old: string): void {
  if (clusterId === old) {
    throw fail(
      'SameCluster',
      `The configuration has the same clusterId as the backup: ${old}.`,
      'Set a new clusterId, because the old cluster may have acknowledged writes that the backup lacks.',
    );
  }
  if (!isEmptyDirectory(dataDir)) {
    throw fail('DirectoryNotEmpty', `${dataDir} is not empty.`, 'Choose another dataDir, or move this directory away.');
  }
}
