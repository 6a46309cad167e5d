import { fail } from '@kimberlite/tooling';
import type { Replay } from '@kimberlite/vsr';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { type Survey, surveyDirectory } from './directory/survey-directory.ts';
import { withBackup } from './open-backup.ts';
import { replayBackup } from './replay-backup.ts';
import { continues, formQuorum, mostAdvanced } from './survivors.ts';

/** One of the backups and data directories that a restore was given. */
export interface Candidate {
  readonly path: string;
  /** Null for an archive. */
  readonly replica: number | null;
  /** The last op. */
  readonly op: number;
  readonly flaw: Survey['flaw'];
}

export interface ChosenSource {
  readonly source: string;
  readonly replay: Replay;
  readonly candidates: readonly Candidate[];
  /** Whether the sources prove that the replay has every write that the old cluster acknowledged. */
  readonly isComplete: boolean;
}

/**
 * Replays the most advanced of one cluster's archives and data directories. A damaged one is an error, never skipped.
 */
export async function replayMostAdvanced(paths: readonly string[], options: ReplayOptions): Promise<ChosenSource> {
  const clusters = new Map<string, string>();
  const expectIn = (path: string) => (cluster: string) => {
    options.expect?.(cluster);
    clusters.set(cluster, path);
    if (clusters.size === 1) return;
    const each = [...clusters].map(([id, where]) => `${where} is of cluster ${id}`).join(', and ');
    throw fail('DifferentClusters', `${each}.`, 'Pass only the directories and backups of one cluster.');
  };
  const survivors: Survey[] = [];
  const archives: string[] = [];
  for (const path of new Set(paths)) {
    // Suppress warnings here, because the replay will give them.
    const access = options.access && { ...options.access, warn: () => {} };
    await withBackup<unknown>(path, access, {
      archive: async () => archives.push(path),
      directory: async (directory) => survivors.push({ ...(await surveyDirectory(directory)), path }),
    });
  }
  for (const { path, cluster } of survivors) expectIn(path)(cluster);
  const candidates: Candidate[] = survivors.map(({ path, replica, head, flaw }) => ({ path, replica, op: head, flaw }));
  let best: { readonly source: string; readonly replay: Replay } | undefined;
  for (const source of archives) {
    const replay = await replayBackup(source, { ...options, expect: expectIn(source) });
    candidates.push({ path: source, replica: null, op: replay.op(), flaw: null });
    if (best === undefined || replay.op() > best.replay.op()) best = { source, replay };
  }
  const survivor = mostAdvanced(survivors);
  // Use the best data directory only if its log continues the best archive's. An archive holds only committed ops, so
  // it wins if the two disagree.
  if (survivor !== undefined && (best === undefined || continues(survivor, best.replay.op(), best.replay.id()))) {
    // Release the archive's state before the next one is built.
    best = undefined;
    best = { source: survivor.path, replay: await replayBackup(survivor.path, options) };
  }
  if (best === undefined) throw fail('NoSource', 'No backup was given.', 'Pass a backup or a data directory.');
  // The result is proven complete only if it ends where a quorum's log ends. An archive that goes further shows that
  // the directories are old copies.
  const isComplete = options.until === undefined && formQuorum(survivors) && best.replay.op() === survivor?.head;
  return { ...best, candidates, isComplete };
}
