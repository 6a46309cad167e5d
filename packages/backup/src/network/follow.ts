import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type backupProtocol, nodeHasher } from '@kimberlite/node';
import { CliFailure, fail, reportOf } from '@kimberlite/tooling';
import { ArchiveDamage } from '../archive/archive-files.ts';
import { expectMachineOf, type RangeRow, rangeRows, timeText } from '../archive/archive.ts';
import { hasBase, hasCatalog, lastLog, type LogFile, logFileName, type State } from '../archive/catalog.ts';
import { isUrl } from '../objects/location.ts';
import { failedWith, isStoreProblem } from '../objects/object-store.ts';
import { isDiskFull, Workspace } from '../segments/workspace.ts';
import { cleanStore, tryToClean } from '../store/clean-store.ts';
import { whileDiskAllows, withinDiskShare } from '../store/disk-share.ts';
import type { Turn } from '../store/lease.ts';
import type { Spool } from '../store/spool.ts';
import { firstOf } from '../store/tasks.ts';
import { ArchiveWriter } from './archive-writer.ts';
import { fetchBase, type FetchedBase, verifyBase } from './fetch-base.ts';
import { doubtAbout, type Fetching, fetchLog, offerFrom } from './fetch-log.ts';
import { holdLease } from './hold-lease.ts';
import { MetricsReporter } from './metrics-reporter.ts';
import type { ReplacementWatch } from './replacement-watch.ts';
import { prune } from './retention.ts';
import { describeProblems, isVerificationDue, schedule, verifyNext } from './scheduled-verification.ts';
import { Sources } from './sources.ts';
import { archivedBy, type BackupOptions, createArchive, explainUnverified, giveUpWhenStuck } from './take-backup.ts';

const dayMs = 86_400_000;
const retainMsDefault = 7 * dayMs;
export const uploadEveryMsDefault = 1000;
const pruneEveryMsMax = 600_000;
/** The longest pause before a base that has failed is downloaded again. */
const baseRetryMsMax = 60_000;
const baseRetryMs = ({ baseEveryMs }: Following): number => Math.min(baseEveryMs, baseRetryMsMax);
/** The pause after the disk was full. It is long, because the next attempt downloads as much again. */
const diskRetryMs = 600_000;
/**
 * How long a starting archiver waits for its first pruning, which needs the current time from a node. The wait is
 * short, because fetching the log matters more.
 */
const firstPruneWaitMs = 2000;
const pollMs = 250;
/** An outage is reported once it outlasts a failover, and then periodically. */
const stuckWarningAfterMs = 5000;
const stuckWarningEveryMs = 60_000;

export type FollowEvent =
  | { readonly event: 'following'; readonly cluster: string; readonly op: number; readonly retainMs: number }
  /** A base was verified by a replay up to this state. */
  | ({ readonly event: 'base'; readonly baseOp: number } & State)
  /** A scheduled verification has found no damage. */
  | { readonly event: 'verified' }
  /** Another archiver writes the archive. */
  | { readonly event: 'standby'; readonly archiver: string | null }
  | { readonly event: 'pruned'; readonly ranges: readonly RangeRow[] }
  | { readonly event: 'gap'; readonly afterOp: number; readonly beforeOp: number; readonly message: string }
  | { readonly event: 'problem'; readonly message: string };

export interface FollowOptions extends BackupOptions {
  /** How far back the archive must stay restorable. @default the archive's retention, else a week */
  readonly retainMs: number | undefined;
  /** How often a base backup is taken. @default a day, or the retention if that is shorter */
  readonly baseEveryMs: number | undefined;
  /** How often changes go from a spool to its store. @default a second */
  readonly uploadEveryMs?: number | undefined;
  /** How often the whole archive is verified. @default never */
  readonly verifyEveryMs?: number | undefined;
  /** Names this archiver in the nodes' status. @default the host's name */
  readonly name?: string | undefined;
  /** Set if this archiver holds the store's lease. */
  readonly turn?: Turn | undefined;
  readonly replacement?: ReplacementWatch;
  readonly onEvent: (event: FollowEvent) => void;
}

