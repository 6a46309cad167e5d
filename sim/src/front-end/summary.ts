import { coverageMarks, type Distribution, type SimulationProgress, type SimulationReport } from '../index.ts';

const percent = (part: number, whole: number): string => `${whole === 0 ? 0 : Math.round((100 * part) / whole)} %`;

const spread = ({ min, p10, median, p90, max, mean }: Distribution): string =>
  `min ${min}, p10 ${p10}, median ${median}, p90 ${p90}, max ${max}, mean ${mean}`;

function duration(seconds: number): string {
  const whole = Math.round(seconds);
  const [hours, minutes] = [Math.floor(whole / 3600), Math.floor(whole / 60) % 60];
  if (hours > 0) return `${hours} h ${minutes} min`;
  return minutes > 0 ? `${minutes} min ${whole % 60} s` : `${whole} s`;
}

export function progressLine({ runs, of, failed, simulatedSeconds, wallSeconds }: SimulationProgress): string {
  const rate = runs / wallSeconds;
  const rest = of === null ? '' : `, ${duration((of - runs) / rate)} left`;
  return (
    `run ${runs}${of === null ? '' : ` of ${of}`}, ${failed} failed, ` +
    `${rate.toFixed(1)} seeds/s, ${Math.round(simulatedSeconds / wallSeconds)} simulated s/s${rest}`
  );
}

function faultLines({ runs, summary }: SimulationReport): string[] {
  const width = Math.max(0, ...Object.keys(summary.faults).map((kind) => kind.length));
  return Object.entries(summary.faults).map(
    ([kind, { runs: struck, times }]) =>
      `  ${kind.padEnd(width)}  ${struck} runs (${percent(struck, runs)}), ${times} times`,
  );
}

/** A campaign this long should hit every coverage mark, so the summary names those that it missed. */
const marksNamedRunsMin = 100;

function markLine({ runs, summary }: SimulationReport): string {
  const missed = coverageMarks.filter((mark) => (summary.marks[mark] ?? 0) === 0);
  const names = missed.length === 0 || runs < marksNamedRunsMin ? '' : `; not hit: ${missed.join(', ')}`;
  return `coverage marks hit: ${coverageMarks.length - missed.length} of ${coverageMarks.length}${names}`;
}

/** Describes what a campaign exercised, so that the reader can judge what a pass means. */
export function summaryLines(report: SimulationReport): readonly string[] {
  const { runs, jobs, wallSeconds, seedsPerSecond, simulatedSecondsPerSecond, summary } = report;
  const { slowest } = summary;
  return [
    `speed: ${seedsPerSecond.toFixed(1)} seeds/s, ${Math.round(simulatedSecondsPerSecond)} simulated s/s with ${jobs} in parallel, in ${duration(wallSeconds)}`,
    `runs with enough commands, fault kinds and simulated time: ${summary.counted} (${percent(summary.counted, runs)})`,
    `acknowledged commands: ${spread(summary.acknowledged)}`,
    `simulated seconds: ${spread(summary.simulatedSeconds)}`,
    `fault kinds per run: ${spread(summary.faultKinds)}`,
    `view changes: ${spread(summary.viewChanges)}; in ${percent(summary.runsWithViewChange, runs)} of runs`,
    `a restart during a view change: ${summary.runsWithRestartDuringViewChange} runs (${percent(summary.runsWithRestartDuringViewChange, runs)})`,
    `deliberate loss beyond the fault tolerance: ${summary.runsWithTooMuchLost} runs (${percent(summary.runsWithTooMuchLost, runs)})`,
    'faults:',
    ...faultLines(report),
    markLine(report),
    ...(slowest === null ? [] : [`slowest: seed ${slowest.seed}, ${slowest.wallSeconds.toFixed(2)} s`]),
  ];
}
