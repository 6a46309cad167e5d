import { assert, err, ok, type Result } from '@kimberlite/base';
import type { NodeConfig } from '@kimberlite/node';
import { type Endpoints, fail } from '@kimberlite/tooling';
import type { Archive } from './archive/archive.ts';
import { filesOfBases, hasBase, lastLog, type Range } from './archive/catalog.ts';
import { compareWithLive, type LiveComparison } from './compare-with-live.ts';
import { fetchMissingOps, type MissingOps } from './network/missing-ops.ts';
import { type Restored, restoreNodes, type RestoreOptions } from './restore.ts';

export interface RehearsalOptions extends Pick<RestoreOptions, 'access' | 'machine' | 'reporter'> {
  /** The cluster whose archive is restored. */
  readonly endpoints: Endpoints;
  readonly signal: AbortSignal;
}

export interface Rehearsal {
  readonly restored: Restored;
  /** The comparison with the live cluster, or the error that prevented it. */
  readonly comparison: Result<LiveComparison, unknown>;
  /** When the archive's end was read, by `performance.now()`. */
  readonly readAt: number;
  /** The time spent on the comparison with the live cluster, which a real restore would not need. */
  readonly comparingMs: number;
}

/** What a restore to an archive's end would find. */
export interface ArchiveEnd {
  readonly cluster: string;
  readonly op: number;
  /** The size of the base from which it starts. */
  readonly baseBytes: number;
  /**
   * The state of the archiver, or `none` for a one-off backup. In a bucket, an archiver that was killed still counts as
   * `running`.
   */
  readonly archiver: 'running' | 'stopped' | 'none';
}

function restoredRange({ catalog, path }: Archive): Range {
  const range = catalog.ranges.findLast(hasBase);
  if (range === undefined) throw fail('BackupDamaged', `${path} has no base.`, 'Use another backup.');
  return range;
}

export async function endOfArchive(archive: Archive): Promise<ArchiveEnd> {
  const { catalog, pulse } = archive;
  const range = restoredRange(archive);
  const bases = range.bases.slice(-1);
  // For an archive in a store, go by `pulse`, which is null once the archiver has stopped. There, `isRunning` would
  // depend on this machine's clock.
  const isRunning = pulse === undefined ? await archive.isRunning() : pulse !== null;
  return {
    cluster: catalog.origin.cluster,
    op: lastLog(range).end.op,
    baseBytes: bases[0]?.segments?.bytes ?? [...filesOfBases(bases).values()].reduce((sum, bytes) => sum + bytes, 0),
    archiver: isRunning ? 'running' : catalog.retainMs === null ? 'none' : 'stopped',
  };
}

/**
 * Restores an archive to its end, with timers and actions held so that none run, and compares the result with the
 * running cluster. It changes neither the archive nor that cluster.
 */
export async function rehearseRestore(
  location: string,
  configs: readonly NodeConfig[],
  { endpoints, signal, ...options }: RehearsalOptions,
): Promise<Rehearsal> {
  let read: { readonly at: number; readonly range: Range; readonly missing: Result<MissingOps, unknown> } | undefined;
  let comparison: Rehearsal['comparison'] | undefined;
  let comparingMs = 0;
  const timed = async <T>(work: () => Promise<T>): Promise<Result<T, unknown>> => {
    const startedAt = performance.now();
    const result = await work().then(ok, err);
    comparingMs += performance.now() - startedAt;
    return result;
  };
  const restored = await restoreNodes([location], configs, {
    isRehearsal: true,
    // Hold due work only for the table kernel. A custom state machine's timers have no effects outside the cluster.
    hold: !options.machine,
    // Fetch the ops that the archive lacks before the replay. By the end of a long restore, the nodes may have trimmed
    // them.
    beforeArchive: async (archive) => {
      const [at, range] = [performance.now(), restoredRange(archive)];
      read = {
        at,
        range,
        missing: await timed(() => fetchMissingOps(endpoints, archive.catalog, lastLog(range).end, signal)),
      };
    },
    afterFormat: async (replay) => {
      if (read === undefined) return;
      const { range, missing } = read;
      comparison = missing.ok ? await timed(() => compareWithLive(replay, range, missing.value)) : missing;
    },
    ...options,
  });
  assert(read !== undefined && comparison !== undefined, 'a rehearsal reads an archive');
  return { restored, comparison, readAt: read.at, comparingMs };
}