interface Following extends Fetching, FollowOptions {
  readonly retainMs: number;
  readonly baseEveryMs: number;
  readonly metrics: MetricsReporter;
}

/**
 * Whether a read failed because of the store or the key. Such a failure does not mean that the archive's files are
 * damaged.
 */
const isUnreadable = (error: unknown): error is CliFailure => isStoreProblem(error) || failedWith(error, 'WrongKey');

/** The result of taking a base backup. If a damaged log file caused the failure, `damaged` is that file. */
type BaseOutcome =
  { readonly ok: true } | { readonly ok: false; readonly damaged?: LogFile | undefined; readonly retryMs?: number };

function reportProblem({ metrics, onEvent }: Following, task: 'base' | 'verification', message: string): void {
  metrics.problems[task] = message;
  onEvent({ event: 'problem', message });
}

async function takeBase(following: Following): Promise<BaseOutcome> {
  const { writer, spool, metrics, machine, signal, onEvent } = following;
  let fetched: FetchedBase | undefined;
  const workspace = new Workspace(writer.path);
  try {
    fetched = await fetchBase(following, workspace);
    for (const damage of fetched.packs.damage.values())
      onEvent({
        event: 'problem',
        message: `${damage.describe()}. The new base does not use this file, but earlier ones do.`,
      });
    const state = await verifyBase(following, fetched, machine).catch(explainUnverified);
    if (spool !== undefined) await shipArchive({ writer, spool, metrics }, signal);
    metrics.problems.base = undefined;
    // Report first, so that the nodes are holding their log for this archive by the time of the first `base` event.
    await metrics.send();
    onEvent({ event: 'base', baseOp: fetched.offer.start.op, ...state });
    return { ok: true };
  } catch (error) {
    if (fetched !== undefined && !signal.aborted && !isUnreadable(error)) writer.noteUnverified();
    // Carry on after a failed base if the archive has an earlier one, because its log is still worth extending.
    if (!(error instanceof CliFailure) || error.report.code !== 'BackupFailed' || !writer.isRestorable) throw error;
    reportProblem(following, 'base', `A new base failed. ${error.message}`);
    return { ok: false, damaged: fetched && (await writer.findDamagedLog(fetched.offer.start.op, signal)) };
  } finally {
    await workspace.close();
  }
}

/**
 * Takes a base backup. If the store is unreadable or disk space is low, reports that and fails so that it is retried
 * later.
 */
async function tryBase(following: Following): Promise<BaseOutcome> {
  const { writer, spool, signal } = following;
  try {
    return await withinDiskShare(spool?.destination, signal, (stop) => takeBase({ ...following, signal: stop }));
  } catch (error) {
    const isDiskLow = failedWith(error, 'DiskLow');
    if (!isDiskLow && !isUnreadable(error)) throw error;
    reportProblem(following, 'base', `A new base has to wait. ${reportOf(error).message}`);
    if (!isDiskLow) return { ok: false };
    writer.save();
    writer.removeUnlisted();
    return { ok: false, retryMs: diskRetryMs };
  }
}

/** Takes a step of the scheduled verification if one is due. Returns how long the next must wait. */
async function tryVerifying(following: Following): Promise<number> {
  const { writer, spool, metrics, signal, onEvent } = following;
  const state = writer.catalog.verification;
  if (state === undefined || !hasBase(writer.range) || !isVerificationDue(writer.catalog, Date.now())) return 0;
  // Interrupt the verification if a gap appears. A new base is more urgent, because nothing after the gap can be
  // restored without one.
  const untilGap = async (stop: AbortSignal): Promise<null> => {
    while (hasBase(writer.range)) await sleep(pollMs, undefined, { signal: stop });
    return null;
  };
  const step = (stop: AbortSignal) => verifyNext({ ...following, signal: stop }, state);
  try {
    const problems = await withinDiskShare(spool?.destination, signal, (stop) => firstOf(stop, [step, untilGap]));
    metrics.problems.verification = undefined;
    if (problems?.length === 0) onEvent({ event: 'verified' });
    else if (problems !== null)
      onEvent({ event: 'problem', message: `The archive is damaged. ${describeProblems(problems)}.` });
    return 0;
  } catch (error) {
    if (!(error instanceof CliFailure) || failedWith(error, 'TakenOver', 'SpoolDamaged')) throw error;
    reportProblem(following, 'verification', `The verification has to wait. ${error.message}`);
    return Math.min(state.everyMs, failedWith(error, 'StoreUnavailable') ? baseRetryMsMax : diskRetryMs);
  }
}

