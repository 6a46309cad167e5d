import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '@kimberlite/base';
import { pollUntil, reportOf, syncPath } from '@kimberlite/tooling';
import type { ArchiveFiles } from '../archive/archive-files.ts';
import { type Archive, coveredTo, openArchive, timeText } from '../archive/archive.ts';
import {
  type Catalog,
  filesOfBases,
  firstLog,
  hasBase,
  lastLog,
  lastRange,
  logFileName,
  type Range,
} from '../archive/catalog.ts';
import type { Destination } from './destination.ts';
import { openStore } from '../objects/location.ts';
import { isStoreProblem, sliced, UnreadableObject } from '../objects/object-store.ts';
import { findStored } from './rebuild-catalog.ts';
import { keptPathOf, removeArchive, setAsideIn } from './spool-files.ts';
import type { Spool } from './spool.ts';
import { objectsOf, randomName, StoreWriter } from './store-writer.ts';
import { type Files, readHead, readStored, splitCatalog } from './stored-catalog.ts';
import { storedFiles } from './stored-files.ts';
import { type Contents, findLead, unsentRanges } from './unsent-ops.ts';

/**
 * Before ops that were never uploaded are saved as a local backup, wait this long for the store's current writer to
 * fetch them from the cluster, which makes that backup unnecessary.
 */
const catchUpMsMax = 5000;
const pollMs = 250;
/**
 * The first pause between attempts to save ops that were never uploaded. It doubles up to `retryMsMax`, because each
 * attempt may download a base.
 */
const retryMsMin = 1000;
const retryMsMax = 3_600_000;

const lastOpOf = (catalog: Catalog): number => lastLog(lastRange(catalog)).end.op;

interface Compared {
  readonly stored: Contents | null;
  readonly unsent: readonly Range[];
}

async function compare({ store }: Destination, spool: Archive, signal: AbortSignal): Promise<Compared> {
  const read = async (): Promise<Contents | null> => {
    const found = await findStored(store, signal);
    return found?.catalog ? { catalog: found.catalog, files: storedFiles(store, found.files, signal) } : null;
  };
  const isBehind = (stored: Contents | null): boolean =>
    stored !== null && lastOpOf(stored.catalog) < lastOpOf(spool.catalog);
  const stored = await pollUntil(read, (each) => !isBehind(each), { timeoutMs: catchUpMsMax, everyMs: pollMs, signal });
  return { stored, unsent: await unsentRanges(spool, stored) };
}

/** Writes the unsent ranges to an empty directory, with what a restore of them needs from the store. */
async function writeBackup(
  path: string,
  { access }: Destination,
  { spool, stored, unsent }: Compared & { readonly spool: Archive },
  signal: AbortSignal,
): Promise<void> {
  const store = await openStore(path, access);
  const { writer } = await StoreWriter.claim(store, { writer: randomName(), accept: randomName }, signal);
  const files: Files = {};
  // Damage is copied too, because the ops before it can be restored, and `verify` reports it.
  const copy = async (from: ArchiveFiles, { bases, logs }: Pick<Range, 'bases' | 'logs'>): Promise<void> => {
    const put = async (source: ArchiveFiles, file: string, bytesMax: number): Promise<void> => {
      const size = await source.size(file);
      if (size === undefined) throw new UnreadableObject(file, 'ENOENT');
      const bytes = Math.min(bytesMax, size);
      const object = await writer.put(file, sliced(source.read(file, 0), 0, bytes), signal, bytes);
      files[file] = [{ object, bytes, level: 0 }];
    };
    for (const [file, bytes] of filesOfBases(bases)) {
      if (file in files) continue;
      // A base in the spool may share packs that only the store has.
      await put(stored !== null && (await from.size(file)) === undefined ? stored.files : from, file, bytes);
    }
    for (const log of logs) await put(from, logFileName(log), log.bytes);
  };
  const ranges: Range[] = [];
  for (const range of unsent) {
    const lead = stored && (await findLead(spool, range, stored.catalog));
    const [bases, logs] = lead === null ? [[], []] : [[lead.base], [...lead.logs]];
    if (stored !== null) await copy(stored.files, { bases, logs });
    await copy(spool.files, range);
    ranges.push({ ...range, bases: [...bases, ...range.bases], logs: [...logs, ...range.logs] });
  }
  const { index: text, tail } = splitCatalog({ ...spool.catalog, ranges }, files);
  const index = await writer.put('index', [Buffer.from(text)], signal);
  const content = { type: 'archive', index, tail } as const;
  await writer.publish({ content, activeAtMs: null }, () => [index, ...objectsOf(files)], signal);
}

