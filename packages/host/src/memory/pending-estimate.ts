import { SegmentUnavailable } from '@kimberlite/base';
import type { Replica } from '@kimberlite/vsr';

/** How long an estimate is reused while ops are applied. */
const reuseUs = 1_000_000;

/** Caches an estimate of what unfinished builds will add, because making one takes milliseconds. */
export class PendingEstimate<State> {
  private readonly estimate: (state: State) => number;
  private readonly newestBuild: (state: State) => string | undefined;
  private known: { bytes: number; view: number; applied: number; build: string | undefined; atUs: number } | null =
    null;

  constructor(estimate: (state: State) => number, newestBuild: (state: State) => string | undefined) {
    this.estimate = estimate;
    this.newestBuild = newestBuild;
  }

  bytes({ state, view, applied, now }: Replica<State>): number {
    const build = this.newestBuild(state);
    const { known } = this;
    if (known?.view === view && known.build === build && (known.applied === applied || now - known.atUs < reuseUs)) {
      return known.bytes;
    }
    this.known = { bytes: this.estimateOrKeep(state), view, applied, build, atUs: now };
    return this.known.bytes;
  }

  /** Makes a new estimate, or returns the previous one if the segment of a sampled row is unavailable. */
  private estimateOrKeep(state: State): number {
    try {
      return this.estimate(state);
    } catch (error) {
      if (error instanceof SegmentUnavailable) return this.known?.bytes ?? 0;
      throw error;
    }
  }

  forget(): void {
    this.known = null;
  }
}
