import { setTimeout as sleep } from 'node:timers/promises';
import type { backupProtocol } from '@kimberlite/node';
import { CliFailure } from '../failure.ts';
import { ArchiveDamage } from './archive-files.ts';
import { ArchiveWriter } from './archive-writer.ts';
import { expectMachineOf, rangeRows, type RangeRow, timeText } from './archive.ts';
import { hasCatalog, type State } from './catalog.ts';
import { fetchBase, verifyBase } from './fetch-base.ts';
import { type Fetching, fetchLog, offerFrom } from './fetch-log.ts';
import { Reporter } from './reporter.ts';
import { prune } from './retention.ts';
import { Sources } from './sources.ts';
import { archivedBy, type BackupOptions, createArchive, explainUnverified, giveUpWhenStuck } from './take-backup.ts';
import { firstOf } from './tasks.ts';

const dayMs = 86_400_000;
const retainMsDefault = 7 * dayMs;
const pruneEveryMsMax = 600_000;
/** A base that failed is not downloaded again at once. */
const baseRetryMsMax = 60_000;
/** How long the start waits for a node's time. Fetching the log matters more than pruning. */
const firstPruneWaitMs = 2000;
const pollMs = 250;
/** An outage is reported once it outlasts a failover, and then periodically. */
const stuckWarningAfterMs = 5000;
const stuckWarningEveryMs = 60_000;

export type FollowEvent =
  | { readonly event: 'following'; readonly cluster: string; readonly op: number; readonly retainMs: number }
  /** A base was verified by a replay up to this state. */
  | ({ readonly event: 'base'; readonly baseOp: number } & State)
  | { readonly event: 'pruned'; readonly ranges: readonly RangeRow[] }
  | { readonly event: 'gap'; readonly afterOp: number; readonly beforeOp: number; readonly message: string }
  | { readonly event: 'problem'; readonly message: string };

export interface FollowOptions extends BackupOptions {
  /** @default the archive's retention, else a week */
  readonly retainMs: number | undefined;
  /** @default a day, or the retention if that is shorter */
  readonly baseEveryMs: number | undefined;
  readonly onEvent: (event: FollowEvent) => void;
}

interface Following extends Fetching, FollowOptions {
  readonly retainMs: number;
  readonly baseEveryMs: number;
}

async function takeBase(following: Following): Promise<boolean> {
  const { writer, machine, onEvent } = following;
  try {
    const fetched = await fetchBase(following);
    const state = await verifyBase(following, fetched, machine).catch(explainUnverified);
    onEvent({ event: 'base', baseOp: fetched.offer.start.op, ...state });
    return true;
  } catch (error) {
    // An archive that has a base is still worth extending.
    if (!(error instanceof CliFailure) || error.report.code !== 'BackupFailed' || !writer.isRestorable) throw error;
    onEvent({ event: 'problem', message: `A new base failed. ${error.message}` });
    // If the log file is damaged, a later base must not depend on it.
    if (writer.log.bytes > 0) writer.startFile();
    return false;
  }
}

/** Needs a healthy node, so that neither a long outage nor one wrong clock deletes what a restore would need. */
async function applyRetention(following: Following): Promise<void> {
  const { writer, retainMs, onEvent } = following;
  const { nowMs } = await offerFrom(following, 0);
  try {
    const isPruned = await prune(writer, (Math.min(nowMs, Date.now()) - retainMs) * 1000);
    if (isPruned) onEvent({ event: 'pruned', ranges: rangeRows(writer.catalog) });
  } catch (error) {
    if (!(error instanceof ArchiveDamage)) throw error;
    onEvent({ event: 'problem', message: `Pruning stopped at a damaged file. ${error.describe()}.` });
  }
}

/** Takes a base when one is due, and prunes. One task does both, so that no file is pruned while it is verified. */
async function maintain(following: Following): Promise<never> {
  const { writer, signal, baseEveryMs } = following;
  const pruneEveryMs = Math.min(baseEveryMs, pruneEveryMsMax);
  let pruneAtMs = performance.now() + pruneEveryMs;
  for (;;) {
    // The distance, because the clock may have been set back.
    const isDue = Math.abs(Date.now() - (writer.range.bases.at(-1)?.verifiedAtMs ?? -Infinity)) >= baseEveryMs;
    const hasFailed = isDue && !(await takeBase(following));
    if (isDue || performance.now() >= pruneAtMs) {
      await applyRetention(following);
      pruneAtMs = performance.now() + pruneEveryMs;
    }
    await sleep(hasFailed ? Math.min(baseEveryMs, baseRetryMsMax) : pollMs, undefined, { signal });
  }
}

function gapEvent(last: backupProtocol.OpMark, next: backupProtocol.OpMark): FollowEvent {
  const message =
    `Gap in the archive: the cluster trimmed ops ${last.op + 1} to ${next.op} before they were fetched. ` +
    `No restore can reach a state after op ${last.op} and before ${timeText(next.timestamp)}. Continuing from a new base.`;
  return { event: 'gap', afterOp: last.op, beforeOp: next.op, message };
}

async function openForFollowing(options: FollowOptions): Promise<Pick<Fetching, 'writer' | 'sources'>> {
  const { path, endpoints, machine, onEvent } = options;
  const warn = (message: string): void => onEvent({ event: 'problem', message });
  let writer = hasCatalog(path) ? await ArchiveWriter.resume(path, warn) : null;
  let warnedAtMs = Number.NEGATIVE_INFINITY;
  const onStuck = (reasons: string, forMs: number): void => {
    if (writer?.isRestorable !== true) return giveUpWhenStuck(reasons, forMs);
    if (forMs < stuckWarningAfterMs || performance.now() - warnedAtMs < stuckWarningEveryMs) return;
    warnedAtMs = performance.now();
    warn(`No node has served the archive for ${Math.round(forMs / 1000)} s; still trying.\n${reasons}`);
  };
  const sources = new Sources({ endpoints, archived: () => archivedBy(writer), onStuck });
  if (writer === null) writer = await createArchive(options, sources);
  else {
    expectMachineOf(path, writer.catalog.origin, machine);
    await sources.refresh();
  }
  return { writer, sources };
}

/** Extends an archive, or begins one, until the signal aborts or it cannot go on. */
export async function follow(options: FollowOptions): Promise<never> {
  const { signal, onEvent } = options;
  const { writer, sources } = await openForFollowing(options);
  const retainMs = options.retainMs ?? writer.catalog.retainMs ?? retainMsDefault;
  const baseEveryMs = options.baseEveryMs ?? Math.min(dayMs, retainMs);
  const following = { ...options, writer, sources, retainMs, baseEveryMs };
  writer.catalog.retainMs = retainMs;
  // Before the first append, so that a shorter retention can free a full disk.
  await firstOf(signal, [
    (stop) => applyRetention({ ...following, signal: stop }),
    (stop) => sleep(firstPruneWaitMs, undefined, { signal: stop }),
  ]);
  onEvent({ event: 'following', cluster: writer.catalog.origin.cluster, op: writer.log.end.op, retainMs });
  const reporter = new Reporter(writer, sources);
  const onGap = (last: backupProtocol.OpMark, next: backupProtocol.OpMark): void => {
    if (!writer.isRestorable) return;
    reporter.noteGap();
    onEvent(gapEvent(last, next));
  };
  try {
    return await firstOf(signal, [
      (stop) => fetchLog({ ...following, signal: stop }, { onCurrent: () => reporter.noteCurrent(), onGap }),
      (stop) => maintain({ ...following, signal: stop }),
      (stop) => reporter.run(stop),
    ]);
  } finally {
    if (signal.aborted) writer.save();
  }
}
