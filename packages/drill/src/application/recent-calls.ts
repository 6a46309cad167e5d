import type { UserCall } from './record.ts';

/** The most earlier writes that are kept. A thousand users make that many in ten seconds. */
const earlierWritesMax = 100_000;

/** Whether a call may have changed the tables. A function's kind is known only from its answer. */
export const mayWrite = ({ kind, name, position, outcome }: UserCall): boolean =>
  kind === 'route' ? !/^(GET|HEAD) /.test(name) : position !== undefined || outcome === 'unknown';

/** The calls that a violation's trace may need, in the order of their ends. */
export class RecentCalls {
  private readonly latestMax: number;
  private readonly latest: UserCall[] = [];
  /** The writes before `latest`. Under a heavy load, or if a check is delayed, the call at fault is among them. */
  private readonly earlier: UserCall[] = [];

  constructor(latestMax: number) {
    this.latestMax = latestMax;
  }

  add(call: UserCall): void {
    const oldest = this.latest.push(call) > this.latestMax ? this.latest.shift() : undefined;
    if (oldest !== undefined && mayWrite(oldest) && this.earlier.push(oldest) > earlierWritesMax) this.earlier.shift();
  }

  /** The latest calls, and every earlier one that may have written after this position. */
  since(position: number): UserCall[] {
    // A call that committed by the position began before any later commit.
    const since = this.earlier.reduce(
      (time, call) => ((call.position ?? Infinity) <= position ? Math.max(time, call.startedAt) : time),
      -Infinity,
    );
    return [...this.earlier.filter(({ endedAt }) => endedAt >= since), ...this.latest];
  }
}
