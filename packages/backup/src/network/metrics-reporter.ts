import type { backupProtocol } from '@kimberlite/node';
import { pollUntil } from '@kimberlite/tooling';
import type { ArchiveWriter } from './archive-writer.ts';
import { hasBase } from '../archive/catalog.ts';
import { SourceError, sendReport } from './node-requests.ts';
import { findKept } from '../store/spool-files.ts';
import { takenOver } from '../store/store-writer.ts';
import type { ReplacementWatch } from './replacement-watch.ts';
import { verificationReport } from './scheduled-verification.ts';
import type { Sources } from './sources.ts';

/** The interval between reports. It is long because each report adds a line to a node's audit log. */
export const reportEveryMs = 30_000;
const pollMs = 250;
/** Under load, the archiver also reports after this much log, so that the nodes hold only a file or two for it. */
const reportEvery = { ops: 8192, bytes: 33_554_432 } as const;
/** How long an archiver that is ending waits for a node. */
export const lastReportMsMax = 1000;

interface Success {
  /** When the newest base was verified, on the wall clock. */
  readonly verifiedAtMs: number | undefined;
  /** When the archive last had the whole committed log, on the monotonic clock. */
  readonly currentAtMs: number | null;
  readonly appendedBytes: number;
}

/** What each of an archiver's reports repeats. */
type Identity = backupProtocol.ArchiveName &
  Pick<backupProtocol.Report, 'archiver' | 'store' | 'generation' | 'uploadEveryMs'>;

/**
 * Reports an archive's progress and gaps to every reachable node. A node shows them in its metrics, and keeps the part
 * of its log that has not been archived yet.
 */
export class MetricsReporter {
  /** Why the last attempt at each task failed. */
  readonly problems: { base?: string | undefined; verification?: string | undefined } = {};
  private readonly writer: ArchiveWriter;
  private readonly sources: Sources;
  private readonly name: Identity | undefined;
  private readonly replacement: ReplacementWatch | undefined;
  private isDisplaced = false;
  private currentAtMs: number | null = null;
  private stored: Success = { verifiedAtMs: undefined, currentAtMs: null, appendedBytes: 0 };
  private sending: Promise<void> = Promise.resolve();
  private gaps = 0;
  /** For each replica, how many of the archive's gaps it has already counted. */
  private readonly counted = new Map<number, number>();

  /**
   * `name` identifies the archive for which the nodes must keep their log. A one-off backup omits it, because it will
   * not need later ops.
   */
  constructor(writer: ArchiveWriter, sources: Sources, name?: Identity, replacement?: ReplacementWatch) {
    this.replacement = replacement;
    this.name = name;
    this.writer = writer;
    this.sources = sources;
  }

  /**
   * Records that the archive has caught up, unless its newest ops cannot be restored: they have no base, or a
   * verification has failed.
   */
  noteCurrent(): void {
    if (hasBase(this.writer.range) && !this.writer.catalog.isUnverified) this.currentAtMs = performance.now();
  }

  noteGap(): void {
    this.gaps += 1;
  }

  localSuccess(): Success {
    const verifiedAtMs = this.writer.catalog.ranges.findLast(hasBase)?.bases.at(-1)?.verifiedAtMs;
    return { verifiedAtMs, currentAtMs: this.currentAtMs, appendedBytes: this.writer.appendedBytes };
  }

  /** Records that everything which the spool held at the time of this `localSuccess` has reached the store. */
  noteStored(success: Success): void {
    this.stored = success;
  }

  /** The size of the log that awaits its upload. */
  get unsentBytes(): number {
    return this.writer.appendedBytes - this.success.appendedBytes;
  }

  /** The latest success. With a store, data counts only once it has been uploaded from the spool. */
  private get success(): Success {
    return this.writer.spool === undefined ? this.localSuccess() : this.stored;
  }

  /**
   * The last op that would survive the loss of this host's spool. Null until the archive is usable and the cluster has
   * continued it. After a failed start or with wrong endpoints, the nodes therefore do not begin to keep their log for
   * this archive.
   */
  private get storedOp(): number | null {
    const { isRestorable, isContinued, spool, log } = this.writer;
    if (!isRestorable || !isContinued || spool?.storedOp === null) return null;
    return Math.min(log.end.op, spool?.storedOp ?? Infinity);
  }

  /**
   * Sends a report to every reachable node, without retrying: a node that misses it gets the next. Reports are sent one
   * at a time, so that no node counts a gap twice.
   */
  send(isLast = false): Promise<void> {
    this.sending = this.sending.then(() => this.sendNow(isLast));
    return this.sending;
  }

  private async sendNow(isLast: boolean): Promise<void> {
    const { gaps, name, storedOp: op } = this;
    const problem = this.problems.base ?? this.problems.verification;
    const unsent = this.writer.spool && findKept(this.writer.spool.destination.spoolPath);
    const archiver = name && { stopped: Number(isLast), problem, unsent, ...this.replacement?.report, ...name };
    const hold = name !== undefined && op !== null && { op, ...verificationReport(this.writer.catalog, Date.now()) };
    const { verifiedAtMs, currentAtMs } = this.success;
    const ages = {
      ...(verifiedAtMs !== undefined && { backupAgeMs: Math.max(0, Date.now() - verifiedAtMs) }),
      ...(currentAtMs !== null && { archiveAgeMs: Math.round(performance.now() - currentAtMs) }),
    };
    const reports = this.sources.nodes.map(async (node) => {
      try {
        const report = { gaps: gaps - (this.counted.get(node.replica) ?? 0), ...ages, ...archiver, ...hold };
        if (await sendReport(node, report, isLast ? lastReportMsMax : undefined)) this.isDisplaced = true;
        this.counted.set(node.replica, gaps);
      } catch (error) {
        if (!(error instanceof SourceError)) throw error;
      }
    });
    await Promise.all(reports);
  }

  /** Reports a change at once, and otherwise periodically. */
  async run(signal: AbortSignal): Promise<never> {
    const news = (): string => {
      const { verifiedAtMs, currentAtMs, appendedBytes } = this.success;
      const steps = [(this.storedOp ?? -1) / reportEvery.ops, appendedBytes / reportEvery.bytes].map(Math.floor);
      const upkeep = [this.writer.catalog.verification?.last?.atMs, this.problems.base, this.problems.verification];
      return [
        this.gaps,
        verifiedAtMs,
        currentAtMs === null,
        this.replacement?.report.replacedBy,
        ...steps,
        ...upkeep,
      ].join();
    };
    for (;;) {
      const sent = news();
      await this.send();
      // Stop if a node has answered that another archiver has taken over. An archiver that cannot reach the store has
      // no other way to learn that.
      if (this.isDisplaced) throw takenOver(this.name?.location ?? this.writer.path);
      await pollUntil(news, (latest) => latest !== sent, { timeoutMs: reportEveryMs, everyMs: pollMs, signal });
      await this.sources.refresh();
    }
  }
}