/**
 * Prunes the archive to its retention. It first needs the time from a healthy node with the same history, so that no
 * outage, wrong clock or new cluster deletes what a restore needs.
 */
async function applyRetention(following: Following): Promise<void> {
  const { writer, retainMs, signal, onEvent } = following;
  const offer = await offerFrom(following, 0);
  if (!writer.isContinued && doubtAbout(writer.catalog, offer) !== null) return;
  try {
    const isPruned = await prune(writer, (Math.min(offer.nowMs, Date.now()) - retainMs) * 1000, signal);
    if (isPruned) await writer.spool?.ship(writer.catalog, signal);
    if (isPruned) onEvent({ event: 'pruned', ranges: rangeRows(writer.catalog) });
  } catch (error) {
    if (isUnreadable(error)) return onEvent({ event: 'problem', message: `Pruning has to wait. ${error.message}` });
    if (!(error instanceof ArchiveDamage)) throw error;
    onEvent({ event: 'problem', message: `Pruning stopped at a damaged file. ${error.describe()}.` });
  }
}

/**
 * Takes a base when one is due, prunes and verifies. One task does all three, so that no file is pruned while it is
 * verified. Returns only when it finds a damaged log file.
 */
async function maintain(following: Following, waitMs: number): Promise<LogFile> {
  const { writer, signal, baseEveryMs } = following;
  let verifyAtMs = 0;
  const pruneEveryMs = Math.min(baseEveryMs, pruneEveryMsMax);
  let pruneAtMs = performance.now() + pruneEveryMs;
  await sleep(waitMs, undefined, { signal });
  for (;;) {
    // Take the absolute difference, because the clock may have been set back.
    const ageMs = Math.abs(Date.now() - (writer.range.bases.at(-1)?.verifiedAtMs ?? -Infinity));
    const isDue = writer.catalog.isUnverified || ageMs >= baseEveryMs;
    const outcome = isDue ? await tryBase(following) : null;
    if (outcome?.ok === false && outcome.damaged !== undefined) return outcome.damaged;
    if (isDue || performance.now() >= pruneAtMs) {
      await applyRetention(following);
      pruneAtMs = performance.now() + pruneEveryMs;
    }
    if (!writer.catalog.isUnverified && performance.now() >= verifyAtMs)
      verifyAtMs = (await tryVerifying(following)) + performance.now();
    await sleep(outcome?.ok === false ? (outcome.retryMs ?? baseRetryMs(following)) : pollMs, undefined, { signal });
  }
}

function gapEvent(last: backupProtocol.OpMark, next: backupProtocol.OpMark, why: 'trimmed' | 'damaged'): FollowEvent {
  const ops = `ops ${last.op + 1} to ${next.op}`;
  const cause = why === 'trimmed' ? `the cluster trimmed ${ops} before they were fetched` : `damage has cost it ${ops}`;
  const message =
    `Gap in the archive: ${cause}. ` +
    `No restore can reach a state after op ${last.op} and before ${timeText(next.timestamp)}. Continuing from a new base.`;
  return { event: 'gap', afterOp: last.op, beforeOp: next.op, message };
}

async function openForFollowing(options: FollowOptions): Promise<Pick<Fetching, 'writer' | 'sources'>> {
  const { path, spool, endpoints, machine, onEvent } = options;
  const warn = (message: string): void => onEvent({ event: 'problem', message });
  let writer = hasCatalog(path) ? await ArchiveWriter.resume(path, warn, spool) : null;
  let warnedAtMs = Number.NEGATIVE_INFINITY;
  const onStuck = (reasons: string, forMs: number): void => {
    if (writer?.isRestorable !== true) return giveUpWhenStuck(reasons, forMs);
    if (forMs < stuckWarningAfterMs || performance.now() - warnedAtMs < stuckWarningEveryMs) return;
    warnedAtMs = performance.now();
    warn(`No node has served the archive for ${Math.round(forMs / 1000)} s; still trying.\n${reasons}`);
  };
  const onShorterLog = (): void => writer?.noteHistory('other');
  const sources = new Sources({ endpoints, archived: () => archivedBy(writer), onShorterLog, onStuck });
  if (writer === null) writer = await createArchive(options, sources);
  else {
    expectMachineOf(path, writer.catalog.origin, machine);
    await sources.refresh();
  }
  return { writer, sources };
}

