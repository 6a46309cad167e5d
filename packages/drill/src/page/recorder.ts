import type { Stage } from '../faults.ts';
import { checkObjective, type CheckedReport } from '../report.ts';
import type { DrillReport, Observer, RoundsOptions } from '../scenario.ts';
import { NodeWatch } from './node-watch.ts';
import { buildTimeline, type Timeline } from './timeline.ts';

export interface MeasureOptions {
  /**
   * Whether to record a timeline for a report page.
   * @default false
   */
  readonly record?: boolean;
  /** The drill fails if no write is acknowledged for longer than this, in milliseconds. */
  readonly maxGapMs?: number;
  /** Calls a second that the plain workload starts at most. Unlimited if absent, except on a remote cluster. */
  readonly rate?: number;
}

export interface Measured {
  readonly report: CheckedReport;
  /** Null unless `record` was set and the load started. */
  readonly timeline: Timeline | null;
}

/**
 * Attaches to one drill as its observer, and afterwards adds the result of the `maxGapMs` check and the timeline to its
 * report.
 */
export class Recorder {
  private readonly options: MeasureOptions & Pick<RoundsOptions, 'observe' | 'application'>;
  private stage: Stage | null = null;
  private watch: NodeWatch | null = null;

  constructor(options: Recorder['options']) {
    this.options = options;
  }

  readonly observe = (stage: Stage): Observer => {
    const { rate, record, observe, application } = this.options;
    this.stage = stage;
    if (rate !== undefined) stage.load.limitRate(rate);
    if (record === true || application !== undefined) this.watchNodes(stage);
    const other = observe?.(stage);
    return {
      stop: async () => {
        this.watch?.stop();
        await other?.stop();
      },
    };
  };

  /** Starts the watch on the first call. */
  watchNodes(stage: Stage): NodeWatch {
    this.watch ??= new NodeWatch(stage);
    return this.watch;
  }

  finish(given: DrillReport): Measured {
    const { stage, watch } = this;
    if (stage === null) return { report: given, timeline: null };
    const { maxGapMs, record } = this.options;
    const { history, spans } = stage.load;
    const failovers = (watch?.views ?? []).map(({ at, primary }) => ({ at, primary }));
    // Count the application's times from the start of the load, so that a violation's trace shares the plots' time
    // axis.
    const application = given.application && {
      ...given.application,
      failovers,
      startedAt: spans[0]?.from ?? given.application.startedAt,
    };
    const seen = application === undefined ? given : { ...given, application };
    const report = maxGapMs === undefined ? seen : checkObjective(seen, stage.load, maxGapMs);
    if (record !== true || watch === null) return { report, timeline: null };
    return { report, timeline: buildTimeline({ history, spans, changes: watch.changes, views: watch.views }) };
  }
}
