import type {
  ApplicationRecord,
  CallTotals,
  ChannelTotals,
  InvariantResult,
  LiveTotals,
  Violation,
} from '../application/record.ts';
import type { WorkTotals } from '../application/stage.ts';
import { withoutSecrets } from './secrets.ts';
import { type Trace, traceOf } from './trace.ts';

export interface CallReport extends CallTotals {
  readonly calls: number;
  /** The number of calls that were not applied, or whose outcome is unknown. */
  readonly failed: number;
  readonly longestWaitMs: number;
}

export interface InvariantReport extends InvariantResult {
  readonly violation: (Violation & Trace) | null;
}

/** What a drill found out about an application. Each list begins with its worst entry. */
export interface ApplicationReport
  extends Pick<ApplicationRecord, 'file' | 'release' | 'users' | 'seed' | 'moduleError' | 'warnings'> {
  /** When the load began. Like the times of calls and faults, it is on the clock of `performance.now()`. */
  readonly startedAt: number;
  /** When the drill saw each new view. A fault may cause several, and `kill-primary` causes one before its kill. */
  readonly failovers: readonly { readonly at: number; readonly primary: number }[];
  readonly calls: readonly CallReport[];
  readonly live: readonly (LiveTotals & { readonly stoodStillMs: number })[];
  readonly channels: readonly ChannelTotals[];
  readonly work: readonly WorkTotals[];
  readonly invariants: readonly InvariantReport[];
}

export const unfinished = ({ failed, stuck, lost }: WorkTotals): number => failed + stuck + lost;

export const violationsOf = ({ violations }: ChannelTotals): number =>
  violations.order + violations.completeness + violations.removal;

const durationOf = (span: { readonly startedAt: number; readonly endedAt: number } | null): number =>
  span === null ? 0 : span.endedAt - span.startedAt;

function callReport(totals: CallTotals): CallReport {
  const { ok, refused, unknown, 'not-applied': notApplied } = totals.outcomes;
  const failed = unknown + notApplied;
  return { ...totals, calls: ok + refused + failed, failed, longestWaitMs: durationOf(totals.longest) };
}

function summarise(record: ApplicationRecord, startedAt: number): ApplicationReport {
  const { file, release, users, seed, moduleError, work } = record;
  const failedAt = ({ violation }: InvariantResult): number => violation?.position ?? Number.MAX_SAFE_INTEGER;
  const invariants = record.invariants.map((invariant) => {
    const { callsBefore: _, violation, ...rest } = invariant;
    return { ...rest, violation: violation && { ...violation, ...traceOf(violation, invariant, work) } };
  });
  return {
    ...{ file, release, users, seed, moduleError, startedAt, failovers: [] },
    calls: record.totals.map(callReport).sort((a, b) => b.failed - a.failed || b.longestWaitMs - a.longestWaitMs),
    live: record.live
      .map((query) => ({ ...query, stoodStillMs: durationOf(query.longestStandstill) }))
      .sort((a, b) => b.wentBack + b.stale - a.wentBack - a.stale || b.stoodStillMs - a.stoodStillMs),
    channels: record.channels.toSorted((a, b) => violationsOf(b) - violationsOf(a) || b.messages - a.messages),
    work: work.totals.toSorted((a, b) => unfinished(b) - unfinished(a) || b.finished - a.finished),
    invariants: invariants.sort((a, b) => failedAt(a) - failedAt(b)),
    warnings: [...new Set([...work.leads, ...record.warnings])],
  };
}

/** Adds an application's results to a report, and fails it for any of the application's problems. */
export function withApplicationReport<R extends { verdict: 'pass' | 'fail'; problems: readonly string[] }>(
  report: R,
  record: ApplicationRecord,
  startedAt: number,
  env: Readonly<Record<string, string>>,
): R & { readonly application: ApplicationReport } {
  const problems = [...new Set([...record.problems, ...report.problems])];
  return {
    ...report,
    ...withoutSecrets({ problems, application: summarise(record, startedAt) }, env),
    verdict: problems.length > 0 || record.moduleError !== null ? 'fail' : report.verdict,
  };
}