/** Runs the archiver's tasks. They stop while a damaged log file is cut back. */
async function extend(following: Following): Promise<never> {
  const { writer, metrics, spool, turn, signal, onEvent, uploadEveryMs = uploadEveryMsDefault } = following;
  const storeTasks: ((stop: AbortSignal) => Promise<never>)[] =
    spool === undefined
      ? []
      : [(stop) => keepShipping({ writer, spool, metrics }, uploadEveryMs, stop), (stop) => cleanStore(spool, stop)];
  if (spool !== undefined && turn !== undefined) storeTasks.push((stop) => holdLease(writer, spool, turn, stop));
  const onGap = (
    last: backupProtocol.OpMark,
    next: backupProtocol.OpMark,
    why: 'trimmed' | 'damaged' = 'trimmed',
  ): void => {
    if (!writer.isRestorable) return;
    metrics.noteGap();
    onEvent(gapEvent(last, next, why));
  };
  const fetch = (stop: AbortSignal): Promise<never> =>
    fetchLog({ ...following, signal: stop }, { onCurrent: () => metrics.noteCurrent(), onGap });
  let [waitMs, rewoundAtMs] = [0, Number.NEGATIVE_INFINITY];
  for (;;) {
    const damaged = await firstOf(signal, [
      (stop) => whileDiskAllows(spool?.destination, () => metrics.unsentBytes, stop, fetch),
      (stop) => maintain({ ...following, signal: stop }, waitMs),
      (stop) => metrics.run(stop),
      ...storeTasks,
    ]);
    const { range } = writer;
    // Do not repair the damaged file if a gap has begun a new range meanwhile, because that range does not need the
    // file.
    if (!range.logs.includes(damaged)) continue;
    await writer.rewind(damaged, signal);
    const message = `${logFileName(damaged)} is damaged. Fetching the log after op ${writer.log.end.op} again, if the cluster still has it.`;
    onEvent({ event: 'problem', message });
    if (writer.range !== range) onGap(lastLog(range).end, writer.log.end, 'damaged');
    // If the last rewind was recent, wait before taking the next base. A disk that keeps damaging files would otherwise
    // cause one download after another.
    waitMs = performance.now() - rewoundAtMs < baseRetryMsMax ? baseRetryMs(following) : 0;
    rewoundAtMs = performance.now();
  }
}

/**
 * The name under which the nodes know this archive. The catalog keeps the id, wherever the archive goes. A new id
 * follows from the location, so an archive that is begun again, or whose catalog is rebuilt, replaces its predecessor
 * on the nodes.
 */
function nameOf({ catalog, path, spool }: ArchiveWriter): backupProtocol.ArchiveName {
  const location = spool?.destination.store.location ?? path;
  const env = spool?.destination.access.env ?? {};
  const server = isUrl(location) ? (env['AWS_ENDPOINT_URL_S3'] ?? env['AWS_ENDPOINT_URL']) : hostname();
  catalog.id ??= nodeHasher(Buffer.from(JSON.stringify([server, location]))).slice(0, 16);
  return { id: catalog.id, location };
}

