import { setTimeout as sleep } from 'node:timers/promises';
import type { ArchiveWriter } from './archive-writer.ts';
import { hasBase } from '../archive/catalog.ts';
import { SourceError, sendReport } from './node-requests.ts';
import type { Sources } from './sources.ts';

/** Each report is a line in a node's audit log. */
const reportEveryMs = 30_000;
const pollMs = 250;

interface Success {
  /** When the newest base was verified, on the wall clock. */
  readonly verifiedAtMs: number | undefined;
  /** When the archive last had the whole committed log, on the monotonic clock. */
  readonly currentAtMs: number | null;
}

/** Reports an archive's successes and gaps to every reachable node, for its metrics. */
export class MetricsReporter {
  private readonly writer: ArchiveWriter;
  private readonly sources: Sources;
  private currentAtMs: number | null = null;
  private stored: Success = { verifiedAtMs: undefined, currentAtMs: null };
  private gaps = 0;
  /** By replica, how many of the gaps it has counted. */
  private readonly counted = new Map<number, number>();

  constructor(writer: ArchiveWriter, sources: Sources) {
    this.writer = writer;
    this.sources = sources;
  }

  /** Ops that cannot be restored are no success: those without a base, and all after a failed verification. */
  noteCurrent(): void {
    if (hasBase(this.writer.range) && !this.writer.catalog.isUnverified) this.currentAtMs = performance.now();
  }

  noteGap(): void {
    this.gaps += 1;
  }

  localSuccess(): Success {
    const verifiedAtMs = this.writer.catalog.ranges.findLast(hasBase)?.bases.at(-1)?.verifiedAtMs;
    return { verifiedAtMs, currentAtMs: this.currentAtMs };
  }

  /** The store has all that the spool had at the time of this `localSuccess`. */
  noteStored(success: Success): void {
    this.stored = success;
  }

  /** What is only in a spool is no success. */
  private get success(): Success {
    return this.writer.spool === undefined ? this.localSuccess() : this.stored;
  }

  /** A node that misses a report gets the next. */
  async send(): Promise<void> {
    const { gaps } = this;
    const { verifiedAtMs, currentAtMs } = this.success;
    const ages = {
      ...(verifiedAtMs !== undefined && { backupAgeMs: Math.max(0, Date.now() - verifiedAtMs) }),
      ...(currentAtMs !== null && { archiveAgeMs: Math.round(performance.now() - currentAtMs) }),
    };
    const reports = this.sources.nodes.map(async (node) => {
      try {
        await sendReport(node, { gaps: gaps - (this.counted.get(node.replica) ?? 0), ...ages });
        this.counted.set(node.replica, gaps);
      } catch (error) {
        if (!(error instanceof SourceError)) throw error;
      }
    });
    await Promise.all(reports);
  }

  /** Reports a change at once, and otherwise periodically. */
  async run(signal: AbortSignal): Promise<never> {
    const news = (): string => `${this.gaps} ${this.success.verifiedAtMs} ${this.success.currentAtMs === null}`;
    for (;;) {
      const sent = news();
      await this.send();
      const dueMs = performance.now() + reportEveryMs;
      while (news() === sent && performance.now() < dueMs) await sleep(pollMs, undefined, { signal });
      await this.sources.refresh();
    }
  }
}
