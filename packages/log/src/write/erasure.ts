import { type Checksum, ok, type Op, pipelineMax, type Prepare } from '@kimberlite/base';
import { together } from '../completion.ts';
import { recordBytes } from '../format/layout.ts';
import { isErasedBy, type OpInView } from './log-file-ages.ts';
import type { Trimming, TrimmingOptions } from './trimming.ts';

/** Prepares copied at once. Bounds the memory, and the delay of other appends. */
const relocatedAtOnceMax = 8;

export interface ErasureOptions extends Pick<TrimmingOptions, 'index' | 'files' | 'commit' | 'lost' | 'ages' | 'mark'> {
  readonly trimming: Trimming;
  readonly read: (op: Op, id: Checksum, done: (prepare: Prepare | null) => void) => void;
}

/**
 * Removes the log files that still hold trimmed or superseded prepares: appends their retained prepares again, in a
 * later log file, and then trims. No prepare is overwritten, so a crash at any point leaves an intact copy of each.
 */
export class Erasure {
  private readonly options: ErasureOptions;
  private stopped = false;

  constructor(options: ErasureOptions) {
    this.options = options;
  }

  /** After this, no work starts and no callback runs. */
  stop(): void {
    this.stopped = true;
  }

  /** Empties one log file after another, so that it needs the space of only one. See `Log.erase`. */
  run(point: OpInView, done: (isErased: boolean) => void, emptied = 0): void {
    const { trimming, files, ages, mark } = this.options;
    if (this.stopped) return;
    trimming.finish(point.op, () => {
      if (this.stopped) return;
      if (!this.isTrimmed(point)) return done(false);
      const [lowest, last] = [files.lowestOf('segment'), ages.lastErasedBy(point)];
      if (last < lowest) {
        if (emptied > 0) mark?.('log-erased');
        return done(true);
      }
      if (lowest === emptied || this.awaitsRepair(last)) return done(false);
      this.empty(lowest, last, point, () => this.run(point, done, lowest));
    });
  }

  /**
   * Whether the log is trimmed past the op, and no write is pending within `pipelineMax` ops after it. Such a write
   * could be of a truncated prepare that must be erased too.
   */
  private isTrimmed({ op }: OpInView): boolean {
    const { trimming, commit } = this.options;
    return trimming.lowest > op && commit.lowestPending() > op + pipelineMax;
  }

  /**
   * Whether a lost prepare may lie in the log files up to `last`. Those files must then stay until it is appended
   * again, because its damaged bytes show that the op may have been acknowledged.
   */
  private awaitsRepair(last: number): boolean {
    return this.options.lost.remains().some((place) => place === null || place.segment <= last);
  }

  /** Moves as many prepares as possible from `logFile` to after log file `last`. */
  private empty(logFile: number, last: number, point: OpInView, done: () => void): void {
    const { commit, index } = this.options;
    commit.leaveLogFile(last, (hasLeft) => {
      const ops = hasLeft ? Array.from(index.inLogFile(logFile), ({ op }) => op as Op) : [];
      const relocateFrom = (at: number): void => {
        if (this.stopped) return;
        if (at >= ops.length) return commit.whenRecorded(done);
        const batch = ops.slice(at, at + relocatedAtOnceMax);
        together<never>(
          batch.map((op) => (next) => this.relocate(op, point, () => next(ok(undefined)))),
          () => relocateFrom(at + batch.length),
        );
      };
      relocateFrom(0);
    });
  }

  /**
   * Appends an op's prepare again at the end of the log, unless it is unreadable, must be erased, is being replaced, or
   * does not fit on a nearly full disk. A skipped prepare that is still in the index keeps its log file until a later
   * attempt.
   */
  private relocate(op: Op, point: OpInView, done: () => void): void {
    const { index, commit, files, read } = this.options;
    read(op, index.id(op), (prepare) => {
      if (this.stopped) return;
      if (prepare === null || isErasedBy(point, prepare.header)) return done();
      if (!index.holds(op, prepare.header.id) || commit.isPending(op)) return done();
      if (files.lowOnSpace && !files.fits(recordBytes(prepare.bytes.length))) return done();
      commit.relocate(prepare, done);
    });
  }
}
