import type { Reporter } from '@kimberlite/tooling';
import {
  Convergence,
  type ConvergenceReport,
  Exploration,
  explainViolation,
  type KnownWorld,
  RandomWalks,
  reportConvergence,
  reportExploration,
  reportWalks,
  type WalkReport,
  type WorldReport,
} from '../index.ts';
import { blockFiles } from './block-files.ts';
import { type ExploreOptions, worldFlags } from './choose-worlds.ts';
import { platformHasher } from './platform-hasher.ts';

export type ExplorerReport = WorldReport | ConvergenceReport | WalkReport;

/** The work done between two checks of the clock and the signal. */
const statesPerSlice = 2000;
const walksPerSlice = 5;
export const walkDepthDefault = 200;
/**
 * The default limit on states in a convergence check. This many states and their transitions fit in a few gigabytes.
 */
const convergenceStatesDefault = 4_000_000;

/** Explores the worlds in turn, and reports each violation when it is found. */
export async function exploreWorlds(
  worlds: readonly KnownWorld[],
  flags: ExploreOptions,
  reporter: Reporter,
  signal: AbortSignal,
): Promise<ExplorerReport[]> {
  const reports: ExplorerReport[] = [];
  for (const known of worlds) {
    if (signal.aborted) break;
    const report = await run(reporter, flags, known, signal);
    reports.push(report);
    const { violation } = report;
    if (violation === null) continue;
    reporter.note(explainViolation(report, violation));
    reporter.note(`replay: kimberlite sim explore ${worldFlags(flags, report.world)} --replay ${violation.schedule}`);
  }
  return reports;
}

function run(
  reporter: Reporter,
  flags: ExploreOptions,
  known: KnownWorld,
  signal: AbortSignal,
): Promise<ExplorerReport> {
  if (flags.walks !== undefined) return walk(reporter, flags, known, signal);
  if (flags.converge === true) return converge(reporter, flags, known, signal);
  return explore(reporter, flags, known, signal);
}

/** Runs slices until the work is done, the time is up or the signal aborts. Returns the seconds taken. */
async function inSlices(options: {
  readonly flags: ExploreOptions;
  readonly signal: AbortSignal;
  readonly isDone: () => boolean;
  readonly slice: (seconds: number) => void;
}): Promise<number> {
  const { flags, signal, isDone, slice } = options;
  const startedMs = performance.now();
  const seconds = (): number => (performance.now() - startedMs) / 1000;
  const secondsMax = flags.minutes === undefined ? Number.POSITIVE_INFINITY : flags.minutes * 60;
  while (!isDone() && !signal.aborted && seconds() < secondsMax) {
    slice(seconds());
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
  return seconds();
}

async function explore(
  reporter: Reporter,
  flags: ExploreOptions,
  { world, expects }: KnownWorld,
  signal: AbortSignal,
): Promise<WorldReport> {
  const spill = blockFiles();
  try {
    const exploration = new Exploration({
      world,
      hasher: platformHasher,
      spill,
      ignore: flags.ignore ?? [],
      ...(flags.statesMax === undefined ? {} : { statesMax: flags.statesMax }),
    });
    const seconds = await inSlices({
      flags,
      signal,
      isDone: () => exploration.isDone || exploration.isFull,
      slice: (now) => {
        exploration.advance(statesPerSlice);
        const { states, depth, frontier } = exploration.counts;
        reporter.progress(
          () => `${world.name}: ${states} states, ${frontier} to go, depth ${depth}, ${now.toFixed(0)} s`,
        );
      },
    });
    reporter.endProgress();
    return reportExploration(exploration, expects, seconds);
  } finally {
    spill.close();
  }
}

async function converge(
  reporter: Reporter,
  flags: ExploreOptions,
  { world }: KnownWorld,
  signal: AbortSignal,
): Promise<ConvergenceReport> {
  const { statesMax = convergenceStatesDefault, ignore = [] } = flags;
  const convergence = new Convergence({ world, hasher: platformHasher, statesMax, ignore });
  const seconds = await inSlices({
    flags,
    signal,
    isDone: () => convergence.isDone || convergence.isFull,
    slice: (now) => {
      convergence.advance(statesPerSlice);
      reporter.progress(() => `${world.name}: ${convergence.counts.states} states, ${now.toFixed(0)} s`);
    },
  });
  reporter.endProgress();
  return reportConvergence(convergence, seconds);
}

async function walk(
  reporter: Reporter,
  flags: ExploreOptions,
  { world }: KnownWorld,
  signal: AbortSignal,
): Promise<WalkReport> {
  const { seed = 1, depth = walkDepthDefault, ignore = [], walks = 1 } = flags;
  const options = { world, hasher: platformHasher, seed, depthMax: depth, ignore };
  const walking = new RandomWalks(options);
  const seconds = await inSlices({
    flags,
    signal,
    isDone: () => walking.finding !== null || walking.counts.walks >= walks,
    slice: (now) => {
      walking.advance(Math.min(walksPerSlice, walks - walking.counts.walks));
      reporter.progress(() => `${world.name}: ${walking.counts.walks} of ${walks} walks, ${now.toFixed(0)} s`);
    },
  });
  reporter.endProgress();
  return reportWalks(walking, options, seconds);
}
