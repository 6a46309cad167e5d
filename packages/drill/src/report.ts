import { escapeControls } from '@kimberlite/base';
import { describeApplication } from './application-report/text.ts';
import { gapsWithin, type Load } from './load.ts';
import type { KindVerdict } from './mixed/findings.ts';
import type { DrillReport, Fault } from './scenario.ts';

export interface Objective {
  readonly maxGapMs: number;
  /** The longest write gap while the load ran, also during repairs and between faults. */
  readonly longestGapMs: number;
  readonly isMet: boolean;
}

export interface CheckedReport extends DrillReport {
  /** Present if the drill had a limit for the write gap. */
  readonly objective?: Objective;
}

export const withProblems = (report: DrillReport, problems: readonly string[]): DrillReport =>
  problems.length === 0 ? report : { ...report, verdict: 'fail', problems: [...problems, ...report.problems] };

export function withFaults(report: DrillReport, faults: readonly Fault[]): DrillReport {
  const gaps = faults.map((fault) => fault.writeGapMs).sort((a, b) => a - b);
  return {
    ...report,
    faults,
    writeGapMs: { p50: gaps[Math.floor((gaps.length - 1) / 2)] ?? 0, max: gaps.at(-1) ?? 0 },
  };
}

/** Fails the report if any write gap exceeds `maxGapMs`. Pauses of the load do not count. */
export function checkObjective(
  report: DrillReport,
  { spans, writtenAt }: Pick<Load, 'spans' | 'writtenAt'>,
  maxGapMs: number,
): CheckedReport {
  let longest = { from: 0, to: 0 };
  for (const span of spans) {
    for (const gap of gapsWithin(writtenAt, span, longest.to - longest.from)) {
      if (gap.to - gap.from > longest.to - longest.from) longest = gap;
    }
  }
  const longestGapMs = longest.to - longest.from;
  const objective = { maxGapMs, longestGapMs, isMet: longestGapMs <= maxGapMs };
  if (objective.isMet) return { ...report, objective };
  const number =
    report.faults.findIndex(({ startedAt, endedAt }) => longest.to > startedAt && longest.from < endedAt) + 1;
  const began = `${((longest.from - (spans[0]?.from ?? 0)) / 1000).toFixed(1)} s into the drill`;
  const where = number > 0 ? `during fault ${number}` : 'outside the measured faults';
  const problem = `a write gap of ${Math.ceil(longestGapMs)} ms exceeds the objective of ${maxGapMs} ms (${began}, ${where})`;
  return { ...withProblems(report, [problem]), objective };
}

/**
 * Formats a report as text: the verdict, counts, write gap, evidence and one line per problem. `where` follows the
 * verdict.
 */
export function describeReport(report: CheckedReport, where?: string): string {
  const { writeGapMs: gap, objective, application } = report;
  // Escape control characters and prefix continuation lines. A problem may quote application data, which must not look
  // like a line of the report.
  const quoted = (problem: string): string =>
    application === undefined ? problem : problem.split('\n').map(escapeControls).join('\n  !   ');
  return [
    `${report.scenario}: ${report.verdict.toUpperCase()} after ${report.faults.length} faults${where === undefined ? '' : ` ${where}`}`,
    ...(application === undefined
      ? []
      : [...describeApplication(application, report.faults), "  the cluster, under the drill's own load:"]),
    `  acknowledged ${report.acknowledged} · lost ${report.lost} · duplicated ${report.duplicated} · unknown ${report.unknown} · not applied ${report.notApplied}`,
    `  linearizable ${report.linearizable ? 'yes' : 'NO'} (including ${report.probeReads} direct reads from individual nodes, ${report.backupReads ?? 0} of them at backups)`,
    `  write gap: median ${gap.p50.toFixed(0)} ms, worst ${gap.max.toFixed(0)} ms`,
    `  states: ${describeStates(report)}`,
    ...report.faults.slice(-1).map(({ evidence }) => `  evidence of the last fault: ${evidence}`),
    ...(objective === undefined ? [] : [describeObjective(objective)]),
    ...report.kinds.map(describeKind),
    ...report.problems.map((problem) => `  ! ${quoted(problem)}`),
  ].join('\n');
}

export const describeStates = ({ diverged, stateHash }: DrillReport): string =>
  diverged > 0 ? 'differ' : stateHash === '' ? 'not compared' : 'equal';

const describeObjective = ({ maxGapMs, longestGapMs, isMet }: Objective): string =>
  `  objective of ${maxGapMs} ms ${isMet ? 'met' : 'MISSED'}: the longest gap under load was ${Math.ceil(longestGapMs)} ms`;

function describeKind({ kind, violations, seen }: KindVerdict): string {
  const counts = Object.entries(seen).map(([name, count]) => `${name} ${count}`);
  return `  ${kind} ${violations === 0 ? 'passed' : `FAILED, ${violations} violation(s)`}: ${counts.join(' · ')}`;
}