function describeKept(range: Range): string {
  const [first = firstLog(range).after] = range.bases;
  const from = first.op === 0 ? "the cluster's start" : timeText(first.timestamp);
  const ops = `ops ${first.op} to ${lastLog(range).end.op} (${from} to ${timeText(coveredTo(range))})`;
  return hasBase(range) ? ops : `${ops}, which cannot be restored because the store has no base for them`;
}

/**
 * Saves a spool that was never uploaded as a local backup. The backup appears by a rename, and the spool is deleted
 * only after that, so a crash at any point repeats the work.
 */
async function keepOne(destination: Destination, path: string, signal: AbortSignal, isRoutine: boolean): Promise<void> {
  const { store, spoolPath, access, warn } = destination;
  const kept = keptPathOf(spoolPath, path);
  const unfinished = join(path, 'unfinished-copy');
  if (!existsSync(kept)) {
    const spool = await openArchive(path, access.keys);
    const compared = await compare(destination, spool, signal);
    if (compared.unsent.length === 0) {
      if (!isRoutine) warn(`${store.location} already holds the ops of the displaced spool, so the spool is deleted.`);
      return removeArchive(spoolPath, path);
    }
    rmSync(unfinished, { recursive: true, force: true });
    mkdirSync(unfinished, { mode: 0o700 });
    try {
      await writeBackup(unfinished, destination, { spool, ...compared }, signal);
      renameSync(unfinished, kept);
    } finally {
      rmSync(unfinished, { recursive: true, force: true });
    }
  }
  syncPath(dirname(kept));
  const ranges = (await readStored(await openStore(kept, access), signal))?.catalog?.ranges;
  if (ranges === undefined) throw new Error(`${kept} exists, but holds no backup.`);
  warn(
    `The spool had ops that ${store.location} lacks. They are kept in the backup ${kept}, which holds ` +
      `${ranges.map(describeKept).join('; ')}. Check it with \`kimberlite verify\`, and move it to a safe place.`,
  );
  removeArchive(spoolPath, path);
}

/**
 * Turns each spool that was set aside into a backup beside the spool, unless the store holds its ops. A failure is a
 * warning, and leaves that spool for the next call. With `isRoutine`, deleting a needless spool draws no warning.
 */
export async function keepUnsent(
  destination: Destination,
  signal: AbortSignal,
  { isRoutine = false } = {},
): Promise<void> {
  const { store, spoolPath, warn } = destination;
  for (const path of setAsideIn(spoolPath)) {
    await keepOne(destination, path, signal, isRoutine).catch((error) => {
      const reason = signal.aborted ? 'interrupted' : reportOf(error).message.split('\n')[0]?.replace(/\.$/, '');
      warn(
        `${path} may hold ops that ${store.location} lacks, and is not a backup yet: ${reason}. The next \`kimberlite backup\` ` +
          'to this location with this --spool-dir tries again. Without --follow, it displaces no archiver.',
      );
    });
  }
}

async function hasPassed({ store, access }: Destination, path: string, signal: AbortSignal): Promise<boolean> {
  const content = (await readHead(store, signal))?.head.content;
  const { catalog } = await openArchive(path, access.keys);
  return content?.type === 'archive' && content.tail.log.end.op >= lastOpOf(catalog);
}

/**
 * Runs `keepUnsent` only once the store's log has reached the end of the spools that were set aside. The next archiver
 * nearly always fetches their ops again, so running sooner would leave an unnecessary backup on a node's disk.
 */
export async function keepUnsentOncePassed(destination: Destination, signal: AbortSignal): Promise<never> {
  for (let rounds = 0; ; await sleep(backoffMs(retryMsMin, rounds, { maxMs: retryMsMax }), undefined, { signal })) {
    const paths = setAsideIn(destination.spoolPath);
    rounds = paths.length === 0 ? 0 : rounds + 1;
    // Count a spool that cannot be read as passed, so that `keepUnsent` runs and reports it.
    const passed = paths.map((path) => hasPassed(destination, path, signal).catch((error) => !isStoreProblem(error)));
    if ((await Promise.all(passed)).every(Boolean) && !signal.aborted)
      await keepUnsent(destination, signal, { isRoutine: true });
  }
}

/** Runs `keepUnsent` once the store has an archive, whose base the copy may need, unless `skip` aborts before that. */
export async function keepUnsentOnceStored(spool: Spool, skip: AbortSignal, signal: AbortSignal): Promise<void> {
  while (spool.storedOp === null && !skip.aborted) await sleep(pollMs, undefined, { signal: skip }).catch(() => {});
  if (!skip.aborted) await keepUnsent(spool.destination, signal);
}
