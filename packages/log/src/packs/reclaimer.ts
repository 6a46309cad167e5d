import type { Checksum } from '@kimberlite/base';
import { Compaction, type CompactionOptions } from './compaction.ts';
import { type Goal, goals } from './compaction-plan.ts';
import type { Jobs } from './jobs.ts';
import type { Place } from './pack.ts';

export interface Reclaimed {
  readonly isFinished: boolean;
  /** See `Marking.missing`. */
  readonly missing: ReadonlyMap<Checksum, Checksum>;
}

const abandoned: Reclaimed = { isFinished: false, missing: new Map() };

/** Runs one round of reclaiming at a time. Requests that arrive meanwhile share the next. */
export class Reclaimer {
  private readonly options: CompactionOptions;
  private readonly jobs: Jobs;
  private round: Compaction | null = null;
  private readonly wanted = new Set<Goal>();
  private readonly waiting: ((result: Reclaimed) => void)[] = [];
  private writers = 0;

  constructor(options: CompactionOptions, jobs: Jobs) {
    this.options = options;
    this.jobs = jobs;
  }

  request(goal: Goal, done?: (result: Reclaimed) => void): void {
    this.wanted.add(goal);
    if (done !== undefined) this.waiting.push(done);
    this.pump();
  }

  /**
   * Protects segments that no root leads to yet, until the returned function is called. No round starts meanwhile, and one that
   * is running keeps new packs and what is passed to `keep`.
   */
  protect(): () => void {
    this.writers += 1;
    return () => {
      this.writers -= 1;
      this.pump();
    };
  }

  /** Call it for a segment that a writer skips because it is stored. It may have been dead until now. */
  keep(places: readonly Place[]): void {
    this.round?.marking.keep(places);
  }

  /** Answers the requests that have not started. */
  abandon(): void {
    this.wanted.clear();
    for (const done of this.waiting.splice(0)) done(abandoned);
  }

  private pump(): void {
    const goal = goals.findLast((each) => this.wanted.has(each));
    if (goal === undefined || this.round !== null || this.writers > 0) return;
    const waiting = this.waiting.splice(0);
    const round = new Compaction(this.options);
    const end = (result: Reclaimed): void => {
      this.round = null;
      for (const done of waiting) done(result);
      this.pump();
    };
    this.wanted.clear();
    this.round = round;
    this.jobs.run(
      round.run(goal),
      (isFinished) => end({ isFinished, missing: round.marking.missing }),
      () => end(abandoned),
    );
  }
}
