// Checkpoints keep adding packs while old ones are reclaimed, and the disk would fill if they were faster. So a writer
// may get only a bounded number of bytes ahead of the running round, and then waits for its progress.
//
// For example, each 64 MiB of packs that the round finishes let writers add 8 MiB more.

import { assert, type Checksum } from '@kimberlite/base';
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

/**
 * Bytes that writers may add for each byte of packs that a round has finished. At least a third of a sparse pack is
 * dead, so a round frees more than twice what writers add.
 */
const addedPerFinishedByte = 1 / 8;

/** Runs one round of reclaiming at a time. Requests that arrive meanwhile share the next. */
export class Reclaimer {
  private readonly options: CompactionOptions;
  private readonly jobs: Jobs;
  private round: Compaction | null = null;
  private readonly wanted = new Set<Goal>();
  private readonly waiting: ((result: Reclaimed) => void)[] = [];
  private writers = 0;
  /** What writers have added during this round, beyond what its progress allows. */
  private leadBytes = 0;
  private paced: { readonly leadBytesMax: number; readonly start: () => void } | null = null;

  constructor(options: CompactionOptions, jobs: Jobs) {
    this.options = options;
    this.jobs = jobs;
  }

  get isBusy(): boolean {
    return this.round !== null || this.wanted.size > 0;
  }

  request(goal: Goal, done?: (result: Reclaimed) => void): void {
    this.wanted.add(goal);
    if (done !== undefined) this.waiting.push(done);
    this.pump();
  }

  /**
   * Protects segments that no root leads to yet, until the returned function is called. No round starts meanwhile, and
   * one that is running keeps new packs and what is passed to `keep`.
   */
  protect(): () => void {
    this.writers += 1;
    return () => {
      this.writers -= 1;
      this.pump();
    };
  }

  /**
   * Protects a stored segment from the running round. Call it when a writer reuses the segment, which may have been
   * dead until now.
   */
  keep(places: readonly Place[]): void {
    this.round?.marking.keep(places);
  }

  noteAdded(bytes: number): void {
    this.leadBytes += bytes;
  }

  /**
   * Calls `start` once writers have added at most `leadBytesMax` more than the running round's progress allows, or once
   * that round ends.
   */
  pace(leadBytesMax: number, start: () => void): void {
    assert(this.paced === null, 'one writer waits at a time');
    this.paced = { leadBytesMax, start };
    this.resumePaced();
  }

  /** Answers the requests that have not started. */
  abandon(): void {
    this.paced = null;
    this.wanted.clear();
    for (const done of this.waiting.splice(0)) done(abandoned);
  }

  private resumePaced(): void {
    const { paced } = this;
    if (paced === null || (this.round !== null && this.leadBytes > paced.leadBytesMax)) return;
    this.paced = null;
    paced.start();
  }

  private pump(): void {
    const goal = goals.findLast((each) => this.wanted.has(each));
    if (goal === undefined || this.round !== null || this.writers > 0) return;
    const waiting = this.waiting.splice(0);
    const round = new Compaction(this.options, (finishedBytes) => {
      this.leadBytes -= finishedBytes * addedPerFinishedByte;
      this.resumePaced();
    });
    const end = (result: Reclaimed): void => {
      this.round = null;
      // Resume the waiting checkpoint writer before the next round starts, or a series of rounds could keep it waiting.
      this.resumePaced();
      for (const done of waiting) done(result);
      this.pump();
    };
    this.wanted.clear();
    this.round = round;
    this.leadBytes = 0;
    this.jobs.run(
      round.run(goal),
      (isFinished) => end({ isFinished, missing: round.marking.missing }),
      () => end(abandoned),
    );
  }
}
