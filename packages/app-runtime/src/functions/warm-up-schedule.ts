// A backup runs no mutations, so after a failover it would have to compile that code under full load. A warm-up
// compiles it beforehand. That costs CPU time, so it runs only once, only in a busy cluster, and in short steps.
//
// For example, a backup that has applied 100 commands within a second runs 120 steps, 10 ms apart. It stops if it
// becomes the primary.

import type { Logger } from '@kimberlite/host';

/**
 * Only a busy cluster gains from a warm-up. It begins once the replica has applied `commandsMin` commands between two
 * checks.
 */
const busy = { checkMs: 1000, commandsMin: 100 } as const;
/**
 * The number of steps in a warm-up, which is enough to trigger V8's fast compiler tiers. More would start the slow
 * optimizing compiler, most of whose output would not fit the real application.
 */
const steps = 120;
/** The pause between two steps, each of which takes a few milliseconds. */
const pauseMs = 10;

export interface WarmUpScheduleOptions {
  /** The replica's position, if it is a backup and has functions. Otherwise null. */
  readonly backupPosition: () => number | null;
  readonly begin: () => { step(): void };
  readonly logger: Pick<Logger, 'write'>;
  readonly closed: AbortSignal;
}

/** Waits until a warm-up is due and runs it. Yields the milliseconds to pause. */
function* warmUpWhenBusy({ backupPosition, begin, logger }: WarmUpScheduleOptions): Generator<number, void> {
  for (let commands = 0; commands < busy.commandsMin;) {
    const before = backupPosition() ?? Number.POSITIVE_INFINITY;
    yield busy.checkMs;
    commands = (backupPosition() ?? 0) - before;
  }
  try {
    const warmUp = begin();
    // Stop if this backup has become the primary, which needs all its time for real calls.
    for (let step = 0; step < steps && backupPosition() !== null; step++) {
      warmUp.step();
      yield pauseMs;
    }
    logger.write('debug', 'warmed up for running functions', {});
  } catch (error) {
    logger.write('warn', 'the warm-up failed, so functions will start slowly after a failover', {
      error: String(error),
    });
  }
}

/** Has a backup of a busy cluster warm up, at most once. */
export function scheduleWarmUp(options: WarmUpScheduleOptions): void {
  const pauses = warmUpWhenBusy(options);
  const resume = (): void => {
    if (options.closed.aborted) return;
    const pause = pauses.next();
    if (pause.done !== true) setTimeout(resume, pause.value).unref();
  };
  resume();
}
