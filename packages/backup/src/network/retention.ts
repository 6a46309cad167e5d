// An archive would grow forever, but deleting by age alone would break restores: each needs the base before its target,
// and the log from there. So the newest base at or before the cutoff is kept, with everything after it.
//
// For example, with bases from Monday, Wednesday and Friday and a cutoff on Thursday, everything before Wednesday's
// base is deleted.

import { neverAborted, sliced } from '../objects/object-store.ts';
import { type ArchiveFiles, checkPack, readBase, readPrepares } from '../archive/archive-files.ts';
import type { ArchiveWriter } from './archive-writer.ts';
import { markOf } from '../archive/archive.ts';
import {
  type ArchivedBase,
  basesOf,
  firstLog,
  hasBase,
  type LogFile,
  logFileName,
  type Range,
} from '../archive/catalog.ts';

/** The base that a restore to `cutoff` would use, or the oldest one. */
function oldestNeeded(ranges: readonly Range[], cutoff: number): { range: Range; base: ArchivedBase } | undefined {
  const all = ranges.flatMap((range) => range.bases.map((base) => ({ range, base })));
  return all.findLast(({ base }) => base.timestamp <= cutoff) ?? all[0];
}

/**
 * Copies the ops after `after` to a new log file, so that the old file, whose earlier ops may hold erased data, can be
 * deleted.
 */
async function copyTail(
  { local }: ArchiveWriter,
  files: ArchiveFiles,
  log: LogFile,
  after: LogFile['after'],
): Promise<LogFile> {
  let start = log.bytes;
  for await (const { prepare, offset } of readPrepares(files, log)) {
    if (prepare.header.op <= after.op) continue;
    start = offset;
    break;
  }
  const bytes = log.bytes - start;
  await local.write(logFileName({ after }), sliced(files.read(logFileName(log), start), 0, bytes));
  return { after, end: log.end, bytes, state: log.state !== null && log.state.op >= after.op ? log.state : null };
}

/**
 * Checks a base's packs before older bases are pruned. It skips packs that the oldest base shares, since keeping the
 * older bases would not help if such a pack were damaged.
 *
 * The signal aborts only requests to a store, because an archiver that starts on a full disk must finish this check
 * before it can delete anything.
 */
async function checkNewerPacks(
  { catalog, spool, local }: ArchiveWriter,
  { segments }: ArchivedBase,
  signal: AbortSignal,
): Promise<void> {
  if (segments === undefined) return;
  const shared = new Set(basesOf(catalog)[0]?.segments?.packs.map(({ id }) => id));
  const files = (await spool?.storedFiles(signal)) ?? local;
  for (const pack of segments.packs) if (!shared.has(pack.id)) await checkPack(files, pack);
}

/**
 * Deletes what no restore to `cutoff` (microseconds since 1970) or later needs. Returns whether it deleted a base.
 * Throws `ArchiveDamage` instead of deleting the bases before a damaged one.
 */
export async function prune(writer: ArchiveWriter, cutoff: number, signal = neverAborted): Promise<boolean> {
  const { catalog } = writer;
  const files = writer.files(signal);
  const needed = oldestNeeded(catalog.ranges, cutoff);
  if (needed === undefined) return false;
  const { range, base } = needed;
  const dropsBase = base !== catalog.ranges.find(hasBase)?.bases[0];
  if (dropsBase) {
    await readBase(files, base);
    await checkNewerPacks(writer, base, signal);
  }
  // Delete whole files first. Unlike cutting the start off a log file, that needs no free space.
  const later = catalog.ranges.slice(catalog.ranges.indexOf(range));
  catalog.ranges = later.filter((each) => hasBase(each) || each === later.at(-1));
  range.bases = range.bases.filter(({ op }) => op >= base.op);
  const dropLogs = (): void => {
    range.logs = range.logs.filter((log) => log.end.op > base.op || log === range.logs.at(-1));
    writer.save();
    writer.removeUnlisted();
  };
  dropLogs();
  if (firstLog(range) === writer.log && writer.log.after.op < base.op) {
    writer.startFile();
    dropLogs();
  }
  if (firstLog(range).after.op < base.op) {
    const tail = await copyTail(writer, files, firstLog(range), markOf(base));
    range.logs[0] = tail;
    dropLogs();
  }
  return dropsBase;
}
