import type { KindVerdict } from './mixed/findings.ts';
import type { DrillReport } from './scenario.ts';

/** Formats a report as text: the verdict, counts, write gap and one line per problem. */
export function describeReport(report: DrillReport): string {
  const { writeGapMs: gap } = report;
  return [
    `${report.scenario}: ${report.verdict.toUpperCase()} after ${report.faults.length} faults`,
    `  acknowledged ${report.acknowledged} · lost ${report.lost} · duplicated ${report.duplicated} · unknown ${report.unknown} · not applied ${report.notApplied}`,
    `  linearizable ${report.linearizable ? 'yes' : 'NO'} (including ${report.probeReads} direct reads from individual nodes)`,
    `  write gap: median ${gap.p50.toFixed(0)} ms, worst ${gap.max.toFixed(0)} ms`,
    ...report.kinds.map(describeKind),
    ...report.problems.map((problem) => `  ! ${problem}`),
  ].join('\n');
}

function describeKind({ kind, violations, seen }: KindVerdict): string {
  const counts = Object.entries(seen).map(([name, count]) => `${name} ${count}`);
  return `  ${kind} ${violations === 0 ? 'passed' : `FAILED, ${violations} violation(s)`}: ${counts.join(' · ')}`;
}