/** Extends an archive, or begins one, until the signal aborts or an error ends it. */
export async function follow(options: FollowOptions): Promise<never> {
  const { spool, turn, signal, onEvent, name: archiver = hostname() } = options;
  const { writer, sources } = await openForFollowing(options);
  const retainMs = options.retainMs ?? writer.catalog.retainMs ?? retainMsDefault;
  const baseEveryMs = options.baseEveryMs ?? Math.min(dayMs, retainMs);
  const uploadEveryMs = Math.round(options.uploadEveryMs ?? uploadEveryMsDefault);
  const term = turn && (await spool?.writer(signal))?.term;
  const identity = { archiver, uploadEveryMs, ...term, ...nameOf(writer) };
  const metrics = new MetricsReporter(writer, sources, identity, options.replacement);
  const following = { ...options, writer, sources, metrics, retainMs, baseEveryMs };
  writer.catalog.retainMs = retainMs;
  schedule(writer.catalog, options.verifyEveryMs, Date.now());
  try {
    // Prune before the first append, so that a restart with a shorter retention can free a full disk.
    await firstOf(signal, [
      (stop) => applyRetention({ ...following, signal: stop }),
      (stop) => sleep(firstPruneWaitMs, undefined, { signal: stop }),
    ]);
    onEvent({ event: 'following', cluster: writer.catalog.origin.cluster, op: writer.log.end.op, retainMs });
    return await extend(following);
  } catch (error) {
    if (signal.aborted) writer.save();
    if (spool === undefined || !writer.isRestorable || failedWith(error, 'TakenOver', 'SpoolDamaged')) throw error;
    // If the disk is full, the last upload runs without its usual timeout, because only that upload can free the spool.
    const isFull = isDiskFull(error);
    if (isFull) onEvent({ event: 'problem', message: 'The disk is full. Ending once the spool is uploaded.' });
    // A failure of this upload must not replace the original error.
    await shipRest(writer, spool, isFull ? signal : undefined).catch((later) => {
      if (signal.aborted) throw later;
      onEvent({ event: 'problem', message: reportOf(later).message });
    });
    throw error;
  } finally {
    if (signal.aborted) await metrics.send(true);
  }
}

const shipPollMs = 50;
/** An idle archive is still written this often, to record that it is complete and to notice a failed store. */
export const idleEveryMs = 30_000;
/** How long an archiver that is ending waits for the store. Kubernetes allows 30 seconds. */
const lastUploadMsMax = 20_000;

interface Shipping {
  readonly writer: ArchiveWriter;
  readonly spool: Spool;
  readonly metrics: MetricsReporter;
}

/**
 * Uploads the archive, and then records in the metrics that everything archived before the upload has reached the
 * store.
 */
async function shipArchive({ writer, spool, metrics }: Shipping, signal: AbortSignal): Promise<void> {
  const success = metrics.localSuccess();
  await spool.ship(writer.catalog, signal);
  metrics.noteStored(success);
}

/** Uploads each change, at most once per `uploadEveryMs`. */
async function keepShipping(shipping: Shipping, uploadEveryMs: number, signal: AbortSignal): Promise<never> {
  const { writer, metrics } = shipping;
  const news = (): string => {
    const { ranges, ...settings } = writer.catalog;
    const { verifiedAtMs, currentAtMs } = metrics.localSuccess();
    const { end, state } = writer.log;
    return JSON.stringify([settings, ranges.length, end.op, state?.op, verifiedAtMs, currentAtMs === null]);
  };
  for (;;) {
    const [shipped, startMs] = [news(), performance.now()];
    await shipArchive(shipping, signal);
    const isDue = (sinceMs: number): boolean =>
      sinceMs >= uploadEveryMs && (sinceMs >= idleEveryMs || news() !== shipped);
    while (!isDue(performance.now() - startMs)) await sleep(shipPollMs, undefined, { signal });
  }
}

/** Uploads what remains in the spool when the archiver is about to exit. */
async function shipRest(
  { catalog, log }: ArchiveWriter,
  spool: Spool,
  signal = AbortSignal.timeout(lastUploadMsMax),
): Promise<void> {
  const { store, spoolPath, warn } = spool.destination;
  try {
    await spool.ship(catalog, signal, { isLast: true });
    await tryToClean(async () => (await spool.writer(signal)).removeGarbage(signal), warn);
  } catch (error) {
    if (!signal.aborted) throw error;
    if (spool.storedOp === log.end.op) return;
    throw fail(
      'StoreUnavailable',
      `${store.location} may lack ops up to op ${log.end.op}. They remain in ${spoolPath}.`,
      'Start the archiver again with the same --spool-dir to upload them.',
    );
  }
}
