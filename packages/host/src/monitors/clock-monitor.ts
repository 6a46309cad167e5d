import { type ClockProblem, clockProblem, clockStepUsMax, type Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import type { Ports } from '../context/ports.ts';

const page = 'docs/operations/deployment.md#clocks';
/**
 * At startup, the host logs if the clock is at least this far ahead of the newest op's timestamp. A wrong time zone
 * causes a gap at least this large.
 */
const startupGapUsMin = 30 * 60_000_000;

const seconds = (us: number): number => Math.round(us / 1_000_000);

function describe({ type, byUs }: ClockProblem): string {
  return type === 'clock-jump'
    ? `the clock jumped ${seconds(byUs)} s ahead of log time and is being ignored; correct the clock, or restart the nodes one at a time if it is right (${page})`
    : `the log is ahead of the clock by ${seconds(byUs)} s; TTLs, locks and rates still elapse, but timestamps are in the future; check the clock (${page})`;
}

/** The clock's entry in the warnings of a status row, if it has one. */
export function clockWarnings<State>(replica: Replica<State> | undefined): StatusWarning[] {
  const problem = replica === undefined ? null : clockProblem(replica);
  return problem === null ? [] : [{ code: problem.type, message: describe(problem) }];
}

/** Logs clock steps, and exports the difference between log time and the wall clock as metrics. */
export class ClockMonitor {
  private readonly ports: Pick<Ports, 'journal' | 'metrics'>;
  private reported: ClockProblem['type'] | null = null;
  /** The value that the gauges were last set to; null before the first check. */
  private reportedSeconds: number | null = null;
  /** The replica's wall clock minus its monotonic clock; null before the first check. */
  private offsetUs: number | null = null;

  constructor(ports: Pick<Ports, 'journal' | 'metrics'>) {
    this.ports = ports;
  }

  /** Call after the replica has handled events. */
  check<State>(replica: Replica<State>): void {
    this.reportStep(replica);
    this.reportProblem(clockProblem(replica));
  }

  private reportStep<State>({ now, clock: { realtime, timestamp } }: Replica<State>): void {
    const logger = this.ports.journal;
    const beforeUs = this.offsetUs;
    this.offsetUs = realtime - now;
    if (beforeUs !== null && this.offsetUs - beforeUs > clockStepUsMax) {
      const stepSeconds = seconds(this.offsetUs - beforeUs);
      logger.write('warn', `the clock jumped forward and this node now follows it (${page})`, { stepSeconds });
    } else if (beforeUs === null && timestamp > 0 && realtime - timestamp >= startupGapUsMin) {
      const message = `the clock is far past this node's newest op; unless it was idle or down that long, check the clock (${page})`;
      logger.write('warn', message, { gapSeconds: seconds(realtime - timestamp) });
    }
  }

  private reportProblem(problem: ClockProblem | null): void {
    const { metrics } = this.ports;
    const type = problem?.type ?? null;
    const bySeconds = seconds(problem?.byUs ?? 0);
    if (type === this.reported && bySeconds === this.reportedSeconds) return;
    this.reportedSeconds = bySeconds;
    metrics.gauge('log_time_ahead_seconds', type === 'log-time-ahead' ? bySeconds : 0);
    metrics.gauge('clock_jump_seconds', type === 'clock-jump' ? bySeconds : 0);
    this.reported = type;
  }
}
